"""Find out why this node is not eligible (L10): the first of the reasons below that applies, or none.

The module also decides when the node counts as suspended. It judges only this node; survey.py compares nodes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import last_resort, probes
from coroctl.decision.actions import LogEvent, Step
from coroctl.decision.lease import peers, quorum
from coroctl.decision.lease.cleanup import begin
from coroctl.decision.lease_types import CLAIMS, Eligibility, LeaseState, Reason, eligibility_of
from coroctl.decision.log import log
from coroctl.decision.replicas import own_copy
from coroctl.model import Role

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.decision.lease.survey import Survey
    from coroctl.decision.state import StepContext


def is_out_of_service(ctx: StepContext) -> bool:
    """Return True if this node is out of service until an operator resumes it. The entry says so before its file."""
    files, decided = ctx.files, ctx.decided
    known = decided if files.loaded.identity.version < decided.identity.version else files.loaded
    return ctx.instance.node in known.suspended or ctx.instance.node in decided.fenced


def without_priority(ctx: StepContext) -> bool:
    """Return True if this node has priority 0, is a witness, or is not one of the cluster's nodes."""
    member = ctx.files.settings.member(ctx.instance.node)
    return member is None or member.prio == 0 or member.witness or removed(ctx)


def removed(ctx: StepContext) -> bool:
    """Return True if this node has votes by its own file, and none by the newer decided entry (C9)."""
    files = ctx.files
    behind = files.loaded.identity.version < ctx.decided.identity.version
    member = files.settings.member(ctx.instance.node)
    return behind and member is not None and member.votes > 0 and ctx.instance.node not in files.voters.weights


def lacks_guard(ctx: StepContext) -> bool:
    """Return True if this node needs a guard to become master, and has none. A master keeps its role."""
    return not ctx.environment.guard_runs and bool(ctx.files.settings.service) and not ctx.role_change.has_resources


def lacks_systemd(ctx: StepContext) -> bool:
    """Return True if systemd is not responding. A node that claims or holds the lease is exempt: it was the best."""
    return not ctx.environment.systemd_answers and ctx.claim.lease_state not in CLAIMS


def awaits_corosync(ctx: StepContext) -> bool:
    """Return True if the grace of L18 runs, which keeps a claim or a lease, but begins none: quorum may be gone."""
    return quorum.is_in_grace(ctx.environment) and ctx.claim.lease_state not in CLAIMS


def is_cut_off(ctx: StepContext) -> bool:
    """Return True if clients cannot reach this node (S2). That does not keep an elected node from its promotion."""
    is_lost = ctx.environment.cut_off and not ctx.reach.drops_pings
    return is_lost and (ctx.role_change.has_resources or ctx.claim.lease_state not in CLAIMS)


def awaits_check(ctx: StepContext) -> bool:
    """Return True if node_check has no result yet. A master keeps its role: its daemon was restarted (L15)."""
    return ctx.environment.check is Reason.CHECK_PENDING and not ctx.role_change.has_resources


Checks = tuple[tuple[Reason, "Callable[[StepContext], bool]"], ...]

LEASE_CHECKS: Checks = (
    (Reason.STARTING, lambda ctx: not ctx.instance.counter_stored),
    (Reason.LEFTOVERS, lambda ctx: bool(ctx.role_change.cleaning)),
    (Reason.DISK, lambda ctx: ctx.disk.retry_at > 0),
    (Reason.UNTRUSTED, lambda ctx: not ctx.disk.wanted.trusted),
    (Reason.HOLDOFF, lambda ctx: not ctx.is_due(ctx.instance.holdoff_until)),
    (Reason.STOPPING, lambda ctx: ctx.instance.stopping),
    (Reason.NOT_QUORATE, lambda ctx: not ctx.environment.quorate),
    (Reason.HOLDOFF, awaits_corosync),
    (Reason.HEARS_TOO_FEW, lambda ctx: not peers.hears_majority(ctx)),
    (Reason.BACKOFF, lambda ctx: not ctx.is_due(ctx.claim.backoff_until)),
    (Reason.HANDED_OVER, lambda ctx: not ctx.is_due(ctx.claim.handed_until)),
)
"""What bars this node from the lease, and with it from the address."""

ADDRESS_CHECKS: Checks = (
    (Reason.SUSPENDED, is_out_of_service),
    (Reason.PRIO_ZERO, without_priority),
    (Reason.NO_REPLICATION, own_copy.is_missing),
    (Reason.UPLINK, lambda ctx: not ctx.environment.carrier),
    (Reason.NO_GUARD, lacks_guard),
    (Reason.PROMOTION_FAILED, last_resort.waits_after_failure),
    (Reason.CHECK_PENDING, awaits_check),
    # A master may stay in spite of these three, so they must not hide a reason that demotes it.
    (Reason.PING, probes.lacks_ping_target),
    (Reason.CHECK_FAILED, lambda ctx: ctx.environment.check is Reason.CHECK_FAILED),
    (Reason.NOT_SELECTED, lambda ctx: ctx.environment.check is Reason.NOT_SELECTED),
    (Reason.NO_POSITION, lambda ctx: ctx.replica.failed_at > 0),
    (Reason.BEHIND, own_copy.is_behind),  # It must not hide a reason that newer data would not end.
    # The last resorts must not hide a reason that allows less.
    (Reason.CUT_OFF, is_cut_off),
    (Reason.NO_SYSTEMD, lacks_systemd),
    (Reason.UNREACHABLE, lambda ctx: ctx.reach.unreachable),
    (Reason.WAS_UNREACHABLE, lambda ctx: last_resort.applies(ctx, Reason.WAS_UNREACHABLE)),
    (Reason.HAS_FAILED, lambda ctx: last_resort.applies(ctx, Reason.HAS_FAILED)),
)
"""What bars only the address (lease_types.ONLY_COORDINATOR). Judged separately, since it binds a holder in any case."""


def first(ctx: StepContext, checks: Checks) -> Reason | None:
    """Return the first reason that applies."""
    return next((reason for reason, applies in checks if applies(ctx)), None)


def judge(ctx: StepContext) -> None:
    """Update why this node is not eligible, and when it last heard a majority."""
    environment = ctx.environment
    # A node that has announced its stop counts as heard.
    times = [
        (ctx.now if peer.advertised.stopping else peer.heard_at, node)
        for node, peer in ctx.peers.items()
        if peer.advertised is not None
    ]
    majority_at = max(environment.majority_at, ctx.files.voters.reached([*times, (ctx.now, ctx.instance.node)]))
    ctx.environment = environment._replace(majority_at=majority_at)
    quorum.review_grace(ctx)
    unfit = first(ctx, ADDRESS_CHECKS)
    reason = first(ctx, LEASE_CHECKS) or unfit
    able_since = 0 if eligibility_of(reason) is Eligibility.NONE else environment.able_since or ctx.now
    ctx.environment = ctx.environment._replace(reason=reason, unfit=unfit, able_since=able_since)


ROLE_EVENTS = {Role.MASTER: LogEvent.MASTER, Role.SLAVE: LogEvent.SLAVE, Role.SUSPENDED: LogEvent.SUSPENDED}


def find_role(ctx: StepContext, survey: Survey) -> tuple[Role, Reason | None]:
    """Return this node's role, and the reason that the log gives for it."""
    environment = ctx.environment
    if ctx.claim.lease_state is LeaseState.HOLDER and ctx.role_change.has_resources:
        # During a promotion or demotion this node may still have the address: it is not suspended before that is over.
        return (Role.MASTER, None) if ctx.role_change.serving else (Role.SLAVE, environment.reason)
    if is_out_of_service(ctx):
        return Role.SUSPENDED, Reason.SUSPENDED
    if survey.quorum_lost:
        why = Reason.HEARS_TOO_FEW if environment.quorate else Reason.NOT_QUORATE
        return Role.SUSPENDED, why
    return Role.SLAVE, environment.reason


def update_role(ctx: StepContext, survey: Survey) -> None:
    """Update and log this node's role, as people read it, after the node has acted.

    Pause the managed VMs of a suspended node. Later, resume only VMs that this daemon has paused.
    """
    quorum.track_quorum(ctx, lost=survey.quorum_lost)
    environment = ctx.environment
    role_change = ctx.role_change
    role, why = find_role(ctx, survey)
    # A coordinator holds the lease, and neither has the address nor may have it.
    coordinates = ctx.claim.lease_until() > ctx.now and not role_change.has_resources and environment.unfit is not None
    paused = role is Role.SUSPENDED if ctx.instance.counter_stored else environment.paused
    if (role, coordinates, paused) == (environment.role, environment.coordinates, environment.paused):
        return
    ctx.environment = environment._replace(role=role, coordinates=coordinates, paused=paused)
    if coordinates and not environment.coordinates:
        log(ctx, LogEvent.COORDINATOR, environment.unfit)
    if role is not environment.role:
        log(ctx, ROLE_EVENTS[role], why)
    if paused is not environment.paused:
        begin(ctx, Step.PAUSE_VMS if paused else Step.RESUME_VMS)
