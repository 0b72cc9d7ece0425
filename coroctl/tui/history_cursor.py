"""The moment that the history screen shows, and how keys move it. Pure.

Incidents have no IDs, and their times shift a little when more logs arrive. So a cursor remembers what it pointed at,
and `located` finds the closest match.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.history.incidents.chain import gravest

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.analysis.history.incidents.values import Incident, Step

SHIFT_S = 120.0
"""An incident about the same nodes whose beginning has moved by less is the same one."""


class Cursor(NamedTuple):
    """A moment, with the incident that is shown beside it, and that incident's step if the moment is one."""

    at: float | None = None
    """None stands for the present."""
    incident: Incident | None = None
    step: Step | None = None


class Place(NamedTuple):
    """A cursor as positions in a list of incidents."""

    incident: int | None
    step: int | None


def located(cursor: Cursor, incidents: Sequence[Incident]) -> Place:
    """Return where the cursor is. At the present, that is the newest incident; at another time, the one before it."""
    if not incidents:
        return Place(None, None)
    if cursor.at is None:
        return Place(len(incidents) - 1, None)
    known, step = cursor.incident, cursor.step
    if known is None or step is None:
        return Place(max(bisect_right(incidents, cursor.at, key=lambda one: one.begin) - 1, 0), None)

    def distance(place: int) -> float:
        return abs(incidents[place].begin - known.begin) + SHIFT_S * (incidents[place].nodes != known.nodes)

    found = min(range(len(incidents)), key=distance)
    steps = incidents[found].steps
    same = [place for place, one in enumerate(steps) if (one.node, one.code) == (step.node, step.code)]
    same = [place for place in same if abs(steps[place].at - step.at) < SHIFT_S]
    return Place(
        found, min(same, key=lambda place: (steps[place] != step, abs(steps[place].at - step.at)), default=None)
    )


def on_step(incident: Incident, number: int = 0) -> Cursor:
    """Return the cursor on a step of an incident."""
    if not incident.steps:
        return Cursor(incident.begin)
    return Cursor(incident.steps[number].at, incident, incident.steps[number])


def initial(incidents: Sequence[Incident], *, at_failure: bool = False) -> Cursor:
    """Return the cursor on the incident that ``why`` explains, or on the newest failure if that is asked for."""
    failures = [incident for incident in incidents if not incident.is_planned]
    chosen = failures[-1] if at_failure and failures else gravest(incidents)
    return on_step(chosen) if chosen else Cursor()


def stepped(cursor: Cursor, incidents: Sequence[Incident], by: int) -> Cursor:
    """Return the cursor on the next step (`by` is 1) or the previous one (-1), also of another incident."""
    incident, step = located(cursor, incidents)
    if incident is None or (cursor.at is None and by > 0):
        return cursor
    steps = incidents[incident].steps
    earlier = sum(cursor.at is None or one.at < cursor.at for one in steps)
    wanted = earlier - (by < 0) if step is None else step + by
    if 0 <= wanted < len(steps):
        return on_step(incidents[incident], wanted)
    return on_step(incidents[incident + by], min(by, 0)) if 0 <= incident + by < len(incidents) else cursor


def skipped(cursor: Cursor, incidents: Sequence[Incident], by: int) -> Cursor:
    """Return the cursor on the first step of the next incident (`by` is 1) or of the previous one (-1)."""
    incident = located(cursor, incidents).incident
    if incident is None or not 0 <= incident + by < len(incidents):
        return cursor
    return on_step(incidents[incident + by])
