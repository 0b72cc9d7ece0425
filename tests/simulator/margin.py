"""Asks the product's own margin about a simulated cluster, from the status report of its master's daemon."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.margin import fails_over
from coroctl.daemon.status.replica_report import ReplicaReport
from coroctl.daemon.status.report import status
from coroctl.demo.simulated import _facts
from coroctl.model import ReplicaHealth
from coroctl.sources.corolistener.snapshot import snapshot_of

if TYPE_CHECKING:
    from coroctl.model import NodeId
    from tests.simulator.node import Node


def promises_failover(master: Node) -> bool:
    """Return whether operators are told that another node would take this master's place by itself."""
    assert master.state is not None
    facts = _facts(master)._replace(replicas=replica_reports(master))
    return fails_over(snapshot_of(status(master.state, master.clock.read(master.cluster.timeline.now), facts)))


def replica_reports(master: Node) -> dict[NodeId, ReplicaReport]:
    """Return what `replica_position status` prints on each node."""
    if (database := master.cluster.database) is None:
        return {}
    primary, reports = database.copy(master), {}
    for node, copy in database.copies.items():
        if copy.log is None:
            health = ReplicaHealth.NO_COPY
        elif copy.log != primary.log:
            health = ReplicaHealth.NOT_FOLLOWING
        else:
            health = ReplicaHealth.PRIMARY if copy is primary else ReplicaHealth.FOLLOWING
        reports[node] = ReplicaReport(primary.opened, health, copy.position())
    return reports
