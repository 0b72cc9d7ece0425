"""Turn the history into what widgets show. Pure.

`timeline(history, now)` is the value of the widget `TimeLines`, whose title has the axis of the last 24 hours.
`recent(history, now)` are the rows of the overview's list, the newest last. `now`: seconds since 1970.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from coroctl.catalogue.row import Severity
from coroctl.sources.history.values import PeriodState
from coroctl.tui.presenters.times import moment
from coroctl_widgets import Cell, Column, Note, Row, Timeline, Tone
from coroctl_widgets.time_lines import Lane, Mark, Period, Sample

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from coroctl.model import NodeId
    from coroctl.sources.history.values import Happening, History, Record, Story

DAY_S = 86_400.0
MOST_NODES = 8
"""Nodes that get a time line each. In larger clusters only nodes with problems get one."""
LEAST_TOP_US = 5000
"""A full bar stands for this latency at least, so that an ordinary one looks flat."""
WARNING, ALARM = Cell("WARNING", Tone.WARN, badge=True), Cell("CRITICAL", Tone.BAD, badge=True)
_BADGES = {Severity.WARNING: WARNING, Severity.CRITICAL: ALARM}
_MARKS = {
    PeriodState.SERVES: Mark.HELD,
    PeriodState.SILENT: Mark.SILENT,
    PeriodState.JOINED: Mark.WELL,
    PeriodState.SUSPENDED: Mark.SUSPENDED,
    PeriodState.LOST: Mark.LOST,
    PeriodState.TROUBLE: Mark.TROUBLE,
}
COLUMNS = (Column("time", "Time", 12), Column("level", "", 10), Column("what", "Event", 20, grow=1))
BRIEF = (Column("time", "", 9), Column("level", "", 10), Column("what", "", 20, grow=1))
"""The columns of the overview's lists."""


def timeline(history: History, now: float) -> Timeline:
    """Return lanes for the master, each node's state, and the latency; none without records."""
    lanes = _lanes(history.story) if history.story is not None else ()
    return Timeline("Last 24 hours", now - DAY_S, now, tuple(lanes))


def _lanes(story: Story) -> Sequence[Lane]:
    names = story.past.names
    served = (Period(one.begin, one.end, _MARKS[one.state], _served_by(story, one.node)) for one in story.address)
    lanes = [Lane("virtual IP", tuple(served))] if story.address else []
    for node, name in names.items():
        periods = [one for one in story.nodes if one.node == node]
        if len(names) <= MOST_NODES or any(one.state is not PeriodState.JOINED for one in periods):
            lanes.append(Lane(name, tuple(Period(one.begin, one.end, _MARKS[one.state]) for one in periods)))
    samples = tuple(Sample(*one) for one in story.latencies)
    top = max([LEAST_TOP_US, *(one.value for one in samples)])
    return [*lanes, Lane("latency", samples=samples, top=top)] if samples else lanes


def _served_by(story: Story, node: NodeId | None) -> str:
    return "" if node is None else story.past.name(node)


def recent(history: History, now: float) -> list[Row]:
    """Return the events of the last day, the newest last."""
    return _rows([one for one in history.happenings if one.at >= now - DAY_S], lambda at: moment(at, now))


def rows(happenings: Sequence[Happening]) -> list[Row]:
    """Return a row for each happening, with its position as the key."""
    return _rows(happenings, lambda at: time.strftime("%a %H:%M:%S", time.localtime(at)))


def _rows(happenings: Sequence[Happening], when: Callable[[float], str]) -> list[Row]:
    return [
        Row(str(number), (Cell(when(one.at), Tone.DIM, one.at), _BADGES.get(one.severity, Cell("")), Cell(one.text)))
        for number, one in enumerate(happenings)
    ]


def details(one: Happening) -> tuple[Note, ...]:
    """Return when something happened, and what the nodes have recorded of it."""
    when = time.strftime("%A, %B %d, %H:%M:%S", time.localtime(one.at))
    head = (
        Note(one.text, _BADGES[one.severity].tone if one.severity in _BADGES else Tone.STRONG),
        Note(when, Tone.DIM),
        Note(""),
    )
    if not one.records:
        return (*head, Note("Observed by this console; no node has recorded details."))
    return (*head, *map(_record, sorted(one.records, key=lambda record: record.at)))


def _record(record: Record) -> Note:
    """Return the record as it appears in the node's log, but with the time of day only."""
    clock = time.strftime("%H:%M:%S", time.localtime(record.at))
    return Note(" ".join(record.line.split(" ")[2:]), label=f"{clock}.{int(record.at % 1 * 1000):03}")


def missing(history: History) -> tuple[Note, ...]:
    """Return whose records are missing, and why."""
    if history.story is None:
        why = history.why or "fetching the nodes' event logs"
        return (Note(f"only events since this console started: {why}", Tone.WARN),)
    return tuple(Note(one, Tone.WARN) for one in history.story.past.silent)
