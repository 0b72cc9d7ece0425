"""Compare the memberships and masters that hosts report: a network partition, as seen from outside. Pure.

Hosts do not answer at the same moment, so a difference alone proves nothing. Memberships that overlap are one before
and one after a change, and two masters count only if each was master while the other one was.
"""

from __future__ import annotations

from itertools import combinations
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.analysis.margin import margin
from coroctl.model import Availability, NodeId, Snapshot, View

if TYPE_CHECKING:
    from collections.abc import Iterator

OVERLAP_S: Final = 2.0
"""Two masters must overlap for this long: a node's snapshot may be a moment older than the request for it."""


class Side(NamedTuple):
    """The nodes of one membership."""

    nodes: tuple[NodeId, ...]
    quorate: bool


def current(snapshot: Snapshot) -> dict[NodeId, View]:
    """Return the views whose membership and links can be relied on, by node."""
    return {
        view.node: view
        for view in snapshot.views
        if view.node is not None and view.availability is Availability.ANSWERED and not view.outdated
    }


def sides(snapshot: Snapshot) -> list[Side]:
    """Return the memberships that exist side by side, that of the main view first."""
    views = current(snapshot)
    if snapshot.local not in views:
        return []
    taken: set[NodeId] = set()
    distinct = []
    for view in (views[snapshot.local], *views.values()):
        if view.node not in taken and (members := view.members) and taken.isdisjoint(members):
            taken |= members
            distinct.append(Side(tuple(sorted(members)), bool(view.quorate)))
    return distinct


def partition(snapshot: Snapshot) -> Iterator[Finding]:
    """Yield an alarm if there are several memberships. Its `nodes` are those that the main view has lost."""
    if len(every := sides(snapshot)) < 2:
        return
    main, *others = every
    lost = [node for side in others for node in side.nodes]
    if len(quorate := [side.nodes for side in every if side.quorate]) > 1:
        yield found("quorum.split/now", sides=quorate, nodes=lost)
    elif not quorate:
        yield found("quorum/partition", sides=[side.nodes for side in every], nodes=lost)
    else:
        key = "cut.partition/last" if margin(snapshot).costs_quorum else "cut.partition"
        yield found(key, quorate=[main.nodes], sides=[side.nodes for side in others], nodes=lost)


def masters(snapshot: Snapshot) -> Iterator[Finding]:
    """Yield an alarm if several nodes say that they are master, and have been so at the same time."""
    periods = {view.node: period for view in snapshot.views if view.node and (period := _as_master(view))}
    nodes = {
        node
        for pair in combinations(periods, 2)
        for node in pair
        if max(periods[one][0] for one in pair) + OVERLAP_S < min(periods[one][1] for one in pair)
    }
    if nodes:
        yield found("master.several", nodes=sorted(nodes))


def _as_master(view: View) -> tuple[float, float] | None:
    """Return a period, on this computer's clock, in which the host certainly was master."""
    own = view.mastership
    if own is None or own.master != view.node or own.since is None or view.skew_ms is None:
        return None
    return own.since + (view.skew_error_ms - view.skew_ms) / 1000, view.asked
