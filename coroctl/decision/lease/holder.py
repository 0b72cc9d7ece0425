"""Decide as a holder: how long the lease counts (L5), the dead-man (L6), and what ends a lease or a claim.

Why the address is silent in time even if this process is frozen at the worst moment: the timeout of the kernel's
element is set to s + L - now, by a commit that fails unless a ticket of 100 ms still lives, and the ticket was added
*before* `now` was read. So however long the process was stopped between reading the clock and committing, the element
ends before s + L + 100 ms, and slack is larger than that and the drift of two clocks.

Why the daemon need not ask the core again between the ticket and the commit. s + L was fixed when the renewal was
requested, and s only grows: a commit that comes late gives less time, never more. If the lease ends meanwhile, its end
begins with SILENCE_ADDRESS, which deletes element and tickets: it undoes a commit that came before, and a commit that
comes after has no ticket. And the lease is not released before the kernel has confirmed that step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import Alarm, LogEvent, RenewDeadMan, Step, WriteRun
from coroctl.decision.lease import cleanup, former_holders
from coroctl.decision.lease_types import NOBODY, LeaseLoss, LeaseState, Reason, RuntimeState
from coroctl.decision.log import log, over
from coroctl.decision.state import DeadMan, RoleChange

if TYPE_CHECKING:
    from coroctl.decision.state import StepContext

RENEWAL_LOST_US = 300_000
"""A renewal without an answer is requested again after this time."""
REFUSED_US = 20_000
"""A refused renewal is repeated after this time: at once, a broken dead-man would keep the daemon busy for ever."""
RENEWALS_A_LEASE = 4


def is_settled(ctx: StepContext) -> bool:
    """Return True if this node holds the lease and has no step to take: then only the lease depends on s (`renew`)."""
    claim = ctx.claim
    return claim.lease_state is LeaseState.HOLDER and claim.sent_at > 0 and not ctx.role_change.steps


def renew(ctx: StepContext) -> None:
    """Prolong a settled holder's lease as far as the newest echoes allow, in /run and in the dead-man."""
    if is_settled(ctx):
        until = ctx.claim.lease_until()
        advance(ctx)
        if ctx.claim.lease_until() > until:
            write_run(ctx)
        renew_dead_man(ctx)


def advance(ctx: StepContext) -> None:
    """Raise s to the newest send time that a majority has echoed."""
    sent_at = echoed_by_majority(ctx)
    if sent_at > ctx.claim.sent_at:
        ctx.claim = ctx.claim._replace(sent_at=sent_at)
        if ctx.role_change.guard_until and not ctx.role_change.cleaning:
            ctx.role_change = ctx.role_change._replace(guard_until=0)


def echoed_by_majority(ctx: StepContext) -> int:
    """Return the newest send time that voters of majority weight have echoed with a vote for this node's lease."""
    times = [(peer.echoed_with_vote, node) for node, peer in ctx.peers.items() if peer.echoed_with_vote]
    if ctx.disk.durable.vote == ctx.disk.wanted.vote == ctx.claim.lease_id:
        times.append((ctx.heartbeat.sequence, ctx.instance.node))
    return ctx.files.voters.reached(times)


def holds(ctx: StepContext) -> bool:
    """Return True if this node's lease is valid now."""
    return ctx.claim.lease_state is LeaseState.HOLDER and ctx.now < ctx.claim.lease_until()


def renew_dead_man(ctx: StepContext) -> None:
    """Request a renewal when the confirmed element ends a quarter of a lease before s + L, or earlier (L6)."""
    dead_man, until = ctx.dead_man, ctx.claim.lease_until()
    if until - dead_man.until < ctx.claim.lease_us // RENEWALS_A_LEASE or not dead_man_wanted(ctx):
        return
    if dead_man.asked_at and not ctx.is_due(dead_man.asked_at + RENEWAL_LOST_US):
        return
    ticket = ctx.number()
    ctx.dead_man = dead_man._replace(ticket=ticket, asked_at=ctx.now, asked_until=until)
    ctx.do(RenewDeadMan(ticket, until))
    ctx.wake_at(ctx.now + RENEWAL_LOST_US)


def committed(ctx: StepContext, ticket: int) -> None:
    """Note that the kernel's element lives until the s + L that was requested."""
    dead_man = ctx.dead_man
    if ticket != dead_man.ticket or not dead_man_wanted(ctx):
        return
    ctx.dead_man = DeadMan(ticket, 0, 0, dead_man.asked_until)


def refused(ctx: StepContext, ticket: int) -> None:
    """Note that the kernel refused the renewal, so nothing has changed there; request it again after REFUSED_US."""
    if ticket == ctx.dead_man.ticket:
        since = ctx.dead_man.refused_since or ctx.now
        asked_at = ctx.now + REFUSED_US - RENEWAL_LOST_US
        ctx.dead_man = ctx.dead_man._replace(ticket=0, asked_at=asked_at, asked_until=0, refused_since=since)


def dead_man_wanted(ctx: StepContext) -> bool:
    """Return True if the dead-man may be renewed: from before the address is added until the demotion silences it."""
    role_change = ctx.role_change
    if not holds(ctx) or not ctx.files.settings.address or cleanup.may_still_speak(ctx) or former_holders.awaited(ctx):
        return False
    silenced = role_change.demoting and Step.SILENCE_ADDRESS not in role_change.steps[1:]
    return role_change.has_resources and not silenced


def write_run(ctx: StepContext) -> None:
    """Write the state in /run, which happens at each renewal (L15)."""
    claim, instance, disk = ctx.claim, ctx.instance, ctx.disk
    lease_until = claim.lease_until() if claim.lease_state is LeaseState.HOLDER else 0
    vote = disk.durable.vote if disk.durable.vote == disk.wanted.vote else None
    guard_until = lease_until or ctx.role_change.guard_until
    times = claim.lease_us, lease_until, guard_until, ctx.last_resort.since
    has_failed = ctx.last_resort.reason is Reason.HAS_FAILED
    ctx.do(WriteRun(RuntimeState(instance.boot, disk.durable.counter, vote, *times, has_failed)))


def check_clock(ctx: StepContext) -> None:
    """End an expired lease before the event is taken in, so that no datagram that waited in the socket revives it (L5).

    After a freeze the first datagram read may echo something sent later than s; but the kernel has silenced the
    address, and the guard has killed the service, by the lease that was known.
    """
    if ctx.claim.lease_state is LeaseState.HOLDER and ctx.claim.sent_at and ctx.now >= ctx.claim.lease_until():
        lose_lease(ctx, LeaseLoss.NOT_RENEWED)


def lose_lease(ctx: StepContext, why: LeaseLoss) -> None:
    """End a lost lease: silence the address first, at once. The lease can never be renewed again (L5, L12)."""
    log(ctx, LogEvent.LEASE_LOST, why)
    role_change = ctx.role_change
    ctx.role_change = RoleChange(
        failures=role_change.failures,
        failed_at=role_change.failed_at,
        cleaning=role_change.cleaning,
        guard_until=ctx.claim.lease_until() or role_change.guard_until or ctx.claim.until,
    )
    cleanup.clean(ctx, cleanup.CLEAN_UP)
    ctx.claim = ctx.claim._replace(handed_to=NOBODY, clean=False)
    stop_counting(ctx)


def fail_claim(ctx: StepContext) -> None:
    """Give up a claim that has failed, and be ineligible for a random time (L11)."""
    claim = ctx.claim
    failures = claim.failures + 1
    lease = ctx.files.settings.lease_us
    wait = ctx.files.settings.heartbeat_us + ctx.draw % lease * min(4, failures)
    log(ctx, LogEvent.CLAIM_FAILED, claim.lease_id)
    stop_counting(ctx)
    ctx.claim = ctx.claim._replace(failures=failures, backoff_until=ctx.now + wait)
    cleanup.clean(ctx, (Step.SILENCE_ADDRESS,))


def stop_counting(ctx: StepContext) -> None:
    """Stop renewing this lease for good, whatever still arrives."""
    ctx.claim = ctx.claim._replace(lease_state=LeaseState.RELEASING, sent_at=0)
    ctx.dead_man = DeadMan()
    ctx.operations = ctx.operations._replace(change=None)
    over(ctx, Alarm.TAKEOVER, Alarm.NOT_ENDED, Alarm.NOT_ACCEPTED)
    if ctx.instance.mutation_flags.release_after_storing:
        write_run(ctx)


def unguard(ctx: StepContext) -> None:
    """Disarm the guard once the clean-up after a lost lease is confirmed: nothing is left for the guard to kill.

    Before a resumed lease has its first echo (L15), the guard stays armed for what the former run has left on purpose.
    """
    renewing = ctx.claim.lease_state is LeaseState.HOLDER and ctx.role_change.has_resources
    if ctx.role_change.guard_until and not cleanup.needs_guard(ctx) and not renewing:
        ctx.role_change = ctx.role_change._replace(guard_until=0)
        write_run(ctx)
