"""Turn the resources of Pacemaker or Proxmox VE into what their screen shows. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.alarms import Kind
from coroctl.catalogue.alarms.managers import why
from coroctl.tui.presenters import alarms
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone

if TYPE_CHECKING:
    from coroctl.model import ManagedResource, Snapshot
    from coroctl.tui.view import View

ALARMS = 2
"""The number of alarms above the table, the worst ones."""
COLUMNS = (
    Column("name", "Name", 10, Align.NAME, grow=2, most=32),
    Column("state", "State", 12),
    Column("nodes", "Nodes", 18, grow=3, most=48),
    Column("kind", "Type", 12, drop=2),
    Column("parent", "Part of", 10, Align.NAME, grow=1, most=24, drop=1),
    Column("why", "Reason", 26, grow=6),
)
_SIGNS = {
    "running": ("●", Tone.NORMAL),
    "disabled": ("-", Tone.DIM),
    "unmanaged": ("‖", Tone.WARN),
    "unknown": ("?", Tone.BAD),
    "failed": ("!", Tone.BAD),
    "unpromoted": ("!", Tone.BAD),
    "stopped": ("○", Tone.BAD),
}


def rows(snapshot: Snapshot) -> list[Row]:
    """Return a row per resource, those that should run and do not first."""
    found = snapshot.manager.resources if snapshot.manager else ()
    return [Row(one.name, _cells(one)) for one in sorted(found, key=lambda one: not one.is_down)]


def _cells(one: ManagedResource) -> tuple[Cell, ...]:
    sign, tone = _SIGNS.get(one.state, ("▸", Tone.WARN))
    return (
        Cell(one.name),
        Cell(f"{sign} {one.state}", tone),
        Cell(" ".join([*(f"★{name}" for name in one.promoted), *one.unpromoted]) or "-"),
        Cell(one.kind, Tone.DIM),
        Cell(one.parent or "-", Tone.DIM),
        Cell(why(one.cause, one.detail), Tone.NORMAL if one.is_down else Tone.DIM),
    )


def details(snapshot: Snapshot, name: str) -> tuple[Note, ...]:
    """Return everything about one resource, with nothing cut off; empty if it is gone."""
    one = next((one for one in snapshot.manager.resources if one.name == name), None) if snapshot.manager else None
    if one is None:
        return ()
    facts = {
        "name": one.name,
        "type": f"{one.kind} {one.parent}".strip(),
        "agent": one.agent,
        "state": one.state,
        "nodes": ", ".join(one.nodes),
        "promoted": ", ".join(one.promoted),
        "reason": why(one.cause, one.detail),
    }
    return tuple(Note(text, label=label) for label, text in facts.items() if text)


def count(snapshot: Snapshot) -> tuple[Note, ...]:
    """Return the end of the title: the number of resources in each state."""
    if (manager := snapshot.manager) is None or not manager.resources:
        return ()
    return (Note(manager.tally, Tone.BAD if any(one.is_down for one in manager.resources) else Tone.DIM),)


def notes(view: View) -> tuple[Note, ...]:
    """Return what the cluster manager reports about itself, and its worst alarms."""
    wrong = [one for one in view.alarms if one.kind in (Kind.PACEMAKER, Kind.PROXMOX) or one.code == "blind.manager"]
    summary = (Note(view.snapshot.manager.summary, Tone.DIM),) if view.snapshot.manager else ()
    return (*summary, *alarms.whole(wrong[:ALARMS]))


def nothing(snapshot: Snapshot) -> str:
    """Return the reason why the table is empty."""
    manager = snapshot.manager
    return "no resources are configured" if manager and not manager.problems else "no resources are reported"
