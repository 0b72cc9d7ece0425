"""Summarise the events that need no context: changes by operators, VMs, alarms. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from coroctl.analysis.history.incidents.reading.names import node_ids
from coroctl.analysis.history.incidents.states import states_between
from coroctl.analysis.history.values import STARTS_S, Happening, Past, Record
from coroctl.catalogue import events
from coroctl.catalogue.row import Severity
from coroctl.words import listed

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.values import ClusterState

GRANTED_S = 60.0
"""VMs that are assigned to a node within this time belong together, unless a node has failed in between."""


def single_events(past: Past, states: Sequence[ClusterState]) -> Iterator[Happening]:
    """Yield the events that the catalogue puts in the history, and the warnings of later releases."""
    changes: set[str] = set()
    leaving = [record for record in past.records if record.event == "node-leaving"]
    for record in past.records:
        row = events.row_of(record.event, record.details, record.level)
        shown = row.code in events.HISTORY if row.code in events.ROWS else row.severity is not Severity.INFO
        if record.event == "changed":  # each node records it
            shown = record.text("configuration") not in changes
            changes.add(record.text("configuration"))
        if shown and not _is_part_of_start(past, record) and not _is_expected(past, record, states, leaving):
            yield _happening(past, record)
    yield from _granted(past)


def _happening(past: Past, first: Record, *more: Record, **details: str) -> Happening:
    row = events.row_of(first.event, first.details, first.level)
    text = events.sentence(row, {**first.details, **details}, past.names, past.name(first.node))
    return Happening(first.at, row.severity, text, (first, *more), code=row.code)


def _is_part_of_start(past: Past, record: Record) -> bool:
    """Whether this is normal when a daemon starts: it has no quorum yet, and on a new node no state file."""
    if record.event == "alarm" and record.text("what") == "state-lost":
        new = (one for one in past.records if one.node == record.node and one.text("cause") == "no-state")
        return any(abs(one.at - record.at) < STARTS_S for one in new)
    return record.event == "suspended" and past.starts(record)


def _is_expected(past: Past, record: Record, states: Sequence[ClusterState], leaving: Sequence[Record]) -> bool:
    """Whether an alarm only repeats that a node is offline or shuts down."""
    what = record.text("what") if record.event == "alarm" else ""
    if what == "not-staged":
        offline = {node for state in states_between(states, record.at, record.at + STARTS_S) for node in state.offline}
        return all(past.name(node) in offline for node in node_ids(record.text("detail")))
    return what == "service" and any(one.node == record.node and abs(one.at - record.at) < STARTS_S for one in leaving)


def _granted(past: Past) -> Iterator[Happening]:
    """Yield which VMs were assigned to which node: those with the same cause in one sentence."""
    waiting = [record for record in past.records if record.event == "machine-granted"]
    failures = [record.at for record in past.records if record.event == "node-failed"]
    while waiting:
        first = waiting[0]
        until = min([first.at + GRANTED_S, *(at for at in failures if at > first.at)])
        together = [
            one
            for one in waiting
            if one.at < until and (one.text("of"), one.text("text")) == (first.text("of"), first.text("text"))
        ]
        waiting = [one for one in waiting if one not in together]
        names = dict.fromkeys(one.text("machine") for one in together)  # a failed start is tried again
        yield _happening(past, *together, machine=listed(names))
