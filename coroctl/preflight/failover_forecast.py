"""Forecasts which node has the cluster address after an operator's change, by the core's own order of candidates.

Pure; needs a StepContext whose peers have been surveyed. It foresees the effects of the rules L10, L13 and of the
hand-over, and decides nothing. What this node cannot know (a reason hidden behind another one) it takes to be in order.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.election import BETTER_US
from coroctl.decision.lease import peers
from coroctl.decision.lease_types import FAILS_CHECK, PASSING, Eligibility, LeaseState, Reason, eligibility_of
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.settings import SECOND
from coroctl.preflight.inputs import FailoverForecast
from coroctl.status.node_roles import Holder, holder_of

if TYPE_CHECKING:
    from coroctl.decision.lease.peers import Rank
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId
    from coroctl.preflight.inputs import Plan


STAYS = FailoverForecast(None, None, 0, by_failback=False, eligible=frozenset())
"""The forecast for changes of VMs: none of them moves the cluster address."""


def forecast_failover(ctx: StepContext, plan: Plan) -> FailoverForecast:
    ranks = {node: rank_after(ctx, plan, node) for node in _candidates(ctx, plan)}
    eligible = frozenset(node for node, rank in ranks.items() if rank[0] is Eligibility.MASTER)
    present = master_of(ctx)
    best = _best(ctx, ranks, present)
    gains = best if best != present else None
    may_stay = present in eligible or (present is not None and _reason_after(ctx, plan, present) in FAILS_CHECK)
    loses = present if gains is not None or not may_stay else None
    reason = reason_of(ctx, gains) if gains is not None else None
    waits_for = reason if reason in PASSING else None
    if gains is None or loses is None or present not in eligible:
        return FailoverForecast(loses, gains, 0, by_failback=False, eligible=eligible, waits_for=waits_for)
    by_failback = plan.after.failback and plan.verb is not ChangeKind.PROMOTE
    delay_s = (plan.after.failback_delay_us if by_failback else BETTER_US) / SECOND
    if plan.verb is not ChangeKind.PROMOTE and ctx.claim.last_hand_over.to == gains:
        # L13: the next hand-over to the same node comes later. Only the holder itself knows when.
        delay_s = max(delay_s, (ctx.claim.last_hand_over.pause_until - ctx.now) / SECOND)
    return FailoverForecast(loses, gains, delay_s, by_failback, eligible, waits_for)


def _best(ctx: StepContext, ranks: dict[NodeId, Rank], present: NodeId | None) -> NodeId | None:
    """Return the best of the nodes that may take the address now or, if that changes nothing, of those that soon may.

    The present master keeps the address whatever bars new claims: its daemon may have been restarted (L15).
    """
    fit = {node: rank for node, rank in ranks.items() if rank[0] is Eligibility.MASTER}
    ready = {node: rank for node, rank in fit.items() if node == present or reason_of(ctx, node) not in PASSING}
    first = max(ready, key=lambda node: ready[node], default=None)
    return first if first not in (None, present) else max(fit, key=lambda node: fit[node], default=None)


def master_of(ctx: StepContext) -> NodeId | None:
    """Return the node that has the address, or is about to get it."""
    holder = holder_of(ctx)
    if holder is None:
        return None
    fit = _counts(ctx, holder.node) and eligibility_of(reason_of(ctx, holder.node)) is Eligibility.MASTER
    return holder.node if holder.serving or fit else None


def reason_of(ctx: StepContext, node: NodeId) -> Reason | None:
    """Return why a node is not eligible; for a holder, only reasons about the address. None for unheard nodes."""
    if node == ctx.instance.node:
        holding = ctx.claim.lease_state is LeaseState.HOLDER and not ctx.instance.stopping
        return ctx.environment.unfit if holding else ctx.environment.reason
    advertised = ctx.heard.get(node)
    return advertised.reason if advertised is not None else None


def rank_after(ctx: StepContext, plan: Plan, node: NodeId) -> Rank:
    """Return a node's rank after the change; the lowest rank for a node that is not heard."""
    counts = _counts(ctx, node) and not peers.skips_comparison(ctx, node)
    eligibility = eligibility_of(_reason_after(ctx, plan, node)) if counts else Eligibility.NONE
    return (eligibility, peers.rank(ctx, node)[1] if eligibility else False, prio_after(plan, node), -node)


def prio_after(plan: Plan, node: NodeId) -> int:
    member = plan.after.member(node)
    return member.prio if member is not None else 0


def _reason_after(ctx: StepContext, plan: Plan, node: NodeId) -> Reason | None:
    """Return the reason against a node after the change. The file's marks and priorities count even if hidden now."""
    reason = reason_of(ctx, node)
    if eligibility_of(reason) is Eligibility.NONE and reason not in PASSING:
        return reason
    member = plan.after.member(node)
    if member is not None and member.suspended:
        return Reason.SUSPENDED
    if prio_after(plan, node) == 0:
        return Reason.PRIO_ZERO
    return None if reason in {*PASSING, Reason.SUSPENDED, Reason.PRIO_ZERO} else reason


def _candidates(ctx: StepContext, plan: Plan) -> set[NodeId]:
    return {ctx.instance.node, *ctx.heard} & {member.node for member in plan.after.members}


def _counts(ctx: StepContext, node: NodeId) -> bool:
    """Return True if the node may get a hand-over: it must be heard, and corosync must list it."""
    return node == ctx.instance.node or (node in ctx.heard and node in ctx.environment.members)


def surveyed_holder(ctx: StepContext) -> Holder | None:
    """Return the lease holder, which would carry the change out; None unless this node hears a majority."""
    return holder_of(ctx) if peers.hears_majority(ctx) else None
