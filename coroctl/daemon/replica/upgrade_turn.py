"""Decide when this node may restart a PostgreSQL server whose program a package has replaced. Pure.

docs/internals/postgresql-rules.md has the rule and its argument. No commit depends on it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.status.node_report import NO_REPORT
from coroctl.daemon.status.replica_report import current_report
from coroctl.decision.replicas import in_force
from coroctl.model import ReplicaHealth

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.daemon.status.node_report import NodeReport
    from coroctl.daemon.status.replica_report import ReplicaReport
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

PENDING = "UPGRADE_PENDING"
STALLED = "UPGRADE_STALLED"
"""With either warning, a node tells the others that its old server still runs."""


class Wait(NamedTuple):
    why: str
    may_stall: bool = True
    """False if the wait ends by itself, or if the node that it is for raises the alarm."""


class Reports(NamedTuple):
    """What the nodes have last said, this one included."""

    nodes: Mapping[NodeId, NodeReport]
    replicas: Mapping[NodeId, ReplicaReport]
    names: Mapping[NodeId, str]

    def name(self, node: NodeId) -> str:
        return self.names.get(node) or f"node {node}"

    def is_pending(self, node: NodeId) -> bool:
        return any(alarm.code in (PENDING, STALLED) for alarm in self.nodes.get(node, NO_REPORT).alarms)


def wait_of(ctx: StepContext, reports: Reports) -> Wait | None:
    """Return what the restart must wait for, or None if it is this node's turn."""
    me = ctx.instance.node
    master = ctx.replica.master
    replication = in_force.replication(ctx)
    if master is None or replication is None or not master.serving or _role_moves(ctx, reports):
        return Wait("waiting until the master role has settled")
    # The operator may be working on the server, and expects corolistener to leave it alone.
    if reports.nodes.get(master.node, NO_REPORT).pause is not None:
        return Wait("waiting for the end of the pause")
    online = [node for node in replication.copies if node in ctx.heard or node in ctx.environment.members]
    others = [node for node in online if node != me]
    # That node may be restarting now, or may have shown that the new program does not start.
    if failing := [node for node in others if not _is_running(ctx, reports, node)]:
        return Wait(f"waiting until the database works on {', '.join(map(reports.name, failing))}")
    standbys = [node for node in others if node != master.node and reports.is_pending(node)]
    if earlier := [node for node in standbys if me == master.node or node < me]:
        return Wait(f"waiting for the restart on {', '.join(map(reports.name, earlier))}", may_stall=False)
    return None


def _role_moves(ctx: StepContext, reports: Reports) -> bool:
    if ctx.role_change.demoting or ctx.instance.stopping:
        return True
    work = (work for node in (ctx.instance.node, *ctx.heard) for work in reports.nodes.get(node, NO_REPORT).work)
    return any(planned.kind in ("switchover", "change") and not planned.done for planned in work)


def _is_running(ctx: StepContext, reports: Reports, node: NodeId) -> bool:
    """An old server counts even if it does not follow: it may be unable to load the library for that."""
    report = current_report(ctx, reports.replicas, node)
    if report is None:
        return False
    return report.health in (ReplicaHealth.PRIMARY, ReplicaHealth.FOLLOWING) or reports.is_pending(node)
