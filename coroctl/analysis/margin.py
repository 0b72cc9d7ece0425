"""Say for each node whether the cluster survives its failure, and why not. Pure, and quick: nothing is simulated.

The cluster survives if it keeps quorum, and if its service, commits and VMs go on without an operator. The verdict,
`can_lose`, the metrics, the preflights and a forecast's "after that" all ask `fatal`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.catalogue.forecast import Note
from coroctl.model import NodeStatus, ReplicaHealth, Stale

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from coroctl.analysis.forecast.values import Question
    from coroctl.model import Mastership, NodeId, Snapshot

_FOLLOWS: Final = (ReplicaHealth.FOLLOWING, ReplicaHealth.PRIMARY)


class Serving(NamedTuple):
    """What corolistener has to go on with: now (`serving_now`), or at the end of a forecast."""

    master: NodeId
    weights: Mapping[NodeId, int]
    """The votes of all nodes, reachable or not."""
    voters: frozenset[NodeId]
    """The members whose corolistener can vote."""
    eligible: frozenset[NodeId]
    """The nodes that could be master, the present one included."""
    mark: Stale = Stale.OFF
    """The mark of the standbys' copies."""


class Margin(NamedTuple):
    fatal: Mapping[NodeId, Note]
    """The nodes whose failure the cluster does not survive, each with the first reason."""
    can_lose: int | None
    """How many more nodes may fail, in the worst case; None if that is not known."""

    @property
    def costs_quorum(self) -> bool:
        return any(why.code == "no-quorum" for why in self.fatal.values())


def margin(snapshot: Snapshot) -> Margin:
    """Return the margin of the cluster as it is. Without corolistener, only votes count."""
    quorum, serving = snapshot.quorum, serving_now(snapshot)
    if quorum is None or not snapshot.quorate:
        return Margin({}, None)
    members = {node.nodeid: node.votes or 0 for node in snapshot.nodes if node.status is NodeStatus.JOINED}
    found = fatal(snapshot, members, quorum.present, serving)
    if found or (serving is None and snapshot.mastership is not None):
        return Margin(found, 0)
    if serving is None and snapshot.daemon_gap is not None:
        return Margin(found, None)
    counts = [spare(members.values(), quorum.present, quorum.needed), *(_spares(snapshot, serving) if serving else ())]
    return Margin(found, max(1, min(counts)) if members else 0)


def can_lose(snapshot: Snapshot) -> int | None:
    return margin(snapshot).can_lose


def serving_now(snapshot: Snapshot) -> Serving | None:
    """Return None if no corolistener reports a master."""
    if snapshot.mastership is None or (master := snapshot.mastership.master) is None:
        return None
    online = [node for node in snapshot.nodes if node.status is NodeStatus.JOINED]
    marks = {node.replica.stale for node in snapshot.nodes if node.replica is not None and node.nodeid != master}
    return Serving(
        master,
        {node.nodeid: node.votes or 0 for node in snapshot.nodes},
        frozenset(node.nodeid for node in online if node.can_vote is not False),
        frozenset({master, *(node.nodeid for node in online if node.eligible)}),
        next((mark for mark in Stale if mark in marks), Stale.OFF),
    )


def fatal(
    snapshot: Snapshot, members: Iterable[NodeId], present: int, serving: Serving | None, after: Question | None = None
) -> dict[NodeId, Note]:
    """Return the members whose failure the cluster does not survive, each with the first reason.

    `members` have `present` votes, now or `after` what a forecast assumes.
    """
    order = list(members)
    reasons = [*_of_quorum(snapshot, order, present, after)]
    if serving is not None and snapshot.mastership is not None:
        reasons += _of_lease(serving)
        reasons += _of_copies(snapshot, snapshot.mastership, serving)
        reasons += _of_fencing(snapshot, snapshot.mastership, serving)
    first = dict(reversed(reasons))
    return {node: first[node] for node in order if node in first}


def spare(votes: Iterable[int], present: int, needed: int) -> int:
    """Return how many nodes may fail, those with most votes first, before fewer than `needed` votes are present."""
    ordered = sorted(votes, reverse=True)
    for lost, vote in enumerate(ordered):
        present -= vote
        if present < needed:
            return lost
    return len(ordered)


def copies(snapshot: Snapshot, serving: Serving) -> frozenset[NodeId]:
    """Return the nodes whose copy of the data is known to take the master's commits, the master included."""
    following = {node.nodeid for node in snapshot.nodes if node.replica and node.replica.state in _FOLLOWS}
    return frozenset({serving.master, *(following & serving.voters)})


def _of_quorum(
    snapshot: Snapshot, members: list[NodeId], present: int, after: Question | None
) -> Iterator[tuple[NodeId, Note]]:
    """`needed` is taken as corosync reports it: last_man_standing and allow_downscale can only lower it."""
    quorum = snapshot.quorum
    assert quorum is not None
    votes = {node.nodeid: node.votes or 0 for node in snapshot.nodes if node.nodeid in members}
    own, has_arbiter = sum(votes.values()), snapshot.qdevice is not None or "AutoTieBreaker" in quorum.flags
    for node, vote in votes.items():
        fields = {"present": present - vote, "expected": quorum.expected, "needed": quorum.needed}
        survives = len(votes) > 1 and present - vote >= quorum.needed
        if has_arbiter and own - vote < quorum.needed:
            # Only few clusters need these modules, and every command that shows a verdict would wait for them.
            from coroctl.analysis.forecast.values import Question
            from coroctl.analysis.forecast.votes import count

            asked = after or Question()
            counted = count(snapshot, asked._replace(lost=(*asked.lost, node), change=None))
            if counted.votes is not None:
                is_server = survives and any(note.code == "qnetd-stops" for note in counted.effects)
                fields |= {"present": counted.votes.present, **({"qnetd_on": node} if is_server else {})}
                survives = counted.votes.quorate
        if not survives:
            yield node, Note("no-quorum", fields)


def _of_lease(serving: Serving) -> Iterator[tuple[NodeId, Note]]:
    votes, majority = _lease_votes(serving)
    present = sum(votes.values())
    yield from ((node, Note("no-majority")) for node, vote in votes.items() if present - vote < majority)
    if serving.eligible == {serving.master}:
        yield serving.master, Note("last-eligible")


def _lease_votes(serving: Serving) -> tuple[dict[NodeId, int], int]:
    """Return the voters' votes, and how many a lease needs."""
    return {node: serving.weights.get(node, 0) for node in serving.voters}, sum(serving.weights.values()) // 2 + 1


def _of_copies(snapshot: Snapshot, mastership: Mastership, serving: Serving) -> Iterator[tuple[NodeId, Note]]:
    """A failover needs N - k copies (R3), or the master's own while the others are marked (R10). Commits need k + 1."""
    sync, there = mastership.replica_sync, copies(snapshot, serving)
    if serving.mark is not Stale.OFF or (sync and len(there) - 1 < _replicas(snapshot) - sync):
        yield serving.master, Note("not-enough-copies")
    if sync and serving.mark is not Stale.ON and len(there) - 1 < sync + 1:
        yield from ((node, Note("commits-wait", {"sync": sync})) for node in there)


def _replicas(snapshot: Snapshot) -> int:
    return sum(node.replica is not None for node in snapshot.nodes)


def _of_fencing(snapshot: Snapshot, mastership: Mastership, serving: Serving) -> Iterator[tuple[NodeId, Note]]:
    """A shared disk, `takeover_waits` and the recovery of VMs wait until the failed node is known to be down."""
    settings = mastership.settings
    if settings is None:
        return
    warnings = (*mastership.warnings, *(one for node in snapshot.nodes for one in node.alarms))
    has_agent = settings.fencing == "agent" and all(one.code != "FENCE_AGENT" for one in warnings)
    has_vms = snapshot.vm_summary is not None and snapshot.vm_summary.managed > 0
    for node in snapshot.nodes:
        if node.witness or has_agent or (settings.fencing == "watchdog" and node.watchdog_ms):
            continue
        if node.nodeid == serving.master and (settings.shared_disk or settings.takeover_waits):
            yield node.nodeid, Note("waits-for-confirmation", {"nodes": [node.nodeid]})
        elif has_vms:
            yield node.nodeid, Note("vms-wait-for-confirmation")


def _spares(snapshot: Snapshot, serving: Serving) -> Iterator[int]:
    """Yield how many failures each need of corolistener allows."""
    assert snapshot.mastership is not None
    votes, majority = _lease_votes(serving)
    yield spare(votes.values(), sum(votes.values()), majority)
    yield len(serving.eligible) - 1
    if sync := snapshot.mastership.replica_sync:
        yield len(copies(snapshot, serving)) - max(_replicas(snapshot) - sync, sync + 1)
