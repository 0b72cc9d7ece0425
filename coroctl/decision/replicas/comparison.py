"""Decide as a holder whether its copy of the data has every acknowledged commit (R3), and whom it waits for.

A commit is on k + 1 of N copies, so any N - k copies include one that has it. If none of these is ahead of the holder,
the holder has it, too. docs/internals/replication.md has the whole argument.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import Alarm, LogEvent
from coroctl.decision.lease import peers
from coroctl.decision.lease_types import Reason
from coroctl.decision.log import alarm, log, over
from coroctl.decision.replicas import in_force
from coroctl.decision.replicas.own_copy import STILL_ABLE, is_ahead, is_asked, is_in_doubt
from coroctl.decision.settings import SECOND
from coroctl.model import Stale

if TYPE_CHECKING:
    from coroctl.decision.replicas.types import DataPosition, Replication
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

    Positions = dict[NodeId, DataPosition | None]

PATIENCE_US = 5 * SECOND
"""How long a holder waits for a position that it would like to have (R5), or for the mark that it owes (R10)."""
ALARM_US = 3 * SECOND


def own_term(ctx: StepContext) -> int:
    assert ctx.claim.lease_id is not None
    return ctx.claim.lease_id.term


def positions(ctx: StepContext) -> Positions:
    """Return the answers to this holder's question, its own included (R1)."""
    readings = {node: advertised.replica.reading for node, advertised in ctx.heard.items()}
    readings[ctx.instance.node] = ctx.replica.reading
    return {
        node: reading.position
        for node, reading in readings.items()
        if reading is not None and reading.term == own_term(ctx) and is_asked(ctx, node)
    }


def review(ctx: StepContext) -> None:
    """As a holder that has not begun its promotion, note whom it waits for. Raise an alarm if the wait lasts."""
    if ctx.files.settings.replica_sync is None or ctx.role_change.has_resources:
        return
    if not ctx.replica.asking_since:
        ctx.replica = ctx.replica._replace(asking_since=ctx.now)
    note_copies_ahead(ctx)
    waits_for = awaited(ctx) if ctx.environment.unfit in STILL_ABLE else ()
    if waits_for != ctx.replica.waits_for:
        ctx.replica = ctx.replica._replace(waits_for=waits_for)
        over(ctx, Alarm.POSITIONS)
    if waits_for and ctx.is_due(ctx.replica.asking_since + ALARM_US):
        alarm(ctx, Alarm.POSITIONS, " ".join(map(str, waits_for)))


def note_copies_ahead(ctx: StepContext) -> None:
    """Remember the nodes that answer with a newer position than this holder's, for an answer can be withdrawn."""
    known = positions(ctx)
    if ctx.instance.node in known:
        ahead = {node for node, position in known.items() if is_ahead(ctx, position, known[ctx.instance.node])}
        if not ahead <= ctx.replica.were_ahead:
            ctx.replica = ctx.replica._replace(were_ahead=ctx.replica.were_ahead | ahead)


def awaited(ctx: StepContext) -> tuple[NodeId, ...]:
    """Return the nodes that keep this holder from being confirmed; none if it has the newest data."""
    now, me, known = in_force.replication(ctx), ctx.instance.node, positions(ctx)
    if now is None or me not in known:
        return (me,)
    not_ahead = {node for node, position in known.items() if not is_ahead(ctx, position, known[me])}
    if missing := lacking(ctx, now, known, not_ahead) - ctx.replica.abandoned - {me}:
        return tuple(sorted(missing))
    wanted = tuple(node for node in now.copies if node not in not_ahead and is_worth_waiting_for(ctx, node, now))
    return () if not wanted or ctx.is_due(ctx.replica.asking_since + PATIENCE_US) else wanted


def lacking(ctx: StepContext, now: Replication, known: Positions, not_ahead: set[NodeId]) -> set[NodeId]:
    """Return the nodes whose answers R3 still needs."""
    flags, copies = ctx.instance.mutation_flags, set(now.copies)
    usable = {node for node in not_ahead if known[node] is not None or not flags.only_usable_copies}
    too_few = len(usable & copies) < (len(copies) - now.sync if now.sync else 1) and flags.enough_positions
    missing = in_force.last_masters(ctx, now) - usable if flags.stale_copy_does_not_count else set()
    if too_few or has_doubt(ctx):
        missing |= copies - not_ahead
    if too_few and now.master and now.master not in usable and flags.last_master_vouches:
        missing |= copies if now.master == ctx.instance.node else {now.master}
    # A daemon that restarts withdraws its answer, but its copy still has the commits that a promotion would overwrite.
    reachable = known.keys() | (ctx.replica.were_ahead & ctx.heard.keys())
    return missing if now.sync else missing | (reachable - not_ahead)


def majority_remembers(ctx: StepContext) -> bool:
    """Return True if this node and a majority with it have run, and had no doubt, since it last saw a master (R9)."""
    seen_at = ctx.replica.master_changed_at - ctx.files.settings.promise_us  # A master is missed only after a while.
    steady = {node for node, one in ctx.heard.items() if ctx.peers[node].since <= seen_at and not one.replica.in_doubt}
    return seen_at > 0 and not is_in_doubt(ctx) and ctx.files.voters.has_majority(steady | {ctx.instance.node})


def has_doubt(ctx: StepContext) -> bool:
    """Return True if the cluster may have forgotten an entry (R9)."""
    doubts = is_in_doubt(ctx) or any(advertised.replica.in_doubt for advertised in ctx.heard.values())
    return doubts and not majority_remembers(ctx) and ctx.instance.mutation_flags.doubt_needs_all


def is_worth_waiting_for(ctx: StepContext, node: NodeId, now: Replication) -> bool:
    """Return True if a reachable node may have writes that R3 does not protect (R5)."""
    advertised, given_up = ctx.heard.get(node), ctx.voter_state.given_up
    if advertised is None or advertised.stopping or node in ctx.replica.abandoned:
        return False
    if not now.sync or not majority_remembers(ctx):
        return True
    handed_over = ctx.claim.former_has_stopped and given_up is not None and given_up.node == node
    # A former holder that has a reading was never master.
    return handed_over and advertised.replica.able and advertised.replica.reading is None


def has_newest_data(ctx: StepContext) -> bool:
    """Return True if this holder may be master, and has passed the comparison."""
    if ctx.environment.unfit is not None or ctx.replica.reading is None or ctx.role_change.cleaning:
        return False
    return ctx.operations.settled and peers.hears_majority(ctx) and not awaited(ctx)


def confirming_entry(ctx: StepContext, now: Replication) -> Replication | None:
    """Return what this holder must have decided to be confirmed (R12); None if it has that, or may not be master."""
    reading, me = ctx.replica.reading, ctx.instance.node
    if reading is None or not has_newest_data(ctx) or not ctx.instance.mutation_flags.entry_before_serving:
        return None
    # If the first start of a new cluster fails, no operator has to give up data that never existed.
    stays = now.master == me or (not now.master and reading.position is None)
    wanted = now if stays else in_force.not_alone(now)._replace(master=me)
    if has_doubt(ctx) and reading.position is not None and reading.position.data_term:
        wanted = wanted._replace(others=Stale.REJOINING)
    return None if wanted == now and ctx.decided.ballot.term == own_term(ctx) else wanted


def confirm(ctx: StepContext) -> bool:
    """Return True if the promotion may begin now, and log the position with which it does."""
    if ctx.files.settings.replica_sync is None:
        return True
    reading, now, change = ctx.replica.reading, ctx.decided.replication, ctx.operations.change
    if reading is None or not has_newest_data(ctx):
        return False
    is_pending = (
        change is not None and change.proposal is not None and change.proposal.entry.ballot > ctx.decided.ballot
    )
    if is_pending or now is None or confirming_entry(ctx, now) is not None:
        return False
    ctx.replica = ctx.replica._replace(confirmed_without=ctx.replica.abandoned)
    log(ctx, LogEvent.NEWEST_DATA, str(reading.position or "none"), ctx.now - ctx.replica.asking_since)
    return True


def term_of_newer_data(ctx: StepContext) -> int:
    """Return the highest data term that was reported, unless it is below this holder's term (R7); else 0."""
    if not ctx.replica.asking_since or not ctx.instance.mutation_flags.terms_above_data:
        return 0
    highest = max((position.data_term for position in positions(ctx).values() if position is not None), default=0)
    first_taken = own_term(ctx) if ctx.instance.mutation_flags.term_is_opened_once else own_term(ctx) + 1
    return highest if highest >= first_taken else 0


def raise_term_above(ctx: StepContext, data_term: int) -> None:
    """Make the next term higher than the data's (R7). Unless this lease has opened that, a master was forgotten."""
    ctx.voter_state = ctx.voter_state._replace(term=max(ctx.voter_state.term, data_term))
    if data_term > own_term(ctx) or not (ctx.replica.master_changed_at or ctx.claim.resumed):
        ctx.disk = ctx.disk._replace(wanted=ctx.disk.wanted._replace(in_doubt=True))


def must_yield(ctx: StepContext) -> bool:
    """Return True if this holder hands over at once to a newer copy (R5). An operator's change is answered first."""
    change = ctx.operations.change
    return ctx.environment.unfit is Reason.BEHIND and (change is None or not change.edit.request)


def abandon(ctx: StepContext, node: NodeId) -> str:
    """Give up the data of a node that this holder waits for. Return why that is refused; empty if it is done."""
    if node == ctx.instance.node:
        return "that node holds the lease, and cannot serve without its own position"
    if node not in ctx.replica.waits_for:
        return "the holder of the lease does not wait for that node's data"
    ctx.replica = ctx.replica._replace(abandoned=ctx.replica.abandoned | {node})
    log(ctx, LogEvent.DATA_ABANDONED, node)
    return ""
