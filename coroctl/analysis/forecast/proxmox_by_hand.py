"""Choose the command that migrates each guest of Proxmox VE that HA will not move. coroctl never runs them. Pure.

The options and the refusals are those of ``qm migrate`` and ``pct migrate`` in releases 8 and 9.

The best target is one to which nothing must be copied, and then the one with the most free memory after all other
moves.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast.proxmox_files import number_of
from coroctl.analysis.forecast.proxmox_needs import Journey
from coroctl.analysis.forecast.values import ManualMove
from coroctl.catalogue.forecast import Note, sentence
from coroctl.shell_commands import word
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from coroctl.analysis.forecast.proxmox_ha import Fate, Ha
    from coroctl.model import NodeId

_HELD_BY_HA: Final = ("ha-error", "ha-inactive", "guest-frozen", "no-ha-agent", "no-allowed-node", "move-fails")
"""qm and pct pass the migration of an HA guest on to HA, which would not carry it out in these cases."""
_POSSIBLE: Final = ("disks-copied", "storage-unknown", "replication-fails", "vnc-clipboard")
"""The notes that do not rule a target out."""
_REWORDED: Final = {"not-available": "target-lacks"}
"""The notes whose sentence speaks of HA's choice, and what replaces them for a target that an operator names."""


def plan_migrations(
    ha: Ha, without_ha: Sequence[Fate], emptied: Collection[str], remaining: Collection[str], ids: Mapping[str, NodeId]
) -> list[ManualMove]:
    """Return a move for each guest that a maintenance would leave on the `emptied` nodes.

    The commands fit together: each counts the memory of the guests that HA moves, and of those that are planned before.
    """
    # Whatever the shutdown policy is, a maintenance would move most HA guests.
    with_ha = ha.fates((), emptied, remaining, drains=True)
    fates = [fate for fate in (*without_ha, *with_ha) if fate.source in emptied]
    targets = ha.list_working(remaining)
    free = {node: ha.usage.free[node] for node in targets if node in ha.usage.free}
    places = {name: guest.nodes[0] for name, guest in ha.guests.items()}
    for fate in fates:
        if fate.target:
            places[fate.name] = fate.target
        if fate.target in free:
            free[fate.target] -= ha.count_memory(fate.name)
    moves = []
    staying = [fate for fate in fates if fate.why is not None]
    for fate in sorted(staying, key=lambda fate: -ha.count_memory(fate.name)):  # The largest has the fewest choices.
        places.pop(fate.name, None)
        allowed = ha.rules.allowed(fate.name, targets, places) if fate.name in ha.guests else targets
        target, note = _choose_target(ha, fate, allowed, free)
        if target and _would_fail_back(ha, fate, target, places):
            target = ""
            note = Note("would-fail-back")
        if target:
            free[target] -= ha.count_memory(fate.name)
        if fate.name in ha.guests:
            places[fate.name] = target or fate.source
        command = _build_command(ha, fate.name, target) if target else ""
        moves.append(ManualMove(fate.name, ids[fate.source], ids.get(target), command, note))
    return moves


def _would_fail_back(ha: Ha, fate: Fate, target: str, places: Mapping[str, str]) -> bool:
    """Return True if HA would at once move the guest from the target back to its node, which is still in service."""
    if fate.name not in ha.guests or not ha.rules.fails_back(fate.name):
        return False
    return target not in ha.rules.allowed(fate.name, ha.list_working((fate.source, target)), places)


def _choose_target(ha: Ha, fate: Fate, allowed: Collection[str], free: Mapping[str, int]) -> tuple[str, Note | None]:
    """Return the best target and a doubt about it, if any; or no target, and the reason."""
    if fate.why is not None and fate.why.code in _HELD_BY_HA:
        return "", fate.why
    if not allowed:
        return "", Note("no-target")
    notes = {node: [*_examine_target(ha, fate, node, free)] for node in sorted(allowed)}
    obstacles = {node: [note for note in notes[node] if note.code not in _POSSIBLE] for node in notes}
    if fit := [node for node in notes if not obstacles[node]]:
        target = min(fit, key=lambda node: (len(notes[node]), -free[node]))
        return target, next(iter(notes[target]), None)
    return "", _merge_obstacles(fate.name, (found[0] for found in obstacles.values()))


def _merge_obstacles(name: str, obstacles: Iterable[Note]) -> Note:
    """Return one note for the obstacles of all nodes, with a clause for each kind."""
    details: dict[str, dict[str, None]] = {}
    for note in obstacles:
        details.setdefault(note.code, {})[note.fields.get("detail", "")] = None
    merged = (Note(code, {"names": [name], "detail": listed(about, 4)}) for code, about in details.items())
    return Note("no-fit-target", {"detail": "; ".join(sentence(note, {}) for note in merged)})


def _examine_target(ha: Ha, fate: Fate, node: str, free: Mapping[str, int]) -> Iterator[Note]:
    """Yield what speaks against migrating the guest to this node."""
    journey = Journey(fate.name, fate.source, frozenset({node}), is_migration=True)
    for note in ha.needs.notes(journey):
        yield Note(_REWORDED.get(note.code, note.code), {**note.fields, "names": [fate.name]})
    if ha.needs.is_tied_to_replicas(journey):
        yield Note("not-replica-target", {"detail": node})
    if node not in free:
        yield Note("memory-unknown", {"detail": node})
    elif ha.count_memory(fate.name) > free[node]:
        yield Note("target-full", {"detail": node})


def _build_command(ha: Ha, name: str, target: str) -> str:
    arguments = f"{word(number_of(name))} {word(target)}"
    if name.startswith("ct:"):
        return f"pct migrate {arguments} --restart"  # A container cannot migrate live.
    # qm insists on this option for replicated disks, too.
    return f"qm migrate {arguments} --online{' --with-local-disks' if ha.needs.has_local_disks(name) else ''}"
