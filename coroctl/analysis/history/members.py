"""Show when nodes were online, offline or suspended, as time lines and as sentences. Pure."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.history.incidents.reading.names import node_ids
from coroctl.analysis.history.values import Happening, Past, Period, PeriodState, Record
from coroctl.model import NodeId

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.values import ClusterState

SAME_S = 10.0
"""The nodes record a change of the membership within this time."""
LEAVING_S = 300.0
"""A node that shuts down stops its VMs before it leaves."""
BOOTS_S = 120.0
"""When a cluster starts, a node that joins within this time after the quorum was not offline before."""
ROLES = frozenset({"master", "slave", "suspended", "sample"})


class Membership(NamedTuple):
    """The members of corosync from a moment on."""

    at: float
    nodes: frozenset[NodeId]
    quorate: bool
    records: tuple[Record, ...] = ()


def memberships(past: Past, states: Sequence[ClusterState]) -> list[Membership]:
    """Return the memberships of the states, each with the records that nodes have made of it."""
    recorded = [record for record in past.records if record.event == "members"]
    found: list[Membership] = []
    for state in states:
        nodes = frozenset(node for node, name in past.names.items() if name in state.online)
        quorate = state.quorate is not False
        if state.quorate is not None and (not found or found[-1][1:3] != (nodes, quorate)):
            first, last = (bisect_left(recorded, state.at + s, key=attrgetter("at")) for s in (-SAME_S, SAME_S))
            own = tuple(one for one in recorded[first:last] if nodes == set(node_ids(one.text("nodes"))))
            found.append(Membership(min(state.at, past.until), nodes, quorate, own))
    return found


def member_events(past: Past, rings: Sequence[Membership]) -> Iterator[Happening]:
    """Yield which nodes went offline and came online, and when quorum was lost and regained."""
    leaving = [record for record in past.records if record.event == "node-leaving"]
    for before, now in pairwise(rings):
        if lost := before.nodes - now.nodes:
            off = [one for one in leaving if one.node in lost and 0 <= now.at - one.at < LEAVING_S]
            code = "shut-down" if {one.node for one in off} == lost else "offline"
            yield past.derived(now.at, code, (*off, *now.records), nodes=sorted(lost))
        if new := now.nodes - before.nodes:
            yield past.derived(now.at, "online", now.records, nodes=sorted(new))
        if before.quorate != now.quorate:
            yield past.derived(now.at, "quorum" if now.quorate else "quorum/lost", now.records, nodes=sorted(now.nodes))


def member_periods(past: Past, rings: Sequence[Membership]) -> Iterator[Period]:
    """Yield when each node was a member and when it was offline, and when it was suspended."""
    # Nodes that boot are alone at first: that does not mean that the others were lost before.
    first = next((place for place, ring in enumerate(rings) if ring.quorate), 0)
    rings, starts = rings[first:], first > 0
    for node in past.names:
        joined = next((place for place, ring in enumerate(rings) if node in ring.nodes), None)
        is_late = joined is not None and rings[joined].at - rings[0].at < BOOTS_S and starts
        own = rings[joined:] if is_late else rings
        yield from _runs(
            [(ring.at, PeriodState.JOINED if node in ring.nodes else PeriodState.LOST) for ring in own], past, node
        )
        told = [record for record in past.records if record.node == node and record.event in ROLES]
        roles = [(one.at, PeriodState.SUSPENDED if _is_suspended(past, one) else None) for one in told]
        yield from _runs(roles, past, node)


def _is_suspended(past: Past, record: Record) -> bool:
    return record.text("role") == "suspended" or (record.event == "suspended" and not past.starts(record))


def _runs(changes: Sequence[tuple[float, PeriodState | None]], past: Past, node: NodeId) -> Iterator[Period]:
    """Yield a period for each run of equal states; none for None."""
    runs = [next(same) for _, same in groupby(changes, key=lambda one: one[1])]
    for (begin, state), end in zip(runs, [*(at for at, _ in runs[1:]), past.until], strict=False):
        if state is not None:
            yield Period(begin, end, state, node)
