"""Forecast what becomes of the guests of Proxmox VE, from the files in /etc/pve and the rules of its HA manager."""

from __future__ import annotations

import json
import re
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.forecast.others import Reaction
from coroctl.analysis.forecast.values import Move
from coroctl.catalogue.forecast import Note

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from coroctl.analysis.forecast.values import Question, Votes
    from coroctl.model import Manager, NodeId

RECOVERY_S: Final = 120.0
"""HA waits this long for the lock of a node that has failed."""
_SECTION: Final = re.compile(r"^([\w-]+):[ \t]*(\S+)[ \t]*$((?:\n[ \t#].*)*)", re.MULTILINE)
_PROPERTY: Final = re.compile(r"^[ \t]+([\w-]+)[ \t]*(.*?)[ \t]*$", re.MULTILINE)
_STATUS: Final = re.compile(r"^pve[\d.]*-vm[\d.-]*/(\d+):[^:]*:[^:]*:([\w-]+):[^:]*:(\d+)", re.MULTILINE)
"""A guest's line in .rrd: pve2.3-vm/ID or, since release 9, pve-vm-9.0/ID; uptime, name, status, template, time."""
_STALE_S: Final = 60
"""pvestatd reports every 10 s. If it hangs, its last lines stay in .rrd for five minutes."""
_POLICY: Final = re.compile(r"^ha:.*\bshutdown_policy=(\w+)", re.MULTILINE)
_TOGETHER: Final = ("resource-affinity", "positive")
_KNOWN_RULES: Final = (_TOGETHER, ("resource-affinity", "negative"), ("node-affinity", "positive"))


class _Section(NamedTuple):
    kind: str
    name: str
    values: dict[str, str]

    def words(self, key: str) -> list[str]:
        return re.findall(r"[^\s,;]+", self.values.get(key, ""))

    def is_on(self, key: str) -> bool:
        return self.values.get(key, "0") != "0"


def reaction(
    manager: Manager, ids: Mapping[str, NodeId], question: Question, votes: Votes, files: Mapping[str, str]
) -> Reaction:
    """Return what Proxmox VE does. `files`: by their paths in /etc/pve. Raises ValueError if one cannot be used."""
    gone = {name for name, node in ids.items() if node in question.gone}
    # Without quorum, a node that holds an HA lock stops feeding its watchdog.
    master = dict(manager.facts).get("HA master")
    armed = {one.name for one in manager.nodes if one.state == "active" or one.name == master}
    reset = set() if votes.quorate or ("disarmed", "") in manager.problems else (armed & {*ids}) - gone
    managed = {one.name: one.nodes[0] for one in manager.resources if one.nodes and one.state != "unmanaged"}
    guests = [*_guests(files)]
    others = [(name, node, state) for name, node, state in guests if node in gone | reset and name not in managed]
    moves = [
        Move(name, ids[node], None, why=Note("no-ha")) for name, node, state in others if state not in ("stopped", "")
    ]
    policy = _POLICY.search(files.get("datacenter.cfg", ""))
    moves += _ha_moves(
        manager, ids, question, votes, files, managed, gone | reset, policy[1] if policy else "conditional"
    )
    unknown = [name for name, _, state in others if not state]
    unknown += [name for name, node, state in guests if node not in ids and state not in ("stopped", "")]
    effects = [Note("watchdog-reset", {"nodes": sorted(ids[name] for name in reset)})] if reset else []
    is_moved = any(move.target for move in moves)
    if is_moved and question.stopped and policy and policy[1] == "migrate":
        effects.append(Note("policy-migrates"))
    assumptions = [Note("guests-can-start")] if is_moved else []
    assumptions += [Note("ceph")] if "ceph.conf" in files else []
    unknowns = (Note("guests-unknown", {"names": unknown}),) if unknown else ()
    return Reaction(tuple(moves), tuple(effects), tuple(assumptions), unknowns)


def _guests(files: Mapping[str, str]) -> Iterator[tuple[str, str, str]]:
    """Yield the name, node and status of every guest. The status is empty if its node does not report it."""
    # After an upgrade, a guest has a line in each format.
    lines = sorted((int(at), number, state) for number, state, at in _STATUS.findall(files.get(".rrd", "")))
    states = {
        number: "" if state == "stopped" and at < lines[-1][0] - _STALE_S else state for at, number, state in lines
    }
    try:
        for number, one in json.loads(files[".vmlist"]).get("ids", {}).items():
            yield f"{'vm' if one['type'] == 'qemu' else 'ct'}:{number}", one["node"], states.get(number, "")
    except (KeyError, TypeError, AttributeError, ValueError):
        raise ValueError("/etc/pve/.vmlist is missing or invalid") from None


def _ha_moves(
    manager: Manager,
    ids: Mapping[str, NodeId],
    question: Question,
    votes: Votes,
    files: Mapping[str, str],
    managed: Mapping[str, str],
    gone: set[str],
    policy: str,
) -> Iterator[Move]:
    """Place the HA guests as the basic scheduler does: each on the allowed node that has the fewest."""
    usable = {one.name for one in manager.nodes if one.node in votes.members and one.state in ("active", "idle")}
    places = {name: node for name, node in managed.items() if node not in gone}
    sections = [one for file in ("resources", "groups", "rules") for one in _sections(files.get(f"ha/{file}.cfg", ""))]
    for name, node in sorted(item for item in managed.items() if item[1] in gone):
        is_clean = ids[node] not in question.lost
        allowed = _allowed(name, usable, places, sections)
        if not votes.quorate:
            why = Note("quorum-goes")
        elif {"disarmed", "no-master"} & dict(manager.problems).keys():
            why = Note("ha-inactive")
        elif is_clean and manager.state_of(ids[node]) == "maintenance":
            why = Note("not-moved-yet")
        elif is_clean and policy not in ("migrate", "failover"):
            why = Note("policy-freezes", {"policy": policy})
        elif not allowed:
            why = Note("no-allowed-node")
        else:
            load = Counter(places.values())
            places[name] = min(sorted(allowed), key=load.__getitem__)
            yield Move(name, ids[node], ids.get(places[name]), None if is_clean and policy == "migrate" else RECOVERY_S)
            continue
        yield Move(name, ids[node], None, why=why)


def _sections(text: str) -> list[_Section]:
    return [_Section(kind, name, dict(_PROPERTY.findall(body))) for kind, name, body in _SECTION.findall(text)]


def _allowed(name: str, usable: set[str], places: Mapping[str, str], sections: list[_Section]) -> set[str]:
    """Return the nodes of the highest priority that the guest's group or rules allow."""
    number = name.partition(":")[2]
    own = (one for one in sections if one.kind in ("vm", "ct") and one.name.rpartition(":")[2] == number)
    group = next((one.values.get("group") for one in own), None)
    family, rules = _rules(name, sections)
    allowed = set(usable)
    for one in (*rules, *(one for one in sections if (one.kind, one.name) == ("group", group))):
        if one.kind in ("group", "node-affinity"):
            ranks = {} if one.is_on("strict") or one.is_on("restricted") else dict.fromkeys(allowed, -1)
            listed = (word.partition(":") for word in one.words("nodes"))
            ranks |= {node: int(rank or 0) for node, _, rank in listed if node in allowed}
            allowed = {node for node, rank in ranks.items() if rank == max(ranks.values())}
    apart = {other for one in rules if one.kind == "resource-affinity" for other in one.words("resources")} - family
    allowed -= {places[other] for other in apart if other in places}
    return allowed & {places[other] for other in family if other in places} or allowed


def _rules(name: str, sections: list[_Section]) -> tuple[set[str], list[_Section]]:
    """Return the guests that are kept together with this one, also through others, and the rules that they share."""
    family = {name}
    while True:
        rules = [one for one in sections if not one.is_on("disable") and family & {*one.words("resources")}]
        kinds = [(one.kind, one.values.get("affinity", "positive")) for one in rules]
        if strange := next((one for one, kind in zip(rules, kinds, strict=True) if kind not in _KNOWN_RULES), None):
            raise ValueError(f"the HA rule {strange.name} is of a kind that coroctl does not know")
        together = (one for one, kind in zip(rules, kinds, strict=True) if kind == _TOGETHER)
        if (larger := family.union(*(one.words("resources") for one in together))) == family:
            return family, rules
        family = larger
