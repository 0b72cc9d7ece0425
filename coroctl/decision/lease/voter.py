"""Decide as a voter (L7-L9): what this node promises, for how long, and what frees it from a promise.

lease.md says why two leases never overlap. A candidate with the old holder's node ID frees no voter: a holder that
claims again has given up its lease before, and a clone of the holder has not.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.actions import LogEvent
from coroctl.decision.lease import former_holders, peers
from coroctl.decision.lease_types import CANNOT_VOTE, CLAIMS, NOBODY, Eligibility, LeaseId, LeaseState, Reason
from coroctl.decision.log import log
from coroctl.decision.settings import SECOND

if TYPE_CHECKING:
    from coroctl.decision.lease.survey import Survey
    from coroctl.decision.lease_types import AdvertisedState, PersistentState
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId


COLD_START_US = 5 * SECOND
COMING_UP = frozenset(
    {Reason.STARTING, Reason.LEFTOVERS, Reason.UNTRUSTED, Reason.HOLDOFF, Reason.NOT_QUORATE, Reason.HEARS_TOO_FEW}
    | {Reason.CHECK_PENDING}
)
"""The reasons that a node passes through after its start."""
MAY_HAVE_FORGOTTEN = CANNOT_VOTE | {Reason.LEFTOVERS}
"""UNTRUSTED, and the reasons that come before it in `eligibility.LEASE_CHECKS`."""


class Grant(NamedTuple):
    """A vote for a lease, and how long its holder asks to be promised (P)."""

    lease_id: LeaseId
    promise_us: int


class Refusal(Enum):
    """Why this node does not vote for a claim (L7)."""

    OLD_TERM = "the claim's term is not above that of the last vote"
    STARTED = "this node has just started, or has lost its state (L9)"
    STORING = "the last vote is not on disk yet"
    STAGING = "an entry is on its way to the disk"
    PROMISED = "the promise to another holder is still in force"
    OTHER_VOTES = "the candidate counts by other votes"
    NOT_LISTED = "the candidate is not one of the cluster's nodes"
    GIVEN_UP = "the lease was given up"
    NO_COMPARISON = "the candidate would not compare the copies of the data (R8)"
    NOT_BEST = "a better node is reachable"


def answer(ctx: StepContext, survey: Survey, node: NodeId, lease_id: LeaseId) -> Grant | Refusal:
    """Return this node's answer to a claim of `node` by L7. Nothing changes before `grant`.

    The caller has checked that the two nodes hear each other, and that this node has no claim.
    """
    advertised, record = ctx.heard[node], ctx.disk.wanted
    holds, last = advertised.lease_state is LeaseState.HOLDER, floor(record)
    # A node that has no vote, or had only one for itself that it has given up, may vote for the holder of a lease of
    # the same term: the holder has that lease from a majority of others, so no other node can get a lease of that term
    # any more.
    may_repeat = holds and record.vote in (None, record.given_up)
    if lease_id.term < last or (lease_id.term == last and not may_repeat):
        return Refusal.OLD_TERM
    why = objection(ctx, node)
    if why is not None:
        return why
    if node not in survey.ranks:
        return Refusal.NOT_LISTED
    if lease_id == ctx.voter_state.given_up:
        return Refusal.GIVEN_UP
    if not holds and peers.skips_comparison(ctx, node):
        return Refusal.NO_COMPARISON
    # The holder has its majority already: whether another node would be better is for the holder to decide (L13).
    return Grant(lease_id, advertised.promise_us) if holds or survey.best == node else Refusal.NOT_BEST


def pre_vote(ctx: StepContext, survey: Survey) -> NodeId:
    """Return the node whose claim this node would grant now: its pre-vote (L11), by the rules of the vote itself."""
    top = survey.ranks[survey.best]
    if (
        ctx.claim.lease_state is not LeaseState.VOTER
        or top[0] is Eligibility.NONE
        or objection(ctx, survey.best) is not None
    ):
        return NOBODY
    return NOBODY if awaits_better(ctx, survey) else survey.best


def awaits_better(ctx: StepContext, survey: Survey) -> bool:
    """Return True if this is a cold start, and a node with a larger priority is heard that is still coming up.

    The first node to be ready would otherwise become master, and raise its own priority for good. The wait only delays
    a claim, and only while this voter knows of no lease at all.
    """
    if ctx.disk.wanted.vote is not None:
        return False
    coming = (node for node, advertised in ctx.heard.items() if advertised.reason in COMING_UP and node in survey.ranks)
    if not any((Eligibility.MASTER, *survey.ranks[node][1:]) > survey.ranks[survey.best] for node in coming):
        return False
    return not ctx.is_due(max(ctx.instance.holdoff_until, ctx.environment.able_since) + COLD_START_US)


def objection(ctx: StepContext, node: NodeId) -> Refusal | None:
    """Return what forbids this voter to help `node` to any new lease (L7), or None."""
    instance, files, wanted = ctx.instance, ctx.files, ctx.disk.wanted
    if (
        (ctx.now < instance.grants_from and instance.mutation_flags.start_holdoff)
        or not wanted.trusted
        or not instance.counter_stored
    ):
        ctx.wake_at(instance.grants_from)
        return Refusal.STARTED
    if wanted.vote != ctx.disk.durable.vote:
        return Refusal.STORING
    if files.staging is not None:
        # The entry may be an older holder's. The new holder must see it, or know that it will not be accepted.
        return Refusal.STAGING
    bound = wanted.vote is not None and not ctx.voter_state.freed and not ctx.is_due(ctx.voter_state.promise_until)
    if node == instance.node:
        return Refusal.PROMISED if bound and instance.mutation_flags.candidate_keeps_own_promise else None
    if bound:
        return Refusal.PROMISED
    # A node with an older entry learns the newest from our heartbeats.
    return None if ctx.heard[node].decided.votes == wanted.decided.votes else Refusal.OTHER_VOTES


def floor(record: PersistentState) -> int:
    """Return the term that a new claim must exceed to be granted."""
    return max(record.floor, record.vote.term if record.vote else 0)


def grant(ctx: StepContext, given: Grant) -> None:
    """Vote for a lease. The vote is neither sent nor renewed until the disk has it (L8)."""
    (lease_id, promise_us), wanted = given, ctx.disk.wanted
    former = wanted.former if ctx.voter_state.freed else former_holders.after_vote(wanted)
    ctx.disk = ctx.disk._replace(wanted=wanted._replace(vote=lease_id, promise_us=promise_us, former=former))
    ctx.voter_state = ctx.voter_state._replace(
        freed=False, promise_us=promise_us, term=max(ctx.voter_state.term, lease_id.term)
    )


def stored(ctx: StepContext, before: LeaseId | None) -> None:
    """Begin the promise if the vote that the disk has now is a new one."""
    vote = ctx.disk.durable.vote
    if vote is None or vote == before:
        return
    promise(ctx, ctx.disk.durable.promise_us)
    if vote == ctx.voter_state.given_up:
        ctx.voter_state = ctx.voter_state._replace(freed=True)
    if vote.node != ctx.instance.node:
        log(ctx, LogEvent.GRANTED, vote)


def renew(ctx: StepContext, advertised: AdvertisedState) -> None:
    """Prolong the promise if this heartbeat names the lease that has this node's stored vote (L8)."""
    disk = ctx.disk
    if (
        advertised.lease_id is not None
        and advertised.lease_id == disk.durable.vote == disk.wanted.vote
        and advertised.lease_state in CLAIMS
    ):
        promise(ctx, advertised.promise_us)
        ctx.answers = advertised.lease_state is LeaseState.HOLDER
        former_holders.copy(ctx, advertised)


def promise(ctx: StepContext, promise_us: int) -> None:
    """Extend the promise to `promise_us` from now; never shorten it."""
    if not ctx.instance.mutation_flags.promise_outlasts_lease:
        promise_us //= 2
    until = max(ctx.voter_state.promise_until, ctx.now + promise_us)
    ctx.voter_state = ctx.voter_state._replace(promise_until=until, promise_us=promise_us)


def regain_trust(ctx: StepContext) -> None:
    """Let this node vote again after it has lost its state (L9), from the highest term and the longest promise.

    Every majority must include a heard peer that remembers: that one knows each vote and entry to which this node may
    have contributed. If too few remember, all other voters together know whatever is still known.
    """
    voters, heard, flags = ctx.files.voters, ctx.heard.values(), ctx.instance.mutation_flags
    forgetful = {node for node, one in ctx.heard.items() if one.reason in MAY_HAVE_FORGOTTEN and flags.trusted_vouch}
    unheard = voters.weights.keys() - ctx.heard.keys()
    # A candidate may count a forgotten vote until `grants_from`, and what is heard may be L old.
    is_late = ctx.is_due(ctx.instance.grants_from + ctx.files.settings.lease_us)
    is_vouched_for = is_late and not voters.has_majority(unheard | forgetful)
    if not ctx.instance.counter_stored or not (is_vouched_for or unheard <= {ctx.instance.node}):
        return
    if peers.accepted_elsewhere(ctx) is not None:
        # This node may have been among the majority that accepted this entry: it accepts the entry again first
        # (config/member.py).
        return
    longest = max((advertised.vote_promise_us for advertised in heard), default=0)
    term = max((ctx.voter_state.term, *(advertised.term for advertised in heard)))
    ctx.instance = ctx.instance._replace(grants_from=max(ctx.instance.grants_from, ctx.now + longest))
    ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(vote=None, floor=term, trusted=True, in_doubt=True))
    former_holders.learn(ctx, heard)
