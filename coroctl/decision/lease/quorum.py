"""Decide whether this node has quorum, also while its corosync restarts (L18), and how a master ends without it (L19).

No guarantee of the lease rests on corosync's reports, so these rules decide only about availability: lease.md has the
argument.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND

if TYPE_CHECKING:
    from coroctl.decision.events import Membership
    from coroctl.decision.state import Environment, StepContext
    from coroctl.model import NodeId

RESTART_GRACE_US = 15 * SECOND
"""The time that a corosync has to start again and to rejoin a quorum."""
SILENCE_US = 5 * SECOND
"""Quorum counts as lost if no majority was heard for P and this time, whatever corosync says."""
OUTAGE_US = 5 * SECOND
"""A shorter loss of quorum is not counted: corosync may take that long to regroup after a single failure."""
RECENT_HEARTBEATS = 4
"""A majority that was heard within so many heartbeats is still there. corosync needs longer to notice a partition."""


def note_corosync_gone(ctx: StepContext) -> None:
    """Record that the connection to corosync was lost. A corosync that keeps crashing gains no time by that."""
    ctx.environment = ctx.environment._replace(gone_at=ctx.environment.gone_at or ctx.now, withheld_members=frozenset())


def note_membership(ctx: StepContext, report: Membership) -> None:
    """Record what corosync reports. During the grace, withhold the views without quorum through which it passes."""
    environment = ctx.environment
    if is_in_grace(environment) and not report.quorate:
        # The members stay, too: handovers, changes of the file and the placement of VMs go by them.
        ctx.environment = environment._replace(withheld_members=report.members)
    else:
        ctx.environment = _with_view(environment, report.members, quorate=report.quorate)


def assume_restart(ctx: StepContext) -> None:
    """Begin the grace for a master that resumes its lease and finds no quorum: an upgrade may restart both programs."""
    environment = ctx.environment
    # Who the members were is not known, and a change of the file waits only for members.
    everybody = frozenset(member.node for member in ctx.files.settings.members)
    ctx.environment = environment._replace(
        members=everybody, quorate=True, gone_at=ctx.now, withheld_members=environment.members
    )


def review_grace(ctx: StepContext) -> None:
    """End the grace when its time is up, or when no majority was heard for L. Quorum is then lost."""
    environment = ctx.environment
    if not is_in_grace(environment):
        return
    # Without corosync, only the heartbeats can show a partition.
    is_cut_off = ctx.is_due(environment.majority_at + ctx.files.settings.lease_us)
    if not is_cut_off and not ctx.is_due(environment.gone_at + RESTART_GRACE_US):
        return
    if environment.withheld_members:
        ctx.environment = _with_view(environment, environment.withheld_members, quorate=False)
    else:
        ctx.environment = environment._replace(quorate=False)


def is_in_grace(environment: Environment) -> bool:
    """Return True if this node still counts on the quorum of a corosync that has ended."""
    return environment.quorate and environment.gone_at > 0


def _with_view(environment: Environment, members: frozenset[NodeId], *, quorate: bool) -> Environment:
    return environment._replace(members=members, quorate=quorate, gone_at=0, withheld_members=frozenset())


def is_quorum_lost(ctx: StepContext) -> bool:
    """Return True if corosync is not quorate here, or no majority was heard for P + 5 s."""
    silent_at = ctx.environment.majority_at + ctx.files.settings.promise_us + SILENCE_US
    return not ctx.environment.quorate or ctx.is_due(silent_at)


def may_stop_cleanly(ctx: StepContext) -> bool:
    """Return True if this holder, which has lost quorum, keeps its lease until its service has stopped (L19)."""
    environment = ctx.environment
    settings = ctx.files.settings
    if not ctx.role_change.has_resources or ctx.now >= ctx.claim.lease_until():
        return False
    # A stop that hangs must not keep the virtual IP, and the VMs running, on a node without quorum.
    if ctx.is_due((environment.quorum_lost_at or ctx.now) + settings.service_stop_us):
        return False
    # In a partition, the lease would expire during the stop, so nothing is gained by keeping the virtual IP.
    is_majority_there = ctx.now < environment.majority_at + RECENT_HEARTBEATS * settings.heartbeat_us
    return is_majority_there or ctx.role_change.demoting


def track_quorum(ctx: StepContext, *, lost: bool) -> None:
    """Update `Environment.quorum_since`. A daemon's first quorum counts as a return: its node may just have booted.

    No rule of the lease uses that time; fencing does (vms/master/dead_nodes.py).
    """
    environment = ctx.environment
    lost_at = environment.quorum_lost_at
    since = environment.quorum_since
    if lost and not lost_at:
        ctx.environment = environment._replace(quorum_lost_at=ctx.now)
    elif not lost and (lost_at or not since):
        returned = not since or ctx.now - lost_at >= OUTAGE_US
        ctx.environment = environment._replace(quorum_lost_at=0, quorum_since=ctx.now if returned else since)
