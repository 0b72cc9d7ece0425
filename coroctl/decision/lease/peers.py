"""Take heartbeats in, and track which nodes this node hears (L2-L4).

A peer's state is used for a decision only while both nodes hear *each other*: the peer's newest datagram echoes
something that this node sent within L. Terms, releases and decided entries are the exception: they stay true however
old the datagram is.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import Alarm, LogEvent
from coroctl.decision.lease import duplicate_nodeids, former_holders
from coroctl.decision.lease_types import Eligibility, LeaseState, MessageId, Proposal, eligibility_of
from coroctl.decision.log import alarm, log, over
from coroctl.decision.settings import SECOND, Voters
from coroctl.model import rank as by_priority

if TYPE_CHECKING:
    from coroctl.decision.lease_types import AdvertisedState, Ballot, Entry, Heartbeat, Identity, LeaseId, Weights
    from coroctl.decision.state import Peer, State, StepContext
    from coroctl.model import NodeId

COUNTER_SHIFT = 20
"""An incarnation is the stored counter, followed by random bits: a restored disk does not repeat an incarnation."""

LEAP = 1_000_000
"""A cluster that loses its master every other second needs weeks for so many terms."""

OWN_FILE_US = 3 * SECOND
"""Before the first decision, a node that may vote prefers its own file for this long (C6)."""

Rank = tuple[Eligibility, bool, int, int]
"""Eligibility, whether the node has loaded the preferred file, priority, negated node ID. The highest rank is best."""


def heard(ctx: StepContext, heartbeat: Heartbeat) -> bool:
    """Take a heartbeat in. Return True if it is from the accepted incarnation of a listed node, and the newest."""
    sender, advertised, me = heartbeat.sender, heartbeat.advertised, ctx.instance.node
    listed = sender in ctx.files.voters.weights or sender in contacts(ctx)
    if sender == me or not listed or leaps(ctx, sender, advertised):
        return False
    # Terms, releases and decisions are taken from any authentic datagram, since they never become untrue.
    if advertised.term > ctx.voter_state.term:
        ctx.voter_state = ctx.voter_state._replace(term=advertised.term)
    if advertised.given_up is not None:
        learn_release(ctx, advertised.given_up)
    learn_decision(ctx, advertised.decided)
    doubt_own_state(ctx, heartbeat)
    echo = own_sequence(ctx, heartbeat.echo.get(me))
    named = max(echo, own_sequence(ctx, heartbeat.hello.get(me)))
    known = ctx.peers.get(sender)
    if known is not None and duplicate_nodeids.is_duplicate(ctx, sender, known, heartbeat.incarnation, named):
        return False
    known = ctx.peers.get(sender)
    if known is not None and heartbeat.incarnation == known.incarnation:
        if heartbeat.sequence > known.sequence:
            accept(ctx, known, heartbeat, echo, named)
            return True
        return False
    # L3. The known incarnation named `known.named` at best; only a live other one can name what this node sent after
    # that, lately. A late datagram of a dead incarnation cannot, so it cannot push a live one out.
    fresh = known is not None and named > known.named and named >= ctx.now - ctx.files.settings.lease_us
    if known is None or fresh:
        peer = duplicate_nodeids.replaced(ctx, known, heartbeat.incarnation)
        if peer.neither:
            ctx.peers = {**ctx.peers, sender: peer}
            return False
        accept(ctx, peer, heartbeat, echo, named)
        return True
    stranger = MessageId(heartbeat.incarnation, heartbeat.sequence)
    ctx.peers = {**ctx.peers, sender: duplicate_nodeids.note_unknown_incarnation(ctx, known, stranger)}
    return False


def noticed(ctx: StepContext, sender: NodeId, message_id: MessageId) -> None:
    """Record a sign of life like a datagram of an incarnation that is not accepted yet: `hello` passes it on."""
    incarnation = message_id.incarnation
    known = ctx.peers.get(sender) or duplicate_nodeids.replaced(ctx, None, incarnation)
    is_accepted = known.advertised is not None and known.incarnation == incarnation
    if sender in contacts(ctx) and not is_accepted and not duplicate_nodeids.is_rival(ctx, sender, known, incarnation):
        known = ctx.peers.get(sender, known)
        ctx.peers = {**ctx.peers, sender: duplicate_nodeids.note_unknown_incarnation(ctx, known, message_id)}


def contacts(state: State | StepContext) -> frozenset[NodeId]:
    """Return the nodes to exchange heartbeats with: all nodes of the file, and the voters of each entry that may count.

    The node that this node has voted for is included: a removed master must hand its role over, or be silent first.
    """
    files, wanted = state.files, state.disk.wanted
    found = {member.node for member in files.settings.members}
    for entry in (wanted.decided, files.staged, wanted.accepted):
        if entry is not None:
            found.update(node for node, _ in entry.votes)
    if wanted.vote is not None:
        found.add(wanted.vote.node)
    found.update(lease_id.node for lease_id in former_holders.awaited(state))
    return frozenset(found)


def leaps(ctx: StepContext, sender: NodeId, advertised: AdvertisedState) -> bool:
    """Return True if a node sends an impossibly high term: it is broken, and must not end all elections."""
    terms = [advertised.term, advertised.decided.ballot.term]
    terms += [
        entry.ballot.term for entry in (advertised.staged, advertised.proposal and advertised.proposal.entry) if entry
    ]
    if max(terms) <= ctx.voter_state.term + LEAP:
        return False
    alarm(ctx, Alarm.MAD_TERM, str(sender))
    ctx.environment = ctx.environment._replace(leapt_at=ctx.now)
    return True


def learn_decision(ctx: StepContext, decided: Entry) -> None:
    """Take over a newer decided entry at once, whichever node sends it, before any vote is counted (C2)."""
    mine = ctx.decided
    # Earlier releases have stored entries without `replication`, and pass them on (replication.md).
    completes = mine.replication is None and decided.replication is not None and decided.ballot.term > 0
    if decided.ballot < mine.ballot or (decided.ballot == mine.ballot and not completes):
        return
    accepted = ctx.disk.wanted.accepted
    if decided.replication is None and accepted is not None:
        if accepted.ballot == decided.ballot and accepted.replication is not None:
            decided = accepted
        elif accepted.ballot <= decided.ballot:  # The state file can have the former format again.
            ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(accepted=None))
    if decided.replication is None and ctx.files.loaded.replication is not None:  # It may have had a mark (R9).
        ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(in_doubt=True))
    go_by(ctx, decided)


def go_by(ctx: StepContext, decided: Entry) -> None:
    """Store `decided` as the decided entry, and count votes by it from now on."""
    before = ctx.decided.votes
    ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(decided=decided))
    if decided.votes != before:
        ctx.files = ctx.files._replace(voters=voters_of(ctx, decided.votes))
        log(ctx, LogEvent.VOTES, " ".join(f"{node}:{votes}" for node, votes in decided.votes))


def voters_of(ctx: StepContext, votes: Weights) -> Voters:
    return Voters.of(votes, majority=ctx.instance.mutation_flags.majority)


def own_sequence(ctx: StepContext, message_id: MessageId | None) -> int:
    """Return the sequence number of a message ID if it names this run of the daemon; 0 otherwise."""
    if message_id is None or message_id.incarnation != ctx.instance.incarnation:
        return 0
    return min(message_id.sequence, ctx.heartbeat.sequence)


def accept(ctx: StepContext, known: Peer, heartbeat: Heartbeat, echo: int, named: int) -> None:
    """Store a datagram that is the newest of its sender as the peer's present state."""
    advertised = heartbeat.advertised
    echoed_with_vote = known.echoed_with_vote
    if advertised.vote is not None and advertised.vote == ctx.claim.lease_id and echo > echoed_with_vote:
        echoed_with_vote = echo
    echoed = max(known.echoed, echo)
    mutual = echoed and echoed >= ctx.now - ctx.files.settings.lease_us
    peer = known._replace(
        sequence=heartbeat.sequence,
        named=max(known.named, named),
        echoed=echoed,
        echoed_with_vote=echoed_with_vote,
        advertised=advertised,
        stranger=known.stranger if known.advertised else None,
        heard_at=ctx.now if mutual else known.heard_at,
        echo_and_hello=(heartbeat.echo, heartbeat.hello),
    )
    ctx.peers = {**ctx.peers, heartbeat.sender: peer}


def learn_release(ctx: StepContext, given_up: LeaseId) -> None:
    """Free this node's vote if it is for exactly this lease (L1). Pass the release on if it is the newest."""
    voter_state = ctx.voter_state
    vote = ctx.disk.wanted.vote
    whole = ctx.instance.mutation_flags.release_matches_whole_lease_id
    if vote is not None and (vote == given_up if whole else vote.node == given_up.node) and not voter_state.freed:
        voter_state = ctx.voter_state = voter_state._replace(freed=True)
    if voter_state.given_up is None or given_up.term > voter_state.given_up.term:
        ctx.voter_state = voter_state._replace(given_up=given_up)


def doubt_own_state(ctx: StepContext, heartbeat: Heartbeat) -> None:
    """Distrust the state file if a peer knows another run of this node with a counter not below this run's (L9).

    Do so only while no grant is possible yet: past the hold-off this node is the established one, the other a clone.
    """
    message_id = heartbeat.echo.get(ctx.instance.node)
    if message_id is None or message_id.incarnation == ctx.instance.incarnation or ctx.now >= ctx.instance.grants_from:
        return
    if message_id.incarnation >> COUNTER_SHIFT >= ctx.instance.incarnation >> COUNTER_SHIFT:
        ctx.instance = ctx.instance._replace(grants_from=ctx.now + ctx.files.settings.promise_us)
        ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(trusted=False))
        if Alarm.STATE_LOST not in ctx.alarms:
            # Without its state, a node begins to count anew. That peers know a higher counter is then no second
            # problem.
            alarm(ctx, Alarm.OLDER_STATE)


def find_heard(ctx: StepContext) -> None:
    """Find out with which nodes this node exchanges heartbeats in both directions (L4): `ctx.heard`."""
    lease_us = ctx.files.settings.lease_us
    since = max(ctx.now - lease_us, 1)
    ctx.heard = {
        node: peer.advertised
        for node, peer in ctx.peers.items()
        if peer.echoed >= since and peer.advertised is not None
    }
    if ctx.heard:
        ctx.wake_at(min(ctx.peers[node].echoed for node in ctx.heard) + lease_us + 1)


def end_alarms(ctx: StepContext) -> None:
    """End the alarms about this node's state and about strange peers, once their causes are gone."""
    lately = ctx.now - ctx.files.settings.promise_us
    if ctx.disk.wanted.trusted and not ctx.disk.wanted.in_doubt and ctx.now >= ctx.instance.grants_from:
        over(ctx, Alarm.STATE_LOST, Alarm.OLDER_STATE)
    if ctx.environment.leapt_at < lately:
        over(ctx, Alarm.MAD_TERM)
    # Only one of each pair of duplicates is left.
    if all(peer.rival_at < lately or peer.alive_at < lately for peer in ctx.peers.values() if peer.rival):
        over(ctx, Alarm.TWINS)


def another_may_serve(ctx: StepContext) -> bool:
    return any(one.reason is None and not skips_comparison(ctx, node) for node, one in ctx.heard.items())


def having(ctx: StepContext, identity: Identity) -> set[NodeId]:
    """Return the nodes that have loaded that file, this node included."""
    found = {node for node, advertised in ctx.heard.items() if advertised.identity == identity}
    return found | {ctx.instance.node} if ctx.files.settings.identity == identity else found


def hears_majority(ctx: StepContext) -> bool:
    """Return True if this node and the voters that it hears are a majority."""
    return ctx.files.voters.has_majority({*ctx.heard, ctx.instance.node})


def newest_known(ctx: StepContext) -> Ballot:
    """Return the highest ballot that this node has accepted, or knows to be decided."""
    return max(entry.ballot for entry in (ctx.decided, ctx.files.staged, ctx.disk.wanted.accepted) if entry)


def own_accepted(ctx: StepContext) -> Entry | None:
    """Return the newest entry that this node has accepted, and has on disk."""
    staged, accepted = ctx.files.staged, ctx.disk.durable.accepted
    return accepted if accepted is not None and (staged is None or accepted.ballot > staged.ballot) else staged


def accepted_entries(ctx: StepContext) -> dict[NodeId, Entry]:
    """Return the newest entry that this node and each heard one has accepted, if any."""
    found = {ctx.instance.node: own_accepted(ctx)} | {node: one.staged for node, one in ctx.heard.items()}
    return {node: entry for node, entry in found.items() if entry is not None}


def accepted_elsewhere(ctx: StepContext) -> Proposal | None:
    """Return the newest entry that a heard node has accepted, if it is newer than every entry that this node knows."""
    found = (Proposal(entry, node) for node, entry in accepted_entries(ctx).items() if node in ctx.heard)
    top = max(found, key=lambda proposal: proposal.entry.ballot, default=None)
    return top if top is not None and top.entry.ballot > newest_known(ctx) else None


def skips_comparison(ctx: StepContext, node: NodeId) -> bool:
    """Return True if a heard node lacks `replica_position`. Its entry may not show that there are copies (R8)."""
    if ctx.files.settings.replica_sync is None or not ctx.instance.mutation_flags.vote_only_for_comparing:
        return False
    return node in ctx.heard and not ctx.heard[node].replica.compares


def with_preferred_file(ctx: StepContext) -> set[NodeId]:
    """Return the nodes whose file gives them precedence (C6)."""
    decided, since = ctx.decided, max(ctx.instance.holdoff_until, ctx.environment.able_since)
    if decided.ballot.term or not ctx.is_due(since + OWN_FILE_US):
        return having(ctx, decided.identity)
    # No holder has decided a file yet, so `decided` may name another one on each node.
    files = {node: one.identity for node, one in ctx.heard.items() if one.decided.votes == decided.votes}
    files[ctx.instance.node] = ctx.files.settings.identity
    for identity in files.values():
        if ctx.files.voters.has_majority(nodes := having(ctx, identity)):
            return nodes
    highest = max(identity.version for identity in files.values())
    return {node for node, identity in files.items() if identity.version == highest}


def rank(ctx: StepContext, node: NodeId, preferred: set[NodeId]) -> Rank:
    """Return a node's rank. C6: a file bars no node, but the nodes with the preferred one go first."""
    if node != ctx.instance.node:
        advertised = ctx.heard[node]
        eligibility = Eligibility.NONE if skips_comparison(ctx, node) else eligibility_of(advertised.reason)
        return (eligibility, node in preferred, *by_priority(advertised.prio, node))
    settings, holding = ctx.files.settings, ctx.claim.lease_state is LeaseState.HOLDER
    member = settings.member(node)
    # Only reasons against the address count for a holder; no other pushes it out.
    reason = ctx.environment.unfit if holding and not ctx.instance.stopping else ctx.environment.reason
    is_current = node in preferred or holding
    return (eligibility_of(reason), is_current, *by_priority(member.prio if member else 0, node))
