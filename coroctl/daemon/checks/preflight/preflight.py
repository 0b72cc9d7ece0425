"""What an operator should know before a change: each check with its reason, and the effects of the change.

Pure: uses the core's state, the daemon's facts and what was looked up before (`LookedUp`). It only judges: `refusal`
says whether the change may still be requested, and the lease holder has the last word.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from coroctl.analysis.takeover import MAY_NOT_SERVE
from coroctl.catalogue import reasons
from coroctl.changes import OF_SETTINGS, ChangeKind, Effect, Seen
from coroctl.control.costs import ASSUMED_SWITCHOVER
from coroctl.control.preflight import PreflightResult
from coroctl.daemon.checks.preflight import (
    checks,
    downtime,
    file_checks,
    pause_checks,
    proxmox_check,
    replica_checks,
    setting_checks,
    vm_adoption_checks,
    vm_checks,
    vm_power_checks,
    votes,
)
from coroctl.daemon.checks.preflight.role_move import STAYS, is_predicted, may_move_role, role_move
from coroctl.daemon.reports.status.observed import master_of, surveyed, surveyed_holder
from coroctl.daemon.reports.status.preflight_inputs import Known, LookedUp, Plan, RoleMove, Subject
from coroctl.decision.config.closed_ports import is_readmission
from coroctl.words import listed, roughly

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from coroctl.daemon.reports.status.facts import DaemonFacts
    from coroctl.decision.state import State, StepContext
    from coroctl.model import NodeId

WHOLE = frozenset({ChangeKind.RESTORE, ChangeKind.ADOPT, ChangeKind.APPLY})
"""Changes that replace the file as a whole."""
SHOWN = 5
VERBS = {
    **vm_adoption_checks.VERBS,
    **vm_checks.VERBS,
    **vm_power_checks.VERBS,
    **pause_checks.VERBS,
    ChangeKind.ACCEPT_DATA_LOSS: ((*checks.HOLDER, replica_checks.awaited), replica_checks.loss_effects),
    ChangeKind.SINGLE_COPY: ((*checks.SAFETY, replica_checks.single_copy), replica_checks.single_copy_effects),
}
"""The changes that have checks and effects of their own."""


def run_checks(
    state: State, now: int, facts: DaemonFacts, plan: Plan, seen: Seen | None, looked_up: LookedUp, known: Known | None
) -> PreflightResult:
    """Run all checks, and describe the effects. `now` is the daemon's clock, in microseconds.

    The node must be in the loaded node list, unless it is added or waited for.
    """
    ctx = surveyed(state, now)
    forecast = _role_move(ctx, plan, looked_up)
    subject = Subject(ctx, facts, plan, seen, looked_up, known, forecast)
    holder = surveyed_holder(ctx)
    usual = (vm_checks.paused, checks.maintenance_goes_on, *checks.CHECKS.get(plan.verb, checks.SAFETY + checks.ROLE))
    finders, tell = VERBS.get(plan.verb, (usual, _effects))
    if plan.verb is ChangeKind.SET:
        finders, tell = setting_checks.CHECKS, _setting_effects
    nothing = _nothing(subject)
    if plan.verb is ChangeKind.APPLY:
        finders, tell = file_checks.UNCHANGED if nothing else file_checks.CHECKS, _file_effects
    if is_readmission(ctx, plan.edit):
        finders = (checks.port_is_open, *finders)
    elif not nothing:
        finders = (proxmox_check.file_is_writable, *finders)
    finders = (*finders, pause_checks.respected)
    # `conf adopt` repairs a node, and must work whatever else does not.
    finders = (*finders, partial(is_predicted, required=not nothing and plan.verb is not ChangeKind.ADOPT))
    return PreflightResult(
        name=subject.name,
        seen=Seen(holder.lease_id.term if holder else 0, *plan.wanted),
        checks=tuple(check for find in finders for check in find(subject)),
        effects=tuple(effect for effect in tell(subject) if effect.text),
        nothing=nothing,
        loses=forecast.loses,
        gains=forecast.gains,
        delay_s=forecast.delay_s,
        interrupts=forecast.loses is not None or downtime.is_role_open(subject) or _stops_vm(subject),
        risks_quorum=votes.quorum_at_risk(subject),
        difference=looked_up.draft.lines if plan.verb in WHOLE and not setting_checks.is_same_file(subject) else (),
        removes_this_node=plan.after.member(ctx.instance.node) is None,
        downtime_s=downtime.estimate_downtime_s(subject),
        vm_stop_s=subject.facts.vm_stop_s,
        holdups=vm_power_checks.holdups(subject),
        costs=() if nothing else downtime.find_costs(subject),
        priorities=_find_priorities(subject) if plan.verb is ChangeKind.PROMOTE else None,
    )


def _find_priorities(subject: Subject) -> tuple[int, int]:
    """Return the node's priority before and after the change."""
    member = subject.ctx.files.settings.member(subject.node)
    return member.prio if member is not None else 0, _prio_after(subject.plan, subject.node)


def _stops_vm(subject: Subject) -> bool:
    return vm_checks.stops_vm(subject) or vm_power_checks.interrupts(subject)


def _role_move(ctx: StepContext, plan: Plan, looked_up: LookedUp) -> RoleMove:
    if plan.verb is ChangeKind.ACCEPT_DATA_LOSS:
        return replica_checks.forecast_loss(ctx, plan.node)
    return role_move(ctx, plan, looked_up.prediction) if may_move_role(plan.edit) else STAYS


def refusal(found: PreflightResult, forced: Collection[str]) -> str:
    """Return why the change must not be made: failed checks that cannot be, or were not, forced. Empty: it may."""
    wrong = found.failing(forced)
    if moved := [check.reason for check in wrong if check.name in (checks.VIEW, checks.IDLE)]:
        return f"changed since you looked: {'; '.join(moved)}"
    return "; ".join(f"{one.name}: {one.reason}" for one in wrong)


def _nothing(subject: Subject) -> str:
    ctx, plan = subject.ctx, subject.plan
    member = ctx.files.settings.member(plan.node)
    name = subject.name
    match plan.verb:
        case ChangeKind.PRIORITY if member is not None and member.prio == plan.edit.value:
            return f"{name} already has priority {plan.edit.value}"
        case ChangeKind.SUSPEND if member and member.suspended and plan.edit.text in ("", member.suspended_reason):
            return f"{name} is already suspended"
        case ChangeKind.RESUME if member is not None and not member.suspended and plan.node not in ctx.decided.fenced:
            return f"{name} is not suspended"
        case ChangeKind.MARK if plan.after.members == ctx.files.settings.members and subject.looked_up.draft.settings:
            return f"{name} already has that record"
        case ChangeKind.SINGLE_COPY if replica_checks.commits_alone(subject):
            return f"{name} already commits without its standby"
        case ChangeKind.PAUSE_END:
            return pause_checks.nothing(subject)
        case ChangeKind.VM_STOP | ChangeKind.VM_START:
            return vm_power_checks.nothing(subject)
        case ChangeKind.ADOPT if checks.adopted(subject):
            return f"{name} has that file already"
        case ChangeKind.PROMOTE if master_of(ctx) == plan.node == ctx.files.settings.preferred():
            return f"{name} is already master, and has the highest priority"
    return setting_checks.nothing(subject) if plan.verb in OF_SETTINGS else vm_checks.nothing(subject)


def _effects(subject: Subject) -> Iterator[Effect]:
    yield Effect("configuration", _in_the_file(subject))
    yield Effect("configuration", subject.looked_up.draft.pause)
    yield Effect("address", _address(subject))
    yield Effect("manager", _service(subject))
    yield Effect("machines", vm_checks.beside(subject))
    yield Effect("quorum", votes.margin(subject))


def _setting_effects(subject: Subject) -> Iterator[Effect]:
    yield from setting_checks.effects(subject)
    yield Effect("configuration", subject.looked_up.draft.pause)
    if may_move_role(subject.plan.edit):
        yield Effect("address", _address(subject))
        yield Effect("manager", _service(subject))


def _file_effects(subject: Subject) -> Iterator[Effect]:
    if subject.looked_up.draft.changes and not subject.looked_up.draft.problem:
        yield from (*_effects(subject), *file_checks.timing(subject))
        if subject.forecast.loses is None:
            yield from setting_checks.addresses(subject)


def _in_the_file(subject: Subject) -> str:
    ctx, plan, name = subject.ctx, subject.plan, subject.name
    version = ctx.files.settings.identity.version + 1
    match plan.verb:
        case ChangeKind.PRIORITY | ChangeKind.PROMOTE:
            before, after = _find_priorities(subject)
            what = f"priority of {name}: {before} -> {after}"
        case ChangeKind.SUSPEND:
            what = f"{name} is marked as suspended, even across restarts"
        case ChangeKind.RESUME if is_readmission(ctx, plan.edit):
            return f"{name} returns to service; corosync.conf stays as it is"
        case ChangeKind.RESUME:
            what = f"{name} is no longer marked as suspended"
        case ChangeKind.NODE_ADD:
            kind = "a witness with" if plan.edit.adds_witness else f"with priority {_prio_after(plan, plan.node)} and"
            what = f"{name} ({', '.join(plan.edit.newcomer[1])}) becomes node {plan.node}, {kind} one vote"
        case ChangeKind.NODE_REMOVE:
            what = f"{name} is removed from the node list"
        case ChangeKind.RESTORE:
            what = f"as in {name}: {_changed(subject)}"
        case ChangeKind.ADOPT:
            return f"version {plan.wanted.version} replaces the file of {name} only, and its history keeps the old one"
        case _:
            what = _changed(subject)
    return f"{what}; version {version} on every node{_raised(subject)}"


def _prio_after(plan: Plan, node: NodeId) -> int:
    member = plan.after.member(node)
    return member.prio if member is not None else 0


def _changed(subject: Subject) -> str:
    return listed(subject.looked_up.draft.changes, SHOWN) or "no setting differs"


def _raised(subject: Subject) -> str:
    """Describe how a new master raises its own priority to the largest."""
    after, gains = subject.plan.after, subject.forecast.gains
    if gains is None or after.failback:
        return ""
    if after.preferred() == gains:
        return ""
    return f", then {subject.label(gains)} raises its own priority to {after.largest() + 1}"


def _describe_staying_address(subject: Subject) -> str:
    """Say where the virtual IP stays, for a change that does not move the role at once."""
    master = master_of(subject.ctx)
    if master is None:
        return "stays unassigned"
    stays = f"stays on {subject.label(master)}"
    if checks.adds_future_master(subject):
        return f"{stays} until {subject.name} starts and takes over"
    if subject.plan.verb is ChangeKind.RESTORE and (ips := _other_ips(subject)):
        return f"{stays}; the restored file has {ips}"
    return stays


def _address(subject: Subject) -> str:
    loses, gains = subject.forecast.loses, subject.forecast.gains
    mastership = subject.facts.mastership
    what = mastership.address + mastership.more_ips or "the role (no address is configured)"
    if downtime.is_role_open(subject):
        return "unknown: it may move to another node"
    if loses is None and gains is None:
        return _describe_staying_address(subject)
    if gains is None:
        assert loses is not None
        return f"{what} leaves {subject.label(loses)}, and no node takes it over"
    others = _other_ips(subject)
    if loses is None:
        return f"{subject.label(gains)} takes {others or f'{what}, which is unassigned now'}"
    moves = f"{what} moves from {subject.label(loses)} to {subject.label(gains)}"
    if others:
        moves = f"{what} leaves {subject.label(loses)}, and {subject.label(gains)} takes {others}"
    if subject.without_systemd is not None:
        return f"{moves} when systemd answers on {subject.label(subject.without_systemd)}"
    if subject.obstacles(gains, MAY_NOT_SERVE):
        return f"{moves} {_when(subject)}, but the service may fail there"
    return f"{moves} {_when(subject)}{_downtime(subject)}"


def _downtime(subject: Subject) -> str:
    """Describe how long clients wait."""
    cost = downtime.find_switchover_cost(subject)
    if cost.seconds is None:
        return "; the downtime lasts until the service has started there"
    text = f", with {roughly(cost.seconds)} of downtime"
    return f"{text} if the service starts quickly (not measured yet)" if cost.code == ASSUMED_SWITCHOVER else text


def _other_ips(subject: Subject) -> str:
    """Name the virtual IPs that a new master takes, if the present one still has those of an earlier file."""
    ips, in_use = subject.looked_up.draft.ips, {one.ip for one in subject.facts.mastership.virtual_ips}
    return "" if ips is None or set(ips) == in_use else listed(ips) or "no virtual IP"


def _when(subject: Subject) -> str:
    delay, waits_for = subject.forecast.delay_s, subject.forecast.waits_for
    if waits_for is not None:
        return f"once this has cleared: {reasons.sentence(waits_for.value)}"
    if subject.forecast.by_failback:
        return f"after the failback delay of {delay:g} s"
    return f"after {delay:.0f} s" if delay else "at once"


def _service(subject: Subject) -> str:
    service, loses, gains = subject.facts.mastership.service, subject.forecast.loses, subject.forecast.gains
    if not service or (loses is None and gains is None):
        return ""
    settings = subject.ctx.files.settings
    steps = []
    if loses is not None:
        steps.append(f"stops on {subject.label(loses)} (at most {settings.service_stop_us / 1e6:g} s)")
    if gains is not None:
        steps.append(f"starts on {subject.label(gains)} (at most {settings.service_start_us / 1e6:g} s)")
    return f"{service} {', then '.join(steps)}"
