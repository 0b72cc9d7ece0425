"""Define what a node reports about its copy of the service's data while there is a master, and compute its lag."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.decision.replicas.types import DataPosition
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId


class ReplicaHealth(Enum):
    """Heartbeats carry a member as its position in this list, so add new ones at the end."""

    PRIMARY = "primary"
    FOLLOWING = "following"
    NO_COPY = "no-copy"
    NOT_FOLLOWING = "not-following"


class ReplicaReport(NamedTuple):
    """The last result of ``replica_position status`` on a node."""

    term: int
    """The term of the master at the time of the call."""
    health: ReplicaHealth
    position: DataPosition | None = None
    lag_bytes: int | None = None
    """None if the position of this copy, or that of the master, is unknown."""


def lag_of(own: DataPosition, master: DataPosition) -> int:
    """Return how many bytes a copy lacks. A copy of an older data term lags, however long its log is.

    `master` must have been read before `own`. Then writes between the two readings cannot look like a lag.
    """
    return 0 if own >= master else max(master.offset - own.offset, 1)


def current_report(ctx: StepContext, reports: Mapping[NodeId, ReplicaReport], node: NodeId) -> ReplicaReport | None:
    """Return a node's report, if the node is reachable and the report refers to the present master."""
    report, master = reports.get(node), ctx.replica.master
    reachable = node == ctx.instance.node or node in ctx.heard
    return report if reachable and report is not None and master is not None and report.term == master.term else None
