"""Decide by this node's lease state: one function each for a voter, a candidate, a holder and a releasing node.

One of them runs at the end of every step, after the event was taken in and this node's eligibility was judged. It reads
what the step has found out (lease/survey.py), and decides here; only what has an argument of its own is elsewhere.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, assert_never

from coroctl.decision import last_resort, probes, vm_leader
from coroctl.decision.actions import LogEvent, Step
from coroctl.decision.config import rollout
from coroctl.decision.lease import former_holders, holder, promotion, quorum, voter
from coroctl.decision.lease.cleanup import begin, holds_back_release
from coroctl.decision.lease.survey import Survey, survey_peers
from coroctl.decision.lease_types import (
    CANNOT_VOTE,
    CLAIMS,
    MAY_STAY,
    NOBODY,
    Eligibility,
    LeaseId,
    LeaseLoss,
    LeaseState,
    Reason,
    nonce_of,
)
from coroctl.decision.log import log
from coroctl.decision.replicas import comparison, lag
from coroctl.decision.settings import SECOND
from coroctl.decision.state import HandOver, LeaseHolderState, Operations

if TYPE_CHECKING:
    from coroctl.decision.state import RoleChange, StepContext
    from coroctl.model import NodeId

BETTER_US = 1 * SECOND
"""A node must have been the best for this long before it is handed the role (L13)."""
CATCH_UP_US = 1 * SECOND
"""How long a node that lacks the decided file waits for it before it claims anyway (C6)."""
PAUSE_LEASES = 10
"""After a hand-over to a node, the next one to the same node waits for so many leases, then twice as long each time."""
LONGEST_PAUSE_US = 300 * SECOND
LONGEST_CLAIM_US = 10 * SECOND
"""For so long at most a candidate waits for voters whose disks are slow (L11)."""


def run_lease_state(ctx: StepContext) -> Survey:
    """Run the function of this node's lease state, and a second one if the first has changed that state.

    Return the survey that the last function used.
    """
    for _ in range(2):
        survey, before = survey_peers(ctx), ctx.claim.lease_state
        match before:
            case LeaseState.VOTER:
                as_voter(ctx, survey)
            case LeaseState.STORING | LeaseState.CANDIDATE:
                as_candidate(ctx, survey)
            case LeaseState.HOLDER:
                as_holder(ctx, survey)
            case LeaseState.RELEASING:
                releasing(ctx)
            case _:
                assert_never(before)
        if ctx.claim.lease_state is before:
            break
    return survey


# Voter


def as_voter(ctx: StepContext, survey: Survey) -> None:
    """Vote as L7 demands. Claim if this node is the best, is free to, and a majority would grant the claim (L11)."""
    me, heard = ctx.instance.node, ctx.heard
    for node, advertised in heard.items():
        if (
            advertised.lease_state in CLAIMS
            and advertised.lease_id is not None
            and advertised.lease_id != ctx.disk.wanted.vote
        ):
            answer = voter.answer(ctx, survey, node, advertised.lease_id)
            if isinstance(answer, voter.Grant):
                voter.grant(ctx, answer)
    if ctx.instance.stopping:
        # L14: exit once a holder is heard, or after three heartbeats. At least one heartbeat has announced the stop.
        taken = any(advertised.lease_state is LeaseState.HOLDER for advertised in heard.values())
        is_clean = all(step is Step.RESTORE_DEAD_MAN for step, _ in ctx.role_change.cleaning)
        if -1 < ctx.instance.beats_left <= (2 if taken else 0) and is_clean:
            ctx.instance = ctx.instance._replace(beats_left=-1)
            begin(ctx, Step.EXIT)
        return
    if survey.eligibility is Eligibility.NONE:
        return
    # The best node may get quorum back a moment later: wait for it, but not after a hand-over to this node.
    handed_over = handed_over_cleanly(ctx)
    current = ctx.files.loaded.identity == ctx.decided.identity
    patience_us = ctx.files.settings.heartbeat_us if current else CATCH_UP_US
    if not handed_over and not ctx.is_due(ctx.environment.able_since + patience_us):
        return
    if voter.pre_vote(ctx, survey) == me:
        supporters = {node for node, advertised in heard.items() if advertised.pre_vote == me}
        if ctx.files.voters.has_majority(supporters | {me}):
            begin_claim(ctx, handed_over=handed_over)


def handed_over_cleanly(ctx: StepContext) -> bool:
    """Return True if the former holder reports that its service has stopped and that it hands the role to this node."""
    vote = ctx.disk.wanted.vote
    # The release may have come through another node, before the former holder's own heartbeat. A later term belongs to
    # another holder, whose service may run.
    if vote is None or ctx.voter_state.given_up != vote or ctx.voter_state.term != vote.term:
        return False
    advertised = ctx.heard.get(vote.node)
    return advertised is not None and advertised.handed_to == ctx.instance.node


def begin_claim(ctx: StepContext, *, handed_over: bool) -> None:
    """Draw a new lease id, and store the own vote for it before any node hears of the claim (L11)."""
    settings, instance, old = ctx.files.settings, ctx.instance, ctx.claim
    nonce = nonce_of(ctx.draw, witness=settings.is_witness(instance.node))
    epoch = max(one.position.epoch for one in (ctx.vm_status, *(peer.vm_status for peer in ctx.heard.values())))  # I2
    lease_id = LeaseId(max(ctx.voter_state.term, epoch) + 1, instance.node, instance.boot, nonce)
    ctx.peers = {node: peer._replace(echoed_with_vote=0) for node, peer in ctx.peers.items()}
    ctx.claim = LeaseHolderState(
        LeaseState.STORING,
        lease_id,
        since=ctx.now,
        lease_us=settings.lease_us,
        promise_us=settings.promise_us,
        failures=old.failures,
        former_has_stopped=handed_over,
        last_hand_over=old.last_hand_over,
    )
    ctx.operations = Operations(
        pending_requests=ctx.operations.pending_requests, operator_answers=ctx.operations.operator_answers
    )
    voter.grant(ctx, voter.Grant(lease_id, settings.promise_us))


# Candidate


def as_candidate(ctx: StepContext, survey: Survey) -> None:
    """Repeat the same claim in every heartbeat until a majority has granted it: for L, or while it is granted."""
    claim, disk = ctx.claim, ctx.disk
    if claim.lease_state is LeaseState.STORING:
        # The claim is announced once the own vote is on disk. If the disk refuses, no node has heard of it: drop it.
        if disk.durable.vote == claim.lease_id:
            until = ctx.now + claim.lease_us
            ctx.claim = claim._replace(lease_state=LeaseState.CANDIDATE, since=ctx.now, until=until)
            log(ctx, LogEvent.CLAIMED, claim.lease_id)
        elif disk.wanted.vote != claim.lease_id:
            holder.fail_claim(ctx)
        return
    holder.advance(ctx)
    claim = ctx.claim
    if ctx.now < claim.lease_until():
        service_from = 0 if claim.former_has_stopped else ctx.now + ctx.files.settings.service_kill_us
        ctx.claim = claim._replace(lease_state=LeaseState.HOLDER, failures=0, service_from=service_from)
        log(ctx, LogEvent.LEASE, claim.lease_id, ctx.now - claim.since)
        holder.write_run(ctx)
    elif survey.quorum_lost or (ctx.is_due(claim.until) and not is_being_granted(ctx)):
        holder.fail_claim(ctx)


def is_being_granted(ctx: StepContext) -> bool:
    """Return True if a majority has voted for this claim, or is storing a vote, which may take longer than L."""
    lease_id = ctx.claim.lease_id
    assert lease_id is not None
    storing = {
        node
        for node, one in ctx.heard.items()
        if one.vote is None and one.pre_vote == NOBODY and one.term == lease_id.term and one.reason not in CANNOT_VOTE
    }
    enough = ctx.files.voters.has_majority(storing | rollout.supporters(ctx))
    return enough and not ctx.is_due(ctx.claim.since + LONGEST_CLAIM_US)


# Holder


def as_holder(ctx: StepContext, survey: Survey) -> None:
    """Renew the lease and serve, unless the lease is lost; hand it over or release it when necessary."""
    before = ctx.claim.lease_until()
    holder.advance(ctx)
    own, until = ctx.claim.lease_id, ctx.claim.lease_until()
    end = until or ctx.claim.until
    if survey.quorum_lost and not quorum.may_stop_cleanly(ctx):
        holder.lose_lease(ctx, LeaseLoss.QUORUM_LOST)
    elif is_superseded(ctx):
        holder.lose_lease(ctx, LeaseLoss.NEWER_HOLDER)
    elif ctx.now >= end:
        holder.lose_lease(ctx, LeaseLoss.NOT_RENEWED if until else LeaseLoss.NOT_RESUMED)
    else:
        ctx.wake_at(end)
    if not until or ctx.claim.lease_state is not LeaseState.HOLDER:
        return
    if not before:
        log(ctx, LogEvent.RENEWED_AFTER_RESTART, own)
    if until > before:
        holder.write_run(ctx)
    former_holders.review(ctx)
    if survey.quorum_lost:
        stop_without_quorum(ctx)
        return
    if not ctx.role_change.demoting:
        decide_role_change(ctx, survey)
    advance_role_change(ctx)
    if ctx.claim.lease_state is LeaseState.HOLDER:
        rollout.manage(ctx)


def advance_role_change(ctx: StepContext) -> None:
    """Carry the promotion or demotion on as far as it goes without waiting."""
    done: RoleChange | None = None
    while ctx.role_change is not done and ctx.claim.lease_state is LeaseState.HOLDER:
        done = ctx.role_change
        holder.renew_dead_man(ctx)
        promotion.go_on(ctx)


def stop_without_quorum(ctx: StepContext) -> None:
    """Stop the service under the lease, and then end the lease (L19). If quorum returns first, this node serves again.

    No change of the file is decided meanwhile: it would not wait for the nodes that corosync no longer lists.
    """
    promotion.demote(ctx, release=False)
    advance_role_change(ctx)
    if ctx.claim.lease_state is LeaseState.HOLDER and not ctx.role_change.steps:
        holder.lose_lease(ctx, LeaseLoss.QUORUM_LOST)


def is_superseded(ctx: StepContext) -> bool:
    """Return True if there is or was a later holder (L17): a voter is a clone, or has forgotten its vote."""
    own = ctx.claim.lease_id
    others = (one.lease_id for one in ctx.heard.values() if one.lease_state is LeaseState.HOLDER)
    return ctx.decided.ballot > rollout.last_ballot(ctx) or any(own and other and other > own for other in others)


def decide_role_change(ctx: StepContext, survey: Survey) -> None:
    """Begin a promotion, a demotion or a hand-over, if one is due."""
    fit, has_resources = survey.eligibility is Eligibility.MASTER, ctx.role_change.has_resources
    comparison.review(ctx)
    if ctx.instance.stopping:
        eligible = survey.best != ctx.instance.node and survey.ranks[survey.best][0] is not Eligibility.NONE
        hand_over(ctx, survey.best if eligible else NOBODY)
    elif data_term := comparison.term_of_newer_data(ctx):
        comparison.raise_term_above(ctx, data_term)
        hand_over(ctx, NOBODY)
    elif fit and ctx.claim.lease_id is not None and ctx.claim.lease_id.of_witness:
        hand_over(ctx, NOBODY)  # No later holder would wait for this lease: claim another one.
    elif fit and not has_resources:
        if comparison.confirm(ctx):
            promotion.promote(ctx)
    elif has_resources and ctx.environment.unfit is Reason.UNREACHABLE:
        leave_unreachable(ctx, survey)
    elif has_resources and (fit or ctx.environment.unfit in MAY_STAY):
        leave_if_possible(ctx, survey, urgent=not fit)
    elif has_resources:
        consider_handover(ctx, survey, urgent=True)
        promotion.demote(ctx, release=False)
    else:
        pass_lease_on(ctx, survey)


def pass_lease_on(ctx: StepContext, survey: Survey) -> None:
    """As a coordinator, hand over to a better node (L13), or to the last resort whose turn it is (S6)."""
    if (host := vm_leader.find_host_for_lease(ctx, survey)) != NOBODY:
        hand_over_to_host(ctx, host)
        return
    if vm_leader.keeps_lease(ctx, survey):
        return
    node = last_resort.next_in_turn(ctx, survey)
    if node == NOBODY:
        consider_handover(ctx, survey, urgent=promotion.gave_service_up(ctx) or comparison.must_yield(ctx))
        return
    note_best(ctx, node)
    # The previous holder is eligible again within a lease, and may be the only node whose service works.
    awaits_previous = any(peer.reason is Reason.HANDED_OVER for peer in ctx.heard.values())
    if not awaits_previous and ctx.is_due(ctx.claim.better_since + BETTER_US):
        hand_over(ctx, node)


def hand_over_to_host(ctx: StepContext, host: NodeId) -> None:
    """As a witness, hand the lease to a host that can lead the VM inventory (I6), with the delays of L13."""
    note_best(ctx, host)
    last = ctx.claim.last_hand_over
    if ctx.is_due(max(ctx.claim.better_since + BETTER_US, last.pause_until if last.to == host else 0)):
        hand_over(ctx, host)


def leave_unreachable(ctx: StepContext, survey: Survey) -> None:
    """Hand over by S5. A node that was left itself becomes eligible when it hears that it is the successor."""
    node = probes.next_to_try(ctx, survey)
    if node != NOBODY and survey.ranks[node][0] is Eligibility.MASTER:
        last_resort.begin(ctx, Reason.WAS_UNREACHABLE)
        hand_over(ctx, node)


def leave_if_possible(ctx: StepContext, survey: Survey, *, urgent: bool) -> None:
    """Hand over by L16. A master that is no longer eligible also turns to a last resort (S6)."""
    if urgent and (node := probes.best_last_resort(ctx, survey)) != NOBODY:
        note_best(ctx, node)
        if is_own_fault(ctx):
            hand_over(ctx, node)
    elif has_successor(ctx, survey):
        consider_handover(ctx, survey, urgent=urgent)


def has_successor(ctx: StepContext, survey: Survey) -> bool:
    """Return True if this master, which can still serve, may give up its role: a fit node has caught up (L16)."""
    me, unfit = ctx.instance.node, ctx.environment.unfit
    nodes = survey.ranks if unfit else (survey.best,)  # If the best node lags, it passes the role on (R5).
    fit = [node for node in nodes if node != me and survey.ranks[node][0] is Eligibility.MASTER]
    note_best(ctx, survey.best if fit else me)
    # Without systemd the service cannot be stopped cleanly, and would be off until systemd has confirmed its end.
    return ctx.environment.systemd_answers and any(lag.may_take_over(ctx, node) for node in fit) and is_own_fault(ctx)


def is_own_fault(ctx: StepContext) -> bool:
    """Return False while ping_target itself may be gone: the other nodes would notice that in a moment."""
    return ctx.environment.unfit is not Reason.PING or ctx.is_due(ctx.claim.better_since + BETTER_US)


def note_best(ctx: StepContext, node: NodeId) -> None:
    if node != ctx.claim.better:
        ctx.claim = ctx.claim._replace(better=node, better_since=ctx.now)


def consider_handover(ctx: StepContext, survey: Survey, *, urgent: bool) -> None:
    """Hand over to a better node that is heard, listed by corosync, and has been the best for long enough (L13)."""
    note_best(ctx, survey.best)
    claim, settings, node = ctx.claim, ctx.files.settings, survey.best
    if node == ctx.instance.node:
        return
    forced, eligibility = claim.forced == node, survey.ranks[node][0]
    if forced or eligibility > survey.eligibility:
        worthwhile = eligibility is not Eligibility.NONE
    else:
        # A higher priority alone is no reason during a promotion, nor before this holder's own was raised.
        worthwhile = not ctx.role_change.steps and (ctx.operations.priority_raised or settings.failback)
    if not worthwhile:
        return
    moment = claim.better_since + (0 if urgent else BETTER_US)
    if survey.eligibility is Eligibility.MASTER and not forced:
        # This node serves meanwhile, and no operator asks for haste.
        if settings.failback:
            moment = claim.better_since + settings.failback_delay_us
        if node == claim.last_hand_over.to:
            moment = max(moment, claim.last_hand_over.pause_until)
    if ctx.is_due(moment):
        hand_over(ctx, node)


def hand_over(ctx: StepContext, node: NodeId) -> None:
    """Begin the planned demotion that ends in a release to `node`, or to no particular node if `node` is NOBODY."""
    claim = ctx.claim
    if node != NOBODY:
        pause_us = PAUSE_LEASES * claim.lease_us
        if node == claim.last_hand_over.to:
            pause_us = min(claim.last_hand_over.pause_us * 2 or pause_us, LONGEST_PAUSE_US)
        claim = claim._replace(last_hand_over=HandOver(node, pause_us, ctx.now + pause_us))
    ctx.claim = claim._replace(handed_to=node, clean=ctx.now >= claim.service_from)
    if ctx.environment.unfit is Reason.NO_POSITION and ctx.files.settings.failback and claim.former_has_stopped:
        # That reason ends once another node serves, so failback would interrupt the service again and again.
        # A node that was elected to a vacant role, as after a cold start, has interrupted nothing yet.
        last_resort.begin(ctx, Reason.HAS_FAILED)
    log(ctx, LogEvent.HAND_OVER, node if node != NOBODY else "to nobody in particular")
    promotion.demote(ctx, release=True)


def take_back(ctx: StepContext) -> None:
    """Abandon a demotion that is stuck on a busy disk, and serve again, if this node is the best once more (U2)."""
    role_change = ctx.role_change
    # Once the stop is over, the release may be on its way to other nodes.
    is_stuck = role_change.demoting and role_change.steps[:1] in ((Step.STOP_SERVICE,), (Step.KILL_SERVICE,))
    if not is_stuck or not holder.holds(ctx):
        return
    needs_new_lease = role_change.release and ctx.claim.handed_to == NOBODY
    # Such a node would only begin the same demotion again.
    if needs_new_lease or ctx.instance.stopping or ctx.last_resort.reason is not None:
        return
    survey = survey_peers(ctx)
    is_best = survey.eligibility is Eligibility.MASTER and survey.best == ctx.instance.node
    # Without quorum, corosync lists no rival, so this node would be the best by default.
    if is_best and not survey.quorum_lost and not role_change.cleaning:
        log(ctx, LogEvent.TAKEN_BACK)
        ctx.claim = ctx.claim._replace(handed_to=NOBODY, clean=False, forced=NOBODY)
        promotion.promote_again(ctx)


# Releasing node


def releasing(ctx: StepContext) -> None:
    """Give the lease up (L12): the kernel confirms the address silent; the disk has it; only then is it announced.

    Then this node is an ordinary voter. The release also frees its own vote.
    """
    claim, voter_state, in_order = ctx.claim, ctx.voter_state, ctx.instance.mutation_flags.release_after_storing
    lease_id = claim.lease_id
    if holds_back_release(ctx):
        return
    if ctx.disk.wanted.given_up != lease_id:
        ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(given_up=lease_id))
    if ctx.disk.durable.given_up != lease_id and in_order:
        return
    freed = voter_state.freed or ctx.disk.wanted.vote == lease_id
    newest = voter_state.given_up is None or (lease_id is not None and lease_id.term >= voter_state.given_up.term)
    ctx.voter_state = voter_state._replace(freed=freed, given_up=lease_id if newest else voter_state.given_up)
    log(ctx, LogEvent.GIVEN_UP, lease_id)
    ctx.claim = LeaseHolderState(
        failures=claim.failures,
        backoff_until=claim.backoff_until,
        handed_until=ctx.now + claim.lease_us if claim.handed_to != NOBODY else claim.handed_until,
        handed_to=claim.handed_to,
        clean=claim.clean,
        last_hand_over=claim.last_hand_over,
    )
    if in_order:
        holder.write_run(ctx)
