"""Conclude from the hosts' probes whether clients reach the master, and which node is tried next (S3 to S7)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import last_resort
from coroctl.decision.actions import LogEvent
from coroctl.decision.lease import peers
from coroctl.decision.lease.promotion import ABOUT_SERVICE
from coroctl.decision.lease_types import (
    FAILED_BEFORE,
    NOBODY,
    LeaseState,
    ProbeOutcome,
    ProbeResult,
    ProbeStatus,
    Reason,
)
from coroctl.decision.log import log
from coroctl.decision.replicas import lag
from coroctl.decision.settings import SECOND
from coroctl.decision.state import Reach

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.decision.events import Probed
    from coroctl.decision.lease.survey import Survey
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

FAILING_US = 8 * SECOND
FAILING_HOSTS = 2
TOGETHER_US = 2 * SECOND
"""If ping_target and the hosts fall silent within this time of each other, one filter explains both."""
UNPROVEN_US = 45 * SECOND
"""S7 lapses after so long without evidence. A host's pause for a firewall's rate limit is shorter."""
FIT = (None, *FAILED_BEFORE)
SUCCESSES = (ProbeOutcome.ANSWERED, ProbeOutcome.SERVED)


def probed(ctx: StepContext, event: Probed) -> None:
    """Keep this host's latest result, or abstain if its failure says nothing about the master (S3)."""
    own, result = ctx.probes, event.result
    is_proven = own.reached == event.targets and own.reached_at > own.silent_since
    if result.outcome in SUCCESSES:
        own = own._replace(reached=event.targets, reached_at=ctx.now)
    elif result.outcome is ProbeOutcome.FAILED and not is_proven:
        result = result._replace(outcome=ProbeOutcome.ABSTAINS)
    ctx.probes = own._replace(result=result)


def results(ctx: StepContext) -> list[ProbeResult]:
    """Return what each host that does not abstain has found out about this master. A new file revokes no verdict."""
    settings, is_settled = ctx.files.settings, ctx.reach.unreachable
    hosts = (ctx.heard[one.node] for one in settings.members if one.node in ctx.heard and not one.witness)
    return [
        result
        if result.lease_id == ctx.claim.lease_id and (is_settled or one.identity == settings.identity)
        else ProbeResult()
        for one in hosts
        if (result := one.probes.result).outcome is not ProbeOutcome.ABSTAINS
    ]


def review(ctx: StepContext) -> None:
    """Take in what the other hosts report, before this node's eligibility is judged."""
    role_change, is_on = ctx.role_change, ctx.files.settings.probes
    if role_change.demoting:
        return
    ctx.reach = _reach(ctx) if role_change.serving and is_on else Reach()
    reports = (ctx.probes.result, *(one.probes.result for one in ctx.heard.values()))
    if any(one.outcome in SUCCESSES and one.lease_id == ctx.disk.wanted.vote for one in reports):
        ctx.probes = ctx.probes._replace(tried=False)
    elif ctx.claim.lease_state is LeaseState.HOLDER:
        ctx.probes = ctx.probes._replace(tried=True)


def _reach(ctx: StepContext) -> Reach:
    reach, found, silent_since = ctx.reach, results(ctx), ctx.probes.silent_since
    failing = sum(one.outcome is ProbeOutcome.FAILED for one in found)
    is_like_before = (failing >= FAILING_HOSTS) is (reach.failing >= FAILING_HOSTS)
    if not 0 < failing == len(found) or not is_like_before or _restarts(ctx):
        reach = _without_doubt(ctx, reach)
    answers = any(one.outcome is ProbeOutcome.SERVED and one.began >= silent_since for one in found)
    is_closed = ctx.dead_man.until < ctx.now - SECOND and any(one.began for one in found)
    is_unproven = reach.drops_pings and not _restarts(ctx) and not any(one.outcome in SUCCESSES for one in found)
    has_standby = any(one.reason in FIT for one in ctx.heard.values())
    unproven_since = (reach.unproven_since or ctx.now) if is_unproven and has_standby else 0
    has_lapsed = unproven_since and ctx.is_due(unproven_since + UNPROVEN_US)
    return reach._replace(
        failing=failing,
        worked_at=max([reach.worked_at or ctx.now, *(one.began for one in found if one.outcome in SUCCESSES)]),
        drops_pings=bool(silent_since) and (answers or reach.drops_pings) and not has_lapsed,
        unproven_since=unproven_since,
        asked_at=max(reach.asked_at, silent_since, ctx.dead_man.until if is_closed else 0),
    )


def _restarts(ctx: StepContext) -> bool:
    return not ABOUT_SERVICE.isdisjoint(ctx.role_change.steps)


def _without_doubt(ctx: StepContext, reach: Reach) -> Reach:
    if reach.unreachable:
        log(ctx, LogEvent.UNREACHABLE_OVER)
    return reach._replace(doubted_since=0, unreachable=False)


def looked(ctx: StepContext, *, served: bool, restarting: bool) -> None:
    """Apply S4 after a look at the clients. A master that cannot look therefore never becomes unreachable."""
    if not ctx.reach.failing or not ctx.role_change.serving or ctx.role_change.demoting:
        return
    reach, restarting = _reach(ctx), restarting or _restarts(ctx)
    if reach.restarting and not restarting:
        reach = reach._replace(asked_at=ctx.now)  # The hosts' alarms need not outlast the restart.
    if served or restarting:
        reach = _without_doubt(ctx, reach)._replace(unproven_since=0)
    elif not reach.doubted_since:
        reach = reach._replace(doubted_since=ctx.now)
    elif not reach.unreachable and all(one.began >= reach.doubted_since + FAILING_US for one in results(ctx)):
        reach = reach._replace(drops_pings=False, unreachable=reach.failing >= FAILING_HOSTS)
        if reach.unreachable:
            log(ctx, LogEvent.UNREACHABLE, took_us=ctx.now - reach.worked_at)
    ctx.reach = reach._replace(restarting=restarting, worked_at=ctx.now if served else reach.worked_at)


def restarted(ctx: StepContext, units: str) -> None:
    """Ask the hosts to probe at once, or one that has found a port closed would report that for another 30 s."""
    log(ctx, LogEvent.SERVICE_RESTARTED, units)
    ctx.reach = ctx.reach._replace(asked_at=ctx.now)


def lacks_ping_target(ctx: StepContext) -> bool:
    """Return True if ping_target does not answer, unless that is because this master drops pings (S7)."""
    is_filtered = ctx.reach.drops_pings and abs(ctx.probes.target_lost_at - ctx.probes.silent_since) < TOGETHER_US
    return not ctx.environment.ping and not is_filtered


def next_to_try(ctx: StepContext, survey: Survey) -> NodeId:
    """Return the standby to which this unreachable master hands over (S5). An operator's choice need not be ready."""
    untried = (node for node, one in ctx.heard.items() if one.probes.may_be_tried or node == ctx.claim.forced)
    return _best(ctx, survey, untried)


def best_last_resort(ctx: StepContext, survey: Survey) -> NodeId:
    """Return the best of the nodes that have failed as master, unless another standby is eligible (S6)."""
    return NOBODY if peers.another_may_serve(ctx) else _best(ctx, survey, ctx.heard)


def _best(ctx: StepContext, survey: Survey, nodes: Iterable[NodeId]) -> NodeId:
    """Return the best of these heard nodes to which L16 allows a hand-over."""
    electable = (node for node in nodes if node in survey.ranks and not peers.skips_comparison(ctx, node))
    fit = (node for node in electable if ctx.heard[node].reason in FIT and lag.may_take_over(ctx, node))
    best = max(fit, key=lambda node: (node == ctx.claim.forced, survey.ranks[node]), default=NOBODY)
    return best if ctx.environment.systemd_answers else NOBODY


def status(ctx: StepContext, survey: Survey) -> ProbeStatus:
    """Return what this node's heartbeats say about the probes."""
    own = ctx.probes
    if last_resort.is_reported_by(ctx, ctx.claim.forced):
        successor = ctx.claim.forced
    elif ctx.environment.unfit is Reason.UNREACHABLE and ctx.role_change.serving and not ctx.role_change.demoting:
        successor = next_to_try(ctx, survey)
    else:
        successor = _left_to(ctx)
    return ProbeStatus(own.result, bool(own.ready) and not own.tried, ctx.reach.asked_at, successor)


def _left_to(ctx: StepContext) -> NodeId:
    is_named = ctx.last_resort.reason is Reason.WAS_UNREACHABLE or last_resort.is_reported_by(ctx, ctx.claim.handed_to)
    return ctx.claim.handed_to if is_named and not ctx.is_due(ctx.claim.handed_until) else NOBODY


def chosen(ctx: StepContext) -> set[NodeId]:
    """Return the node that was just handed the role by S5 or S6, if any. It goes first in the election."""
    named = (one.probes.successor for one in ctx.heard.values() if one.lease_state is LeaseState.VOTER)
    return {_left_to(ctx), *named} - {NOBODY}
