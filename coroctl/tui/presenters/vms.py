"""Turn the list of VMs and a snapshot into what the VM screen shows. Pure."""

from __future__ import annotations

import time
from collections import Counter
from typing import TYPE_CHECKING

from coroctl.alarms import Kind, under_way
from coroctl.model import named
from coroctl.tui.presenters import alarms
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.model import NodeId, Snapshot
    from coroctl.sources.corolistener.vms import Move, VmList, VmView
    from coroctl.tui.view import View

FAILURES = 2
"""The number of failed nodes that are listed, the latest ones."""
COLUMNS = (
    Column("name", "Name", 10, Align.NAME, grow=2, most=32),
    Column("node", "Node", 8, Align.NAME, grow=2, most=32),
    Column("state", "State", 10),
    Column("wanted", "Wanted", 7, drop=3),
    Column("memory", "Memory", 10, Align.RIGHT, drop=4),
    Column("move", "Last move", 20, grow=5, drop=1),
)
BRIEF = (
    Column("name", "", 8, Align.NAME, grow=2, most=24),
    Column("node", "", 6, Align.NAME, grow=1, most=16),
    Column("state", "", 10),
    Column("memory", "", 8, Align.RIGHT, drop=1),
)
"""The columns of the overview's list."""
_STATES = {
    "running": ("● running", Tone.NORMAL),
    "paused": ("‖ paused", Tone.WARN),
    "failed": ("! FAILED", Tone.BAD),
    "unknown": ("? unknown", Tone.WARN),
}
_COUNTED = {"waits": "waiting", "starts": "starting"}
"""The words for a count of VMs, where they differ from the state of a single one."""


def rows(vm_list: VmList, snapshot: Snapshot) -> list[Row]:
    """Return a row per VM, with its name as the key."""
    return [Row(one.name, _cells(one, snapshot)) for one in vm_list.vms]


def _cells(one: VmView, snapshot: Snapshot) -> tuple[Cell, ...]:
    where = _called(snapshot, one.node)
    if one.moving_to is not None:
        where = f"{where} > {_called(snapshot, one.moving_to)}"
    return (
        Cell(one.name),
        Cell(where, Tone.WARN if one.node is None and one.wanted == "running" else Tone.NORMAL),
        _state(one),
        Cell(one.wanted),
        Cell(f"{one.memory_mib} MiB", rank=one.memory_mib),
        _move(one, snapshot),
    )


def _state(one: VmView) -> Cell:
    """Return the VM's state. If its node has not reported it yet, the node is starting it."""
    if one.wanted == "off" and one.seen in ("off", "unknown"):
        return Cell("- off", Tone.DIM)
    if one.node is None:
        return Cell("▸ arrives", Tone.WARN) if one.seen == "left" else Cell("· waits", Tone.BAD)
    if one.live:
        return Cell("▸ moves", Tone.WARN)
    if one.seen_on != one.node:
        return Cell("▸ starts", Tone.WARN)
    return Cell(*_STATES.get(one.seen, ("○ off", Tone.BAD)))


def _move(one: VmView, snapshot: Snapshot) -> Cell:
    move = one.last_move
    if one.failed_on and one.node is None:
        return Cell(f"failed on {', '.join(_called(snapshot, node) for node in one.failed_on)}", Tone.BAD)
    if one.stayed:
        return Cell(f"stays: {one.stayed}", Tone.WARN)
    if move is None:
        return Cell("-", Tone.DIM)
    return Cell(f"{_when(move)} {_route(snapshot, move)}: {move.why}")


def _route(snapshot: Snapshot, move: Move) -> str:
    if move.source is None:
        return f"to {_called(snapshot, move.target)}"
    if move.target is None:
        return f"from {_called(snapshot, move.source)}"
    return f"{_called(snapshot, move.source)} > {_called(snapshot, move.target)}"


def _when(move: Move) -> str:
    """Format the time of a move so that rows can be sorted by it."""
    return time.strftime("%m-%d %H:%M:%S", time.localtime(move.at))


def _called(snapshot: Snapshot, node: NodeId | None) -> str:
    return "-" if node is None else named(snapshot, node)


def brief(vm_list: VmList, snapshot: Snapshot) -> list[Row]:
    """Return a short row per VM, those that do not run first."""
    states = {one.name: _state(one) for one in vm_list.vms}
    return [
        Row(
            one.name,
            (
                Cell(one.name),
                Cell(_called(snapshot, one.node), Tone.DIM),
                states[one.name],
                Cell(f"{one.memory_mib / 1024:.1f} GiB", Tone.DIM),
            ),
        )
        for one in sorted(vm_list.vms, key=lambda one: states[one.name].tone in (Tone.NORMAL, Tone.DIM))
    ]


def count(vm_list: VmList) -> tuple[Note, ...]:
    """Return the end of the list's title: the number of VMs that do not run as they should, else that all do."""
    states = Counter(_state(one) for one in vm_list.vms)
    wrong = [(state, number) for state, number in states.most_common() if state.tone in (Tone.WARN, Tone.BAD)]
    if not wrong:
        running = sum(number for state, number in states.items() if state.tone is Tone.NORMAL)
        return (Note(f"{'all ' * (running == len(vm_list.vms))}{running} run", Tone.DIM),)
    return (Note(", ".join(f"{number} {_plural(state)}" for state, number in wrong[:2]), wrong[0][0].tone),)


def _plural(state: Cell) -> str:
    return _COUNTED.get(word := state.text[2:], word)


def notes(view: View, vm_list: VmList | None, trouble: str) -> tuple[Note, ...]:
    """Return lines about alarms, nodes that failed last, and the number of VMs in each state."""
    wrong = (one for one in view.alarms if one.kind in (Kind.RECOVERY, Kind.VMS))
    waits = (Note(one.text, Tone.WARN) for one in under_way(view.snapshot, view.now) if one.kind is Kind.RECOVERY)
    found = [*alarms.whole(wrong), *waits, *_failures(view.snapshot)]
    if trouble:
        found.append(Note(f"not known now: {trouble}", Tone.WARN))
    elif vm_list is not None and not vm_list.known and vm_list.vms:
        found.append(Note("this list is older than the master's", Tone.WARN))
    if vm_list is not None and vm_list.vms:
        counts = Counter(_plural(_state(one)) for one in vm_list.vms)
        found.append(Note(", ".join(f"{count} {state}" for state, count in counts.most_common())))
    return tuple(found)


def _failures(snapshot: Snapshot) -> Iterator[Note]:
    failures = snapshot.vm_summary.failures if snapshot.vm_summary else ()
    for one in failures[-FAILURES:]:
        when = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(one.at))
        yield Note(f"{named(snapshot, one.node)} failed {when}: {one.why}; VMs: {one.machines}", Tone.DIM)


def nothing(vm_list: VmList | None, trouble: str) -> str:
    """Return the reason why the table is empty."""
    if trouble:
        return trouble
    return "asking corolistener ..." if vm_list is None else "no VMs are managed: coroctl vm adopt NAME NODE"
