"""Note when quorum returned to this node. No rule of the lease uses that; fencing does (vms/master/dead_nodes.py)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND

if TYPE_CHECKING:
    from coroctl.decision.state import StepContext

OUTAGE_US = 5 * SECOND
"""A shorter loss of quorum is not counted: corosync may take that long to regroup after a single failure."""


def track(ctx: StepContext, *, lost: bool) -> None:
    """Update `Environment.quorum_since`. A daemon's first quorum counts as a return: its node may just have booted."""
    environment = ctx.environment
    lost_at, since = environment.quorum_lost_at, environment.quorum_since
    if lost and not lost_at:
        ctx.environment = environment._replace(quorum_lost_at=ctx.now)
    elif not lost and (lost_at or not since):
        returned = not since or ctx.now - lost_at >= OUTAGE_US
        ctx.environment = environment._replace(quorum_lost_at=0, quorum_since=ctx.now if returned else since)
