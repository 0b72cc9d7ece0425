"""Handle the configuration as the holder: which entry the cluster decides next, and what operators are answered.

entries.md has the rules and their argument. A change that cannot be made is withdrawn by deciding the former entry
again, under a higher ballot. Only then is "refused" answered, so that no later holder can bring the change back (P3).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import LARGEST_PRIO
from coroctl.decision.actions import Alarm, EditFile, LogEvent
from coroctl.decision.config import closed_ports, member, needed_nodes, requests
from coroctl.decision.lease import eligibility, peers
from coroctl.decision.lease_types import NOBODY, Ballot, Proposal
from coroctl.decision.log import alarm, log, over
from coroctl.decision.operator_requests import Answer, ChangeKind, Edit, Verdict
from coroctl.decision.replicas import in_force, marks
from coroctl.decision.settings import SECOND
from coroctl.decision.state import Change

if TYPE_CHECKING:
    from coroctl.decision.lease_types import Entry, Identity, Weights
    from coroctl.decision.settings import Settings
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

STAGE_US = 5 * SECOND
INHERITED_US = SECOND
"""How long a holder tries to complete an entry that cannot have been decided. A failover may be waiting (R12)."""
ALARM_US = 3 * SECOND
LOAD_US = 15 * SECOND
"""How long a majority may take to load a proposed file. It takes longer if somebody edits the file meanwhile."""
RAISE_AGAIN_US = 5 * SECOND
OUTRANKED_US = 30 * SECOND
"""Somebody who edits the file by hand has this long to bring it from the first node to the others."""
OF_ITS_OWN_ACCORD = Edit(ChangeKind.PRIORITY, NOBODY)


def manage(ctx: StepContext) -> None:
    """Do what the holder must do about the configuration after each event."""
    operations = ctx.operations
    if operations.change is not None:
        if operations.change.proposal is not None:
            advance(ctx, operations.change, operations.change.proposal.entry)
    elif not operations.settled:
        settle(ctx)
    elif is_known(ctx):
        following = closed_ports.next_entry(ctx) or next_entry(ctx)
        if following is not None:
            propose(ctx, following)
        elif (edit := next_marks(ctx)) is not None:
            begin(ctx, edit, ctx.instance.node)
        elif (replication := marks.next_step(ctx)) is not None:
            propose(ctx, ctx.decided._replace(replication=replication))
        elif not ctx.files.settings.read_only and is_outranked(ctx):
            raise_version(ctx)
        else:
            raise_priority(ctx)
            supersede_abandoned(ctx)
    if Alarm.NOT_ACCEPTED in ctx.alarms and ctx.operations.settled and ctx.operations.change is None:
        over(ctx, Alarm.NOT_ACCEPTED)


# What the holder proposes of its own accord


def settle(ctx: StepContext) -> None:
    """Once a majority has voted for this lease, propose the newest entry that one of its nodes has accepted (C4)."""
    voted = supporters(ctx)
    if not ctx.files.voters.has_majority(voted):
        return
    ctx.operations = ctx.operations._replace(settled=True)
    every = (entry for node, entry in peers.accepted_entries(ctx).items() if node in voted)
    # Of two copies of one entry, the incomplete one may have lost a mark.
    newest = max(every, key=lambda one: (one.ballot, one.replication is not None), default=ctx.decided)
    if newest.ballot > ctx.decided.ballot and ctx.instance.mutation_flags.former_first:
        propose(ctx, newest, unaware_voters(ctx))


def unaware_voters(ctx: StepContext) -> frozenset[NodeId]:
    """Return the voters that have accepted no undecided entry. They accept none of an earlier term any more."""
    aware = {node for node, entry in peers.accepted_entries(ctx).items() if entry.ballot > ctx.decided.ballot}
    return frozenset(supporters(ctx) - aware)


def gives_up(ctx: StepContext, change: Change, entry: Entry) -> bool:
    """Withdraw a former holder's entry that is not accepted, if no entry can have been decided meanwhile (C4).

    Nodes with a file of their own, or with a full disk, may never accept it. Return True if it is withdrawn.
    """
    if change.unaware is None:
        return False
    unaware, voters = change.unaware | unaware_voters(ctx), ctx.files.voters
    if unaware != change.unaware:
        ctx.operations = ctx.operations._replace(change=change._replace(unaware=unaware))
    may_be_decided = voters.has_majority(voters.weights.keys() - unaware)
    if may_be_decided and ctx.instance.mutation_flags.former_unless_undecided:
        return False
    if not ctx.is_due(change.since + INHERITED_US):
        return False
    ctx.operations = ctx.operations._replace(change=None)
    if entry[1:] != ctx.decided[1:]:
        log(ctx, LogEvent.WITHDRAWN, entry.identity)
        propose(ctx, ctx.decided)
    return True


def supersede_abandoned(ctx: StepContext) -> None:
    """Decide the current entry again if a node has an undecided change that the next holder would complete (C4).

    The proposal changes nothing, so all voters count as unaware: `gives_up` drops it before it holds up other work.
    """
    decided = ctx.decided
    is_abandoned = any(
        decided.ballot < entry.ballot < last_ballot(ctx) and entry.identity != decided.identity
        for entry in peers.accepted_entries(ctx).values()
    )
    if is_abandoned and ctx.operations.change is None and ctx.is_due(ctx.operations.raise_at):
        ctx.operations = ctx.operations._replace(raise_at=ctx.now + RAISE_AGAIN_US)
        propose(ctx, decided, unaware=frozenset(ctx.files.voters.weights))


def propose(ctx: StepContext, entry: Entry, unaware: frozenset[NodeId] | None = None) -> None:
    """Propose an entry to all nodes. No operator waits for an answer."""
    votes = entry.votes or ctx.decided.votes  # empty: from a staged file of release 0.1
    proposal = proposal_of(ctx, entry._replace(votes=votes))
    change = Change(OF_ITS_OWN_ACCORD, ctx.instance.node, 0, ctx.now, proposal, unaware=unaware)
    ctx.operations = ctx.operations._replace(change=change)
    if not member.needs_no_file(ctx, entry):
        log(ctx, LogEvent.PROPOSED, entry.identity)


def last_ballot(ctx: StepContext) -> Ballot:
    """Return the highest ballot that this holder has used."""
    assert ctx.claim.lease_id is not None
    return Ballot(ctx.claim.lease_id.term, ctx.instance.incarnation >> peers.COUNTER_SHIFT, ctx.operations.ballot_count)


def proposal_of(ctx: StepContext, entry: Entry) -> Proposal:
    """Return a proposal of the entry under this lease's next ballot, which is higher than all ballots before it."""
    ctx.operations = ctx.operations._replace(ballot_count=ctx.operations.ballot_count + 1)
    source = NOBODY if member.is_here(ctx, entry.identity) else member.source_of(ctx, entry.identity)
    return Proposal(entry._replace(ballot=last_ballot(ctx)), source or ctx.instance.node)


def next_entry(ctx: StepContext) -> Entry | None:
    """Return the entry to propose next: a file that a majority has loaded by hand (C8), or one more step towards the
    votes of the decided file (C5).
    """
    decided = ctx.decided
    loaded = loaded_files(ctx)
    wanted = max(loaded, key=lambda one: (is_wanted(ctx, one), one.identity != decided.identity, one.identity))
    if is_wanted(ctx, wanted):
        is_new = wanted.identity != decided.identity
        replication = in_force.with_file(ctx, wanted.replication, is_new=is_new)
        if not is_new:
            replication = decided.replication or replication
        entry = wanted._replace(votes=toward(ctx, wanted.votes), replication=replication).with_fenced(decided.fenced)
        if entry[1:] != decided[1:]:
            return entry
    return None if decided.ballot.term else decided


def loaded_files(ctx: StepContext) -> list[Entry]:
    return [ctx.files.loaded, *(one.loaded for one in ctx.heard.values() if one.loaded is not None)]


def is_wanted(ctx: StepContext, entry: Entry) -> bool:
    """Return True if what a loaded file says must become the cluster's configuration.

    Somebody who edits the file on all nodes may forget to raise its version. Two files of one version never replace
    each other in turns: each would need a majority by the votes of both.
    """
    decided = ctx.decided.identity
    if entry.identity == decided:
        return True
    if entry.identity.version < decided.version:
        return False
    having, lists = peers.having(ctx, entry.identity), {ctx.decided.votes, entry.votes}
    if entry.identity.version == decided.version:
        # The votes that count may still be moving towards those of the decided file: that file's votes count, too.
        lists |= {one.votes for one in loaded_files(ctx) if one.identity == decided}
    return all(peers.voters_of(ctx, votes).has_majority(having) for votes in lists)


def toward(ctx: StepContext, wanted: Weights) -> Weights:
    """Return the votes that count, moved by one vote towards the wanted ones.

    They stay if every step would cost this holder its majority. A node that is added counts once it is heard.
    """
    now, then, voted = dict(ctx.decided.votes), dict(wanted), supporters(ctx)
    if not ctx.instance.mutation_flags.one_vote_at_a_time:
        return wanted
    steps = []
    for node in now.keys() | then.keys():
        more = then.get(node, 0) - now.get(node, 0)
        if more < 0 or (more and (node in ctx.heard or node in voted)):
            # What helps the holder goes first, then the node that is furthest behind, and the holder's own votes last.
            share = now.get(node, 0) / then[node] if more > 0 else 0
            steps.append(((more > 0) != (node in voted), share, node == ctx.instance.node, node, 1 if more > 0 else -1))
    for *_, node, by in sorted(steps):
        moved = {**now, node: now.get(node, 0) + by}
        votes = tuple(sorted((one, count) for one, count in moved.items() if count))
        if votes and peers.voters_of(ctx, votes).has_majority(voted):
            return votes
    return ctx.decided.votes


def supporters(ctx: StepContext) -> set[NodeId]:
    """Return the nodes that have voted for this lease, this node included."""
    return {ctx.instance.node, *(node for node, one in ctx.heard.items() if one.vote == ctx.claim.lease_id)}


def is_known(ctx: StepContext) -> bool:
    """Return True if voters of majority weight have the decided entry on disk."""
    decided, voted = ctx.decided, supporters(ctx)
    know = {node for node, one in ctx.heard.items() if node in voted and one.decided.ballot >= decided.ballot}
    if ctx.disk.durable.decided.ballot >= decided.ballot:
        know.add(ctx.instance.node)
    return ctx.files.voters.has_majority(know) or not ctx.instance.mutation_flags.known_before_next


# What operators ask for


def why_not_now(ctx: StepContext) -> str:
    """Return why no change can begin now; empty if one can."""
    if not ctx.operations.settled:
        return "the new lease holder is still completing its predecessor's change"
    if ctx.operations.change is not None:
        return "another change is under way"
    if ctx.files.loaded.identity != ctx.decided.identity:
        return "the lease holder has not loaded the cluster's file"
    return "" if is_known(ctx) else "the last change is not yet known to a majority"


def begin(ctx: StepContext, edit: Edit, origin: NodeId) -> None:
    """Have the loaded file edited. The result comes back to `edited` or `edit_failed`."""
    number = ctx.number()
    ctx.operations = ctx.operations._replace(change=Change(edit, origin, number, ctx.now))
    # Otherwise a file that a few nodes have loaded by hand could later undo the change.
    above = max((advertised.identity.version for advertised in ctx.heard.values()), default=0)
    ctx.do(EditFile(number, edit, ctx.files.loaded.identity, above))


def edited(ctx: StepContext, number: int, identity: Identity, settings: Settings) -> None:
    """Propose the edited file to all nodes, this one included, or refuse the change."""
    change, own = ctx.operations.change, ctx.files.loaded.identity
    if change is None or change.number != number or ctx.claim.lease_id is None:
        return
    peers.find_heard(ctx)
    after = settings.entry.with_fenced(ctx.decided.fenced)
    why = ""
    if identity.version <= own.version or own != ctx.decided.identity:
        why = "the configuration has changed meanwhile"
    elif not peers.voters_of(ctx, after.votes).has_majority({*ctx.heard, ctx.instance.node}):
        why = "the reachable nodes would not be a majority"
    if why := why or needed_nodes.objection(ctx, settings):
        conclude(ctx, change, Verdict.REFUSED, why)
        return
    ctx.files = ctx.files._replace(fetched=identity)
    replication = marks.after_edit(ctx, change.edit, settings)
    proposal = proposal_of(
        ctx, after._replace(identity=identity, votes=toward(ctx, after.votes), replication=replication)
    )
    ctx.operations = ctx.operations._replace(change=change._replace(proposal=proposal, after=settings, since=ctx.now))
    log(ctx, LogEvent.PROPOSED, identity)


def edit_failed(ctx: StepContext, number: int, why: str) -> None:
    """Refuse the change for certain: it was not proposed to any node."""
    change = ctx.operations.change
    if change is not None and change.proposal is None and change.number == number:
        conclude(ctx, change, Verdict.REFUSED, why)


def advance(ctx: StepContext, change: Change, entry: Entry) -> None:
    """Have the entry decided, or withdraw it; then answer the operator."""
    if ctx.decided.ballot < entry.ballot:
        if not may_decide(ctx, change, entry):
            wait(ctx, change, entry)
            return
        is_news = not member.needs_no_file(ctx, entry)
        closed_ports.log_decision(ctx, entry)
        peers.learn_decision(ctx, entry)
        if is_news:
            log(ctx, LogEvent.COMMITTED, entry.identity)
    if change.why:
        conclude(ctx, change, Verdict.REFUSED, change.why)
    elif change.after is None or costs_the_role(ctx) or change.after.member(change.origin) is None:
        # A node that has asked for its own removal cannot be reached once the file is loaded.
        conclude(ctx, change, Verdict.OK, "")
    elif is_known(ctx) and ctx.files.voters.has_majority(peers.having(ctx, entry.identity)):
        if change.edit.verb is ChangeKind.PROMOTE:
            ctx.claim = ctx.claim._replace(forced=change.edit.node)
        conclude(ctx, change, Verdict.OK, "")
    elif ctx.is_due(change.since + LOAD_US):
        conclude(ctx, change, Verdict.UNKNOWN, "the change is committed, but a majority has not loaded it yet")


def costs_the_role(ctx: StepContext) -> bool:
    """Return True if the decided change suspends this master, or takes its priority or votes: it will hand over.

    The master answers before that, since no node can answer afterwards.
    """
    return ctx.role_change.has_resources and (eligibility.is_out_of_service(ctx) or eligibility.without_priority(ctx))


def accepted(ctx: StepContext, entry: Entry) -> set[NodeId]:
    """Return the nodes that have accepted exactly this entry."""
    return {node for node, one in peers.accepted_entries(ctx).items() if one.ballot == entry.ballot}


def may_decide(ctx: StepContext, change: Change, entry: Entry) -> bool:
    """Return True if enough nodes have accepted the entry (C3).

    A new file must be on every member, too. The master's own change waits for that no longer than 5 s.
    """
    have, after = accepted(ctx, entry), None if change.why else change.after
    if not ctx.instance.mutation_flags.staging:
        return ctx.instance.node in have
    lists = [ctx.decided.votes, entry.votes, *([after.entry.votes] if after is not None else [])]
    if not all(peers.voters_of(ctx, votes).has_majority(have) for votes in lists):
        return False
    if after is None:
        return True
    missing = members_without(ctx, have, after)
    if not missing:
        over(ctx, Alarm.NOT_STAGED)
        return True
    if change.edit.request or ctx.now < change.since + STAGE_US:
        return False
    alarm(ctx, Alarm.NOT_STAGED, " ".join(str(node) for node in sorted(missing)))
    return True


def members_without(ctx: StepContext, have: set[NodeId], after: Settings) -> set[NodeId]:
    """Return the members that corosync lists here and that lack the new file, except those that cannot accept it.

    The latter are about to stop, or have voted in a later term than the holder's.
    """
    assert ctx.claim.lease_id is not None
    term = ctx.claim.lease_id.term
    unable = {node for node, peer in ctx.peers.items() if peer.advertised is not None and peer.advertised.stopping}
    unable |= {
        node for node, advertised in ctx.heard.items() if advertised.vote is not None and advertised.vote.term > term
    }
    return {one.node for one in after.members if one.node in ctx.environment.members} - have - unable


def wait(ctx: StepContext, change: Change, entry: Entry) -> None:
    """Wait until enough nodes accept the entry. After 5 s, withdraw an edited file, and settle any other entry anew."""
    if ctx.is_due(change.since + ALARM_US + (STAGE_US if change.after else 0)):
        missing = {node for node, _ in (*ctx.decided.votes, *entry.votes)} - accepted(ctx, entry)
        alarm(ctx, Alarm.NOT_ACCEPTED, " ".join(map(str, sorted(missing))))
    if change.after is None and entry.votes == ctx.decided.votes and member.needs_no_file(ctx, entry):
        return  # Any majority can accept it. Under a new ballot, slow disks would have to begin again.
    if change.after is not None and (fencing := closed_ports.next_entry(ctx)) and fencing.fenced != entry.fenced:
        withdraw(ctx, change, fencing, change.why or "a node has to be fenced first")
        return
    if gives_up(ctx, change, entry) or not ctx.is_due(change.since + STAGE_US):
        return
    if change.after is None:
        # Nodes that had accepted the entry may be gone. If it was decided, any majority knows it: ask the present one
        # anew.
        ctx.operations = ctx.operations._replace(change=None, settled=False)
    elif not change.why:
        withdraw(ctx, change, ctx.decided, why_not_accepted(ctx, entry, change.after))


def withdraw(ctx: StepContext, change: Change, former: Entry, why: str) -> None:
    """Propose an entry with the former file in place of the edited one."""
    proposal = proposal_of(ctx, former)
    ctx.operations = ctx.operations._replace(change=change._replace(proposal=proposal, why=why))
    if change.proposal is not None and not change.why:
        log(ctx, LogEvent.WITHDRAWN, change.proposal.entry.identity)


def why_not_accepted(ctx: StepContext, entry: Entry, after: Settings) -> str:
    """Return the reason for refusing a change that was not accepted in time."""
    missing = members_without(ctx, accepted(ctx, entry), after)
    if missing:
        names = ", ".join(str(node) for node in sorted(missing))
        return f"not stored in time by node{'s' if len(missing) > 1 else ''} {names}: check coroctl events there"
    return "the nodes that stored it are not a majority of both the old and the new node list"


def conclude(ctx: StepContext, change: Change, verdict: Verdict, why: str) -> None:
    """End the change, so that the next one may begin, and answer the operator if there is one."""
    ctx.operations = ctx.operations._replace(change=None)
    if change.edit.request:
        requests.answer(ctx, change.origin, Answer(change.edit.request, verdict, why))
    elif verdict is not Verdict.OK:
        ctx.operations = ctx.operations._replace(raise_at=ctx.now + RAISE_AGAIN_US)


# The master's own


def next_marks(ctx: StepContext) -> Edit | None:
    """Return the edit that writes the marks to the file, if it is needed and can be made now."""
    edit = None if ctx.files.settings.read_only else marks.next_edit(ctx)
    return edit if edit is not None and ctx.is_due(ctx.operations.raise_at) and not why_not_now(ctx) else None


def is_outranked(ctx: StepContext) -> bool:
    """Return True if a minority has had a higher version than the cluster's for half a minute."""
    operations, decided = ctx.operations, ctx.decided.identity
    if all(advertised.identity.version <= decided.version for advertised in ctx.heard.values()):
        if operations.outranked_at:
            ctx.operations = operations._replace(outranked_at=0)
        return False
    since = operations.outranked_at or ctx.now
    ctx.operations = operations._replace(outranked_at=since)
    return ctx.is_due(max(since + OUTRANKED_US, operations.raise_at)) and not why_not_now(ctx)


def raise_version(ctx: StepContext) -> None:
    """Give the cluster's file the highest version of all: corosync does not start beside a higher one than its own."""
    own = ctx.files.settings.member(ctx.instance.node)
    if own is not None:
        begin(ctx, Edit(ChangeKind.PRIORITY, own.node, own.prio), own.node)


def raise_priority(ctx: StepContext) -> None:
    """Give the master the highest priority, unless it has that already, or failback is on."""
    operations, settings = ctx.operations, ctx.files.settings
    if operations.priority_raised or not ctx.role_change.serving or ctx.role_change.demoting:
        return
    own = settings.member(ctx.instance.node)
    if settings.failback or own is None or settings.preferred() == own.node:
        ctx.operations = operations._replace(priority_raised=True)
    elif ctx.is_due(operations.raise_at) and not why_not_now(ctx):
        begin(ctx, Edit(ChangeKind.PRIORITY, own.node, min(settings.largest(), LARGEST_PRIO) + 1), own.node)
