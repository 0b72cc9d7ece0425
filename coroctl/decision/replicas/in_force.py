"""Find out which N, k and marks count on this node (R8), and carry them from one entry to the next (R10)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.replicas.types import Commits
from coroctl.model import Stale

if TYPE_CHECKING:
    from coroctl.decision.lease_types import Entry
    from coroctl.decision.replicas.types import Replication
    from coroctl.decision.state import State, StepContext
    from coroctl.model import NodeId


def replication(state: State | StepContext) -> Replication | None:
    """Return what the decided entry says about the data, or else the loaded file; None if there is no database."""
    decided, loaded = state.disk.wanted.decided, state.files.loaded
    if not state.instance.mutation_flags.copies_by_decided_file:
        return loaded.replication
    if decided.replication is not None or loaded.replication is None:
        return decided.replication
    return loaded.replication if loaded.identity == decided.identity else not_alone(loaded.replication)


def mark(state: State | StepContext, node: NodeId) -> Stale:
    found = replication(state)
    return found.mark(node) if found is not None else Stale.OFF


def commits(state: State) -> Commits | None:
    """Return when the service on this node may acknowledge a commit. Only the confirmed master commits alone."""
    found, master = replication(state), state.replica.master
    if found is None:
        return None
    alone = found.others is Stale.ON and master is not None and master.node == found.master == state.instance.node
    rejoining = state.disk.wanted.decided.ballot if found.others is Stale.REJOINING else None
    return Commits(found.copies, 0 if alone else found.sync, rejoining)


def not_alone(found: Replication) -> Replication:
    return found._replace(others=Stale.REJOINING) if found.others is Stale.ON else found


def first_entry(ctx: StepContext) -> Entry:
    """Return the entry of this holder's own file. If that has no mark, it gets that of a peer's file (R10)."""
    own = ctx.decided.replication
    if own is None or own.others is not Stale.OFF:
        return ctx.decided
    files = (advertised.loaded or advertised.decided for advertised in ctx.heard.values())
    for file in sorted(files, key=lambda one: one.identity, reverse=True):
        if file.replication is not None and file.replication.others is not Stale.OFF:
            marked = own._replace(master=file.replication.master, others=Stale.REJOINING)
            return ctx.decided._replace(replication=marked)
    return ctx.decided


def with_file(ctx: StepContext, wanted: Replication | None, *, is_new: bool) -> Replication | None:
    """Return the next entry's `replication`, if its file says `wanted`. `is_new`: somebody has made that file by hand.

    Such a file may have a mark by which a master of an earlier release has committed alone.
    """
    before, flags = ctx.decided.replication, ctx.instance.mutation_flags
    if before is None and ctx.files.loaded.identity == ctx.decided.identity:
        before = ctx.files.loaded.replication
    if wanted is None:
        return None
    if before is None or not before.master:
        return not_alone(wanted) if is_new else wanted
    if is_new and not flags.marks_outlast_files:
        before = before._replace(others=wanted.others)
    after = before._replace(copies=wanted.copies, sync=wanted.sync)
    changed = (
        after != before
        and (before.sync + after.sync > 0 or before.others is not Stale.OFF)
        and flags.change_marks_copies
    )
    marked_by_hand = is_new and wanted.others is not Stale.OFF and before.others is Stale.OFF
    return after._replace(others=Stale.REJOINING) if changed or marked_by_hand else after
