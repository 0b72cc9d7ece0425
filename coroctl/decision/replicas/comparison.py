"""Decide as a holder whether its copy of the data has every acknowledged commit (R3), and whom it waits for.

A commit is on k + 1 of N copies, so any N - k copies include one that has it. If none of these is ahead of the holder,
the holder has it, too. docs/internals/replication.md has the whole argument.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import Alarm, LogEvent
from coroctl.decision.lease_types import Reason
from coroctl.decision.log import alarm, log, over
from coroctl.decision.replicas import in_force
from coroctl.decision.replicas.own_copy import STILL_ABLE, is_ahead, is_asked
from coroctl.decision.settings import SECOND
from coroctl.model import Stale

if TYPE_CHECKING:
    from coroctl.decision.replicas.types import DataPosition, Replication
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

    Positions = dict[NodeId, DataPosition | None]

PATIENCE_US = 5 * SECOND
"""How long a holder waits for a position that it would like to have (R5), and for the cluster's file (R8)."""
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
    waits_for = awaited(ctx) if ctx.environment.unfit in STILL_ABLE else ()
    if waits_for != ctx.replica.waits_for:
        ctx.replica = ctx.replica._replace(waits_for=waits_for)
        over(ctx, Alarm.POSITIONS)
    if waits_for and ctx.is_due(ctx.replica.asking_since + ALARM_US):
        alarm(ctx, Alarm.POSITIONS, " ".join(map(str, waits_for)))


def awaited(ctx: StepContext) -> tuple[NodeId, ...]:
    """Return the nodes that keep this holder from being confirmed; none if it has the newest data."""
    now, me, known = in_force.replication(ctx), ctx.instance.node, positions(ctx)
    if now is None or me not in known:
        return (me,)
    not_ahead = {node for node, position in known.items() if not is_ahead(ctx, position, known[me])}
    flags = ctx.instance.mutation_flags
    usable = {node for node in not_ahead if known[node] is not None or not flags.only_usable_copies}
    missing = last_masters(ctx, now) - usable if flags.stale_copy_does_not_count else set()
    needed = len(now.copies) - now.sync if now.sync else 1
    if len(usable.intersection(now.copies)) < needed and flags.enough_positions:
        missing |= set(now.copies) - not_ahead
        if now.master and now.master not in usable and flags.last_master_vouches:
            missing |= set(now.copies) if now.master == me else {now.master}
    elif not missing - ctx.replica.abandoned:
        wanted = tuple(node for node in now.copies if node not in known and is_worth_waiting_for(ctx, node, now))
        return () if not wanted or ctx.is_due(ctx.replica.asking_since + PATIENCE_US) else wanted
    return tuple(sorted(missing - ctx.replica.abandoned - {me}))


def last_masters(ctx: StepContext, now: Replication) -> set[NodeId]:
    """Return the nodes that may alone have a commit (R10). A master of an earlier release goes by the file's marks."""
    return {one.master for one in (now, ctx.files.loaded.replication) if one and one.others is not Stale.OFF}


def is_worth_waiting_for(ctx: StepContext, node: NodeId, now: Replication) -> bool:
    """Return True if a node may have writes that R3 does not protect, and could get the role for them (R5)."""
    advertised, given_up = ctx.heard.get(node), ctx.voter_state.given_up
    if advertised is None or not advertised.replica.able or node in ctx.replica.abandoned:
        return False
    handed_over = ctx.claim.former_has_stopped and given_up is not None and given_up.node == node
    # A former holder that has a reading was never master.
    return (handed_over and advertised.replica.reading is None) or now.sync == 0


def has_newest_data(ctx: StepContext) -> bool:
    """Return True if this holder may be master, and has passed the comparison."""
    if ctx.environment.unfit is not None or ctx.replica.reading is None or ctx.role_change.cleaning:
        return False
    return not awaited(ctx) and not lacks_file(ctx)


def confirming_entry(ctx: StepContext, now: Replication) -> Replication | None:
    """Return what this holder must have decided to be confirmed (R12); None if it has that, or may not be master."""
    reading, me = ctx.replica.reading, ctx.instance.node
    if reading is None or not has_newest_data(ctx) or not ctx.instance.mutation_flags.entry_before_serving:
        return None
    # If the first start of a new cluster fails, no operator has to give up data that never existed.
    stays = now.master == me or (not now.master and reading.position is None)
    if stays and ctx.decided.ballot.term == own_term(ctx):
        return None
    return now if stays else in_force.not_alone(now)._replace(master=me)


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
    log(ctx, LogEvent.NEWEST_DATA, str(reading.position or "none"), ctx.now - ctx.replica.asking_since)
    return True


def lacks_file(ctx: StepContext) -> bool:
    """Return True if the cluster's file is, or may turn out to be, one that this holder needs and has not (R8)."""
    if ctx.files.settings.replica_sync is None or not ctx.instance.mutation_flags.copies_by_decided_file:
        return False
    change, loaded = ctx.operations.change, ctx.files.loaded.identity
    proposed = change.proposal.entry if change is not None and change.proposal is not None else ctx.decided
    if not ctx.operations.settled or loaded.version < max(ctx.decided.identity.version, proposed.identity.version):
        return True
    return ctx.decided.replication is None and loaded != ctx.decided.identity


def is_file_overdue(ctx: StepContext) -> bool:
    """Return True if this holder has waited for too long for the cluster's file, and for nothing else."""
    waits = lacks_file(ctx) and not ctx.replica.waits_for
    return waits and ctx.is_due(max(ctx.replica.asking_since, ctx.role_change.failed_at) + PATIENCE_US)


def term_of_newer_data(ctx: StepContext) -> int:
    """Return the highest data term that was reported, unless it is below this holder's term (R7); else 0."""
    if not ctx.replica.asking_since or not ctx.instance.mutation_flags.terms_above_data:
        return 0
    highest = max((position.data_term for position in positions(ctx).values() if position is not None), default=0)
    first_taken = own_term(ctx) if ctx.instance.mutation_flags.term_is_opened_once else own_term(ctx) + 1
    return highest if highest >= first_taken else 0


def must_yield(ctx: StepContext) -> bool:
    """Return True if this holder hands over at once to a newer copy (R5). An operator's change is answered first."""
    change = ctx.operations.change
    return ctx.environment.unfit is Reason.BEHIND and (change is None or not change.edit.request)


def lags(ctx: StepContext, node: NodeId) -> bool:
    """Return True if this master must not hand over to `node` yet, because that node has not caught up (R6)."""
    if ctx.files.settings.replica_sync is None or not ctx.instance.mutation_flags.hand_over_when_caught_up:
        return False
    return ctx.heard[node].replica.caught_up != own_term(ctx)


def note_caught_up(ctx: StepContext, term: int) -> None:
    """Take note of this node's own `status`. If a master's fails, no standby can tell its lag any more (R13)."""
    replica = ctx.replica
    if term != replica.caught_up:
        has_failed = ctx.role_change.has_resources and not term
        terms = {node: peer.advertised.replica.caught_up for node, peer in ctx.peers.items() if peer.advertised}
        before = (node for node in terms if has_failed and terms[node] != replica.caught_up)
        ctx.replica = replica._replace(caught_up=term, had_lagged=frozenset(before))


def would_wait(ctx: StepContext, node: NodeId) -> bool:
    """Return True if `node`, as the next holder, might have to wait for the data of this master (R13)."""
    now = in_force.replication(ctx)
    if now is None or not ctx.instance.mutation_flags.stays_for_stale_copy:
        return False
    can_tell = ctx.replica.caught_up == own_term(ctx)
    able = sum(one.replica.able for other, one in ctx.heard.items() if other in now.copies)
    is_spared = ctx.environment.unfit in (Reason.PING, Reason.CUT_OFF) and able >= len(now.copies) - now.sync
    is_behind = not is_spared and lags(ctx, node) and (can_tell or node in ctx.replica.had_lagged)
    return now.sync > 0 and (is_behind or bool(last_masters(ctx, now)))


def abandon(ctx: StepContext, node: NodeId) -> str:
    """Give up the data of a node that this holder waits for. Return why that is refused; empty if it is done."""
    if node == ctx.instance.node:
        return "that node holds the lease, and cannot serve without its own position"
    if node not in ctx.replica.waits_for:
        return "the holder of the lease does not wait for that node's data"
    ctx.replica = ctx.replica._replace(abandoned=ctx.replica.abandoned | {node})
    log(ctx, LogEvent.DATA_ABANDONED, node)
    return ""
