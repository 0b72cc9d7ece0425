"""Show the masters that the incident rules have found as a time line, and each change as a sentence. Pure."""

from __future__ import annotations

from bisect import bisect_right
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING

from coroctl.analysis.history.values import Happening, Past, Period, PeriodState, Record
from coroctl.catalogue.events import reason_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.history.incidents.values import Analysis, ClusterState
    from coroctl.model import NodeId

NOTICED_S = 0.1
"""A shorter silence is a planned one, which no connection notices."""
STEPS = frozenset(
    {"claimed", "lease", "hand-over", "lease-lost", "given-up", "step", "step-failed", "slave", "suspended"}
)
ON_PURPOSE = frozenset({"suspended", "stopping"})
"""The causes of a planned switchover. A hand-over without any reason is planned, too: another node is preferred."""
ADD = "add address"
"""The stored name of the step after which the virtual IP answers."""


def _changes(analysis: Analysis) -> list[ClusterState]:
    """Return the states in which the master has changed."""
    known = (state for state in analysis.states if state.master is not None)
    return [next(same) for _, same in groupby(known, key=attrgetter("master"))]


def address_periods(past: Past, analysis: Analysis) -> Iterator[Period]:
    """Yield which node served when, and when none did."""
    ids = {name: node for node, name in past.names.items()}
    changes = _changes(analysis)
    for state, until in zip(changes, [*(one.at for one in changes[1:]), past.until], strict=False):
        begin, end = min(state.at, past.until), min(until, past.until)
        if state.master:
            yield Period(begin, end, PeriodState.SERVES, ids.get(state.master))
        elif end - begin >= NOTICED_S or state is changes[-1]:
            yield Period(begin, end, PeriodState.SILENT)


def address_events(past: Past, analysis: Analysis) -> Iterator[Happening]:
    """Yield each failover and switchover. A daemon that is restarted and stays master is none."""
    ids = {name: node for node, name in past.names.items()}
    masters = [state for state in _changes(analysis) if state.master]
    steps: list[Record] = []
    told = 0
    for record in past.records:
        if record.event in STEPS:
            steps.append(record)
        elif record.event == "master":
            name = past.name(record.node)
            count = bisect_right(masters, record.at - analysis.offsets.get(name, 0.0) + 0.01, key=attrgetter("at"))
            if count > told and masters[count - 1].master == name:
                former = ids.get(masters[count - 2].master or "") if count > 1 else None
                yield _promotion(past, record, former, steps)
                told = count
            steps = []


def _promotion(past: Past, record: Record, former: NodeId | None, steps: Sequence[Record]) -> Happening:
    node = record.node
    added = [one for one in steps if one.node == node and one.text("step") == ADD]
    handed_over = any(one.event == "hand-over" and one.node == former for one in steps)
    said = (one for one in steps if handed_over and one.node == former and one.text("reason"))
    why = next((one.details for one in said), {})
    planned = handed_over and (not why or str(why.get("cause")) in ON_PURPOSE)
    if former is None:
        code = "first-master"
    elif former == node:
        code = "master-again/planned" if planned else "master-again"
    else:
        code = "switchover" if planned else "failover"
    fields = {"former": former, "reason": reason_of(why), "silent_s": _silence(added[-1]) if added else None}
    return past.derived(record.at, code, (*steps, record), node=node, **fields)


def _silence(record: Record) -> float | None:
    """Return for how many seconds the address had been silent when this node added it; None if that is not known."""
    silent = record.details.get("silent_ms")
    return silent / 1000 if isinstance(silent, int | float) else None
