"""Build the history from the records and logs of any source."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.history.address import address_events, address_periods
from coroctl.analysis.history.incidents.rules import analysed
from coroctl.analysis.history.links import latencies, latency_events, link_events
from coroctl.analysis.history.logged import evidence_of, logged_records, unchanged_membership
from coroctl.analysis.history.members import member_events, member_periods, memberships
from coroctl.analysis.history.others import single_events
from coroctl.analysis.history.values import Past, Story
from coroctl.catalogue.events.former import upgraded
from coroctl.model import Snapshot

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.values import Evidence


def summarised(past: Past, logs: Evidence | None = None, present: Snapshot | None = None) -> Story:
    """Summarise records and logs as incidents, sentences and time lines. What several nodes have recorded appears once.

    `present` gives the time lines of a cluster in whose logs the membership has not changed.
    """
    records = (
        one._replace(details=upgraded(one.event, one.level, one.details, one.actor, one.origin)) for one in past.records
    )
    recorded = past = past._replace(records=tuple(records))
    evidence = evidence_of(past, logs)
    analysis = analysed(evidence)
    if logs is not None:
        every = (*past.records, *logged_records(past, logs, analysis.states))
        past = past._replace(records=tuple(sorted(every, key=lambda one: one.at)))
    rings = memberships(past, analysis.states) or unchanged_membership(logs, present)
    links, troubles = link_events(past)
    found = [
        *member_events(past, rings),
        *address_events(past, analysis),
        *links,
        *latency_events(past),
        *single_events(past, analysis.states),
    ]
    happenings = sorted((one for one in found if one.at >= past.since), key=lambda one: one.at)
    nodes = (*member_periods(past, rings), *troubles)
    lines = (tuple(address_periods(past, analysis)), nodes, tuple(latencies(past)))
    return Story(recorded, tuple(happenings), *lines, analysis, logs, evidence)
