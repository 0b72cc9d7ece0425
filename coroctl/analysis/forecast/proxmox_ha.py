"""Work out what the HA manager of Proxmox VE does with the guests of nodes that go, while the others keep quorum.

After a failure, HA guests are recovered in about two minutes. At a shutdown with the policy migrate, VMs migrate live
and containers restart; with failover, guests are recovered as after a failure. The default policy keeps them stopped
during a reboot.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.forecast.proxmox_files import UNREADABLE, options, settings, usage
from coroctl.analysis.forecast.proxmox_needs import DOUBTS, REMARKS, Journey, Needs
from coroctl.analysis.forecast.proxmox_rules import Rules
from coroctl.catalogue.forecast import Note
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

    from coroctl.analysis.forecast.proxmox_files import Texts
    from coroctl.model import ManagedResource, Manager

_READY: Final = ("active", "idle", "waiting")
_BROKEN: Final = ("silent", "no-lock", "shutdown", "restart")
"""HA still sends guests to a node in one of these states."""


class Fate(NamedTuple):
    name: str
    source: str
    target: str = ""
    why: Note | None = None
    """What keeps the guest from running elsewhere, such as ``no-memory``; None if it has a `target`."""
    is_migration: bool = False
    notes: tuple[Note, ...] = ()
    """The doubts and remarks about a guest that has a target."""


class Ha:
    """Raises ValueError if a file cannot be used."""

    def __init__(self, manager: Manager, texts: Texts) -> None:
        if UNREADABLE in texts:
            raise ValueError(f"cannot read {listed(texts[UNREADABLE].split())} in /etc/pve")
        datacenter = settings(texts.get("datacenter.cfg", ""))
        self.policy = options(datacenter.get("ha", "")).get("shutdown_policy", "conditional")
        self.scheduler = options(datacenter.get("crs", "")).get("ha", "basic")
        self.usage = usage(texts)
        self.guests = {one.name: one for one in manager.resources if one.nodes}
        self._states = {node.name: manager.requested_state_of(node.node) for node in manager.nodes}
        self._unheard = {*dict(manager.absent), *(node for code, node in manager.problems if code == "pvestatd")}
        self._is_inactive = bool({"disarmed", "no-master"} & dict(manager.problems).keys())
        self.rules = Rules(texts)
        self.needs = Needs(texts, manager.subsystems)

    def list_working(self, nodes: Collection[str]) -> set[str]:
        """Return those of the nodes that are known to be fit for more guests."""
        return {node for node in nodes if self._states.get(node) in _READY and node not in self._unheard}

    def count_memory(self, name: str) -> int:
        """Return the bytes that a guest needs on its target."""
        status = self.usage.guests.get(name)
        return status.memory if status else 0

    def fates(
        self, lost: Collection[str], stopped: Collection[str], left: Collection[str], *, drains: bool = False
    ) -> Iterator[Fate]:
        """Place each guest on the allowed node with the fewest guests or, unless crs is basic, the most free memory.

        `drains`: the nodes in `stopped` only enter maintenance mode, which migrates whatever the shutdown policy is.
        """
        migrates = drains or self.policy == "migrate"
        usable = {node for node in left if self._states.get(node) in (*_READY, *_BROKEN)}
        gone, free = {*lost, *stopped}, dict(self.usage.free)
        places = {name: one.nodes[0] for name, one in self.guests.items() if one.nodes[0] not in gone}
        load = Counter(places.values())
        load.update(one.node for name, one in self.usage.guests.items() if one.is_active and name not in self.guests)
        for name in sorted(self.guests.keys() - places.keys()):
            guest = self.guests[name]
            source = guest.nodes[0]
            is_migration = source not in lost and migrates
            has_begun = is_migration and _find_destination(guest) in usable
            allowed = {guest.detail} if has_begun else self.rules.allowed(name, usable, places)
            journey = Journey(name, source, frozenset(allowed), is_migration, guest.state == "moving")
            notes = (
                *self._refusals(guest, allowed, is_clean=source not in lost, drains=drains),
                *self.needs.notes(journey),
                *(Note("rule-unknown", {"detail": rule}) for rule in self.rules.unknown(name)),
            )
            if why := _obstacle(notes):
                yield Fate(name, source, why=why)
                continue
            by_memory = self.scheduler != "basic" and allowed <= free.keys()
            target = places[name] = min((-free[node] if by_memory else load[node], node) for node in allowed)[1]
            load[target] += 1
            if target in free:
                # A migration that has begun may have taken the memory already.
                if self.count_memory(name) > free[target] and not has_begun:
                    yield Fate(name, source, why=Note("no-memory", {"detail": target}))
                    continue
                free[target] -= self.count_memory(name)
            yield Fate(name, source, target, None, journey.is_migration, notes)

    def returns(self, node: str, online: Collection[str]) -> Iterator[Fate]:
        """Yield the guests that HA moves to the node when its maintenance ends.

        A guest goes there if it has come from there and its rules allow that, or if they prefer it to the present node.
        """
        usable = {node, *(other for other in online if self._states.get(other) in (*_READY, *_BROKEN))}
        places = {name: guest.nodes[0] for name, guest in self.guests.items()}
        for name, guest in self.guests.items():
            source = places.pop(name)
            allowed = self.rules.allowed(name, usable, places)
            places[name] = source
            is_drawn = node in allowed and (guest.home == node or source not in allowed) and self.rules.fails_back(name)
            if source == node or not (is_drawn or _find_destination(guest) == node):
                continue
            journey = Journey(name, source, frozenset({node}), is_migration=True, is_moving=guest.state == "moving")
            notes = tuple(self.needs.notes(journey))
            if why := _obstacle(notes):
                yield Fate(name, source, why=why)
            else:
                places[name] = node
                yield Fate(name, source, node, is_migration=True, notes=notes)

    def _refusals(self, guest: ManagedResource, allowed: set[str], *, is_clean: bool, drains: bool) -> Iterator[Note]:
        state = self._states.get(guest.nodes[0])
        if self._is_inactive:
            yield Note("ha-inactive")
        elif guest.cause == "frozen":
            yield Note("guest-frozen")
        elif is_clean and guest.cause == "stopped-for-move":
            yield Note("move-fails", {"detail": guest.detail})
        elif is_clean and not drains and state == "maintenance":
            yield Note("not-moved-yet")
        elif is_clean and state in _BROKEN:
            yield Note("no-ha-agent", {"detail": guest.nodes[0]})
        elif is_clean and not drains and self.policy not in ("migrate", "failover"):
            yield Note("policy-freezes", {"policy": self.policy})
        elif not allowed:
            yield Note("no-allowed-node")
        elif broken := sorted(node for node in allowed if self._states[node] in _BROKEN):
            yield Note("no-ha-agent", {"detail": listed(broken)})


def _find_destination(guest: ManagedResource) -> str:
    """Return the node to which HA is moving the guest; empty if it is not."""
    return guest.detail if guest.state == "moving" else ""


def _obstacle(notes: Iterable[Note]) -> Note | None:
    return next((note for note in notes if note.code not in (*DOUBTS, *REMARKS)), None)


def gathered(fates: Iterable[Fate], codes: Collection[str]) -> list[Note]:
    """Return the notes with these codes, each with the names of its guests."""
    names: dict[tuple[str, str], dict[str, None]] = {}
    for fate in fates:
        for note in fate.notes:
            if note.code in codes:
                names.setdefault((note.code, note.fields.get("detail", "")), {})[fate.name] = None
    return [Note(code, {"names": [*group], "detail": detail}) for (code, detail), group in names.items()]
