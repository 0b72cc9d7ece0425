"""Run promotions and planned demotions as sequences: each step is an action, and each end of a step an event.

The tables have the order. Every promotion step carries the end of the lease, after which it must not be begun; a
demotion step carries none. A lost lease does not come through here: holder.lose_lease drops everything at once.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import last_resort
from coroctl.decision.actions import Alarm, LogEvent, Step
from coroctl.decision.lease import cleanup, former_holders, peers
from coroctl.decision.lease.holder import holds, stop_counting, unguard
from coroctl.decision.lease_types import LeaseState, Reason
from coroctl.decision.log import alarm, alarm_each_time, log, over
from coroctl.decision.replicas import lag, marks
from coroctl.decision.settings import SECOND
from coroctl.decision.state import DeadMan, RoleChange

if TYPE_CHECKING:
    from coroctl.decision.state import StepContext

PROMOTION = (
    Step.ADD_ADDRESS,
    Step.LOCK,
    Step.BRING_INVENTORY,
    Step.START_SERVICE,
    Step.CHECK_PORTS,
    Step.QUEUE_RECOVERY,
)
ABOUT_ADDRESS = frozenset({Step.ADD_ADDRESS, Step.REMOVE_ADDRESS})
ABOUT_SERVICE = frozenset({Step.START_SERVICE, Step.CHECK_PORTS, Step.STOP_SERVICE, Step.KILL_SERVICE})
DEMOTION = (Step.STOP_SERVICE, Step.SILENCE_ADDRESS)
"""The service stops while the address is still held and the lease renewed; then the kernel silences the address. What
remains (address, lock files) is removed by a clean-up that no other node waits for."""

SERVICE_AGAIN = (Step.KILL_SERVICE, Step.START_SERVICE, Step.CHECK_PORTS)
SERVICE_STARTS = 3
RESTARTS_US = 300 * SECOND


def needed(ctx: StepContext, sequence: tuple[Step, ...]) -> tuple[Step, ...]:
    """Return the steps of a sequence that the file, or the service of an earlier file, asks for, in its order."""
    settings = ctx.files.settings
    if settings.service_first and Step.ADD_ADDRESS in sequence and Step.START_SERVICE in sequence:
        rest: list[Step] = [step for step in sequence if step is not Step.ADD_ADDRESS]
        rest.insert(rest.index(Step.START_SERVICE) + 1, Step.ADD_ADDRESS)
        sequence = tuple(rest)
    return tuple(
        step
        for step in sequence
        if (step not in ABOUT_ADDRESS or settings.address)
        and (step not in ABOUT_SERVICE or settings.service or ctx.role_change.had_service)
        and (step is not Step.CHECK_PORTS or settings.ports)
    )


def promote(ctx: StepContext) -> None:
    """Begin the promotion, once nothing of a former one is left."""
    role_change = ctx.role_change
    if not role_change.cleaning:
        ctx.role_change = RoleChange(
            steps=needed(ctx, PROMOTION),
            started=ctx.now,
            has_resources=True,
            failures=role_change.failures,
            starts=1,
            single_start=role_change.failures > 0 or ctx.probes.ready is False,
        )


def promote_again(ctx: StepContext) -> None:
    """Replace the demotion by a promotion. What an earlier file has left on this node must still be removed later."""
    former = ctx.role_change
    promote(ctx)
    ctx.role_change = ctx.role_change._replace(had_service=former.had_service, had_address=former.had_address)
    over(ctx, Alarm.NOT_ENDED)


def demote(ctx: StepContext, *, release: bool) -> None:
    """Begin the planned demotion. At its end the lease is given up if `release`, else kept as coordinator."""
    role_change = ctx.role_change
    if role_change.demoting:
        ctx.role_change = role_change._replace(release=role_change.release or release)
        return
    sequence = needed(ctx, DEMOTION) if role_change.has_resources else ()
    ctx.role_change = role_change._replace(
        steps=sequence, number=0, demoting=True, release=release, started=ctx.now, owes_mark=lag.leaves_all_behind(ctx)
    )


def go_on(ctx: StepContext) -> None:
    """Begin the next step if it may be begun now; end the sequence when none is left."""
    role_change, refused_since = ctx.role_change, ctx.dead_man.refused_since
    if refused_since and not role_change.demoting and ctx.now >= refused_since + ctx.claim.lease_us:
        # The address was silent for a whole lease.
        step_down(ctx, "the kernel refuses to renew the dead-man switch")
    elif not role_change.steps:
        if not marks.holds_up_demotion(ctx):
            finish(ctx)
    elif role_change.number:
        stopping = role_change.steps[0] is Step.STOP_SERVICE
        if stopping and ctx.is_due(role_change.begun + ctx.files.settings.service_stop_us):
            kill_instead(ctx)
    elif role_change.demoting or may_begin(ctx, role_change.steps[0]):
        before = 0 if role_change.demoting else ctx.claim.lease_until()
        ctx.role_change = role_change._replace(number=cleanup.begin(ctx, role_change.steps[0], before), begun=ctx.now)


def may_begin(ctx: StepContext, step: Step) -> bool:
    """Allow the virtual IP only if the dead-man switch does, the service only if the former one is dead (P1b)."""
    if not holds(ctx) or former_holders.awaited(ctx):
        return False
    if step is Step.ADD_ADDRESS:
        return ctx.dead_man.until > ctx.now
    return step is not Step.START_SERVICE or ctx.is_due(ctx.claim.service_from)


def kill_instead(ctx: StepContext) -> None:
    """Replace the step that stops the service, because it failed or takes too long, by one that kills it."""
    ctx.role_change = ctx.role_change._replace(steps=(Step.KILL_SERVICE, *ctx.role_change.steps[1:]), number=0)


def finish(ctx: StepContext) -> None:
    """End the sequence, all of whose steps have succeeded."""
    role_change = ctx.role_change
    if not role_change.demoting:
        if role_change.has_resources and not role_change.serving:
            ctx.role_change = role_change._replace(serving=True, failures=0)
            over(ctx, Alarm.PROMOTION)
            log(ctx, LogEvent.LEASE, "serving", ctx.now - role_change.started)
        if ctx.role_change.serving and Alarm.SERVICE in ctx.alarms:
            over(ctx, Alarm.SERVICE)
            log(ctx, LogEvent.SERVICE_BACK)
        return
    # A slow stop must not use up the wait after a failure, or this holder would be promoted again at once.
    failed_at = ctx.now if role_change.failed_at and role_change.has_resources else role_change.failed_at
    # A restarted holder may still be cleaning up after its former run. The release must wait for that unmount (L12).
    ctx.role_change = RoleChange(
        failures=role_change.failures,
        failed_at=failed_at,
        cleaning=role_change.cleaning,
        killed=role_change.killed,
        guard_until=0 if role_change.has_resources else role_change.guard_until,
    )
    ctx.dead_man = DeadMan()
    over(ctx, Alarm.NOT_ENDED)
    if role_change.has_resources:
        has_address = ctx.files.settings.address or role_change.had_address
        cleanup.clean(ctx, (Step.REMOVE_ADDRESS, Step.UNLOCK) if has_address else (Step.UNLOCK,))
    if role_change.release:
        stop_counting(ctx)


def done(ctx: StepContext, number: int, step: Step) -> None:
    """Handle a step that has succeeded: log how long it took, and go on at once."""
    cleanup.cleaned(ctx, step, number)
    unguard(ctx)
    if step is Step.RESTORE_DEAD_MAN:
        over(ctx, Alarm.GATE_GONE)
        log(ctx, LogEvent.GATE_RESTORED)
    role_change = ctx.role_change
    if not number or number != role_change.number:
        return
    log(ctx, LogEvent.STEP, step, ctx.now - role_change.begun)
    ctx.role_change = role_change._replace(steps=role_change.steps[1:], number=0)


def late(ctx: StepContext, number: int) -> None:
    """Repeat a step that was not begun in time: if the lease was renewed meanwhile, there is time now."""
    if number and number == ctx.role_change.number:
        ctx.role_change = ctx.role_change._replace(number=0)


def failed(ctx: StepContext, number: int, step: Step, why: str) -> None:
    """Handle a step that has failed: what follows depends on the step."""
    if step is Step.RESTORE_DEAD_MAN and (step, number) in ctx.role_change.cleaning:
        alarm(ctx, Alarm.GATE_GONE, why)
    cleanup.clean_failed(ctx, step, number)
    role_change = ctx.role_change
    if not number or number != role_change.number:
        return
    log(ctx, LogEvent.STEP_FAILED, step)
    if step is Step.STOP_SERVICE:
        kill_instead(ctx)
    elif role_change.demoting:
        ctx.role_change = role_change._replace(number=0)  # It is repeated: only U2 turns a demotion back.
    elif step in (Step.START_SERVICE, Step.CHECK_PORTS, Step.KILL_SERVICE):
        restart_service(ctx, why)
    elif step is Step.ADD_ADDRESS:
        step_down(ctx, f"{step.value}: {why}")
    else:
        # A lock file or an inventory that cannot be set up must not block a failover.
        alarm(ctx, Alarm.PROMOTION, f"{step.value}: {why}")
        ctx.role_change = role_change._replace(steps=role_change.steps[1:], number=0)
    if step is Step.KILL_SERVICE and ctx.role_change.demoting:
        ctx.role_change = ctx.role_change._replace(serving=False)
        alarm(ctx, Alarm.NOT_ENDED, why)


def restart_service(ctx: StepContext, why: str) -> None:
    """Start the service again, or step down: after the last start, and at once if systemd is not responding.

    A start that has used up its time limit is repeated only if no other node can serve. It is killed, not stopped.
    """
    role_change = ctx.role_change
    is_overdue = ctx.now >= role_change.begun + ctx.files.settings.service_start_us
    was_last = role_change.single_start or role_change.starts >= SERVICE_STARTS
    if was_last or (is_overdue and peers.another_may_serve(ctx)) or not ctx.environment.systemd_answers:
        step_down(ctx, why, Alarm.SERVICE if role_change.serving else Alarm.PROMOTION)
        if is_overdue:
            kill_instead(ctx)
        return
    rest = tuple(step for step in role_change.steps if step not in ABOUT_SERVICE)
    ctx.role_change = role_change._replace(
        steps=needed(ctx, (*SERVICE_AGAIN, *rest)), number=0, starts=role_change.starts + 1
    )


def service_lost(ctx: StepContext, why: str, *, shutdown: bool, hung: bool) -> None:
    """Restart a master's service. If it was lost too often lately, step down: another node may do better.

    In a shutdown nothing has failed, so there is no alarm. The node steps down at once, since its VMs may take minutes.
    A `hung` service is killed: the failover would otherwise wait for a stop that may never come.
    """
    role_change = ctx.role_change
    if (
        ctx.claim.lease_state is not LeaseState.HOLDER
        or not role_change.serving
        or role_change.demoting
        or role_change.steps
    ):
        return
    recent = tuple(at for at in role_change.restarts if at > ctx.now - RESTARTS_US)
    allowed = ctx.files.settings.service_restarts
    # A start can seem to succeed, for example while a stray server answers on the port.
    is_early = ctx.now < role_change.started + ctx.files.settings.service_start_us
    has_had_its_start = role_change.single_start and is_early and peers.another_may_serve(ctx)
    if shutdown:
        give_up(ctx)
    elif has_had_its_start or len(recent) >= allowed:
        step_down(ctx, f"{why}; no restart is left, so the node has stepped down", Alarm.SERVICE)
        if hung and ctx.role_change.steps[:1] == (Step.STOP_SERVICE,):
            kill_instead(ctx)
    else:
        alarm(ctx, Alarm.SERVICE, f"{why}; restart {len(recent) + 1} of {allowed}")
        ctx.role_change = role_change._replace(
            steps=needed(ctx, SERVICE_AGAIN), restarts=(*recent, ctx.now), starts=1, single_start=False
        )


def step_down(ctx: StepContext, why: str, what: Alarm = Alarm.PROMOTION) -> None:
    alarm(ctx, what, why)
    last_resort.begin(ctx, Reason.HAS_FAILED)
    give_up(ctx)


def give_up(ctx: StepContext) -> None:
    """Step down, and do not claim the address for a while (S6). A better node gets the lease (L13)."""
    ctx.role_change = ctx.role_change._replace(failures=ctx.role_change.failures + 1, failed_at=ctx.now)
    demote(ctx, release=False)


def gave_service_up(ctx: StepContext) -> bool:
    """Return True if this node has stepped down after its service failed, and another one can serve (L13)."""
    has_failed = ctx.environment.unfit is Reason.PROMOTION_FAILED and Alarm.SERVICE in ctx.alarms
    return has_failed and peers.another_may_serve(ctx)


def address_gone(ctx: StepContext, which: str) -> None:
    """Raise an alarm if another program removed the master's address, and add it again as soon as the lease allows."""
    role_change = ctx.role_change
    if ctx.claim.lease_state is LeaseState.HOLDER and role_change.has_resources and not role_change.demoting:
        alarm_each_time(ctx, Alarm.ADDRESS_GONE, which)
        if Step.ADD_ADDRESS not in role_change.steps:
            under_way = 1 if role_change.number else 0
            sequence = (*role_change.steps[:under_way], Step.ADD_ADDRESS, *role_change.steps[under_way:])
            ctx.role_change = role_change._replace(steps=sequence)


def dead_man_gone(ctx: StepContext) -> None:
    """Put the vanished table back: without it nothing blocks the virtual IP. The next renewal allows its traffic."""
    ctx.dead_man = ctx.dead_man._replace(until=0, asked_at=0)
    cleanup.clean(ctx, (Step.RESTORE_DEAD_MAN,))
