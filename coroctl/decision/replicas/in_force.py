"""Find out which N, k and marks count on this node (R8), and carry them from one entry to the next (R10)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.replicas.types import Commits
from coroctl.model import Stale

if TYPE_CHECKING:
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
    is_master = master is not None and master.node == found.master == state.instance.node
    alone = is_master and found.others is Stale.ON
    given_up = state.replica.confirmed_without if is_master else frozenset()
    rejoining = state.disk.wanted.decided.ballot if found.others is Stale.REJOINING else None
    return Commits(found.copies, 0 if alone else found.sync, rejoining, alone, given_up)


def not_alone(found: Replication) -> Replication:
    return found._replace(others=Stale.REJOINING) if found.others is Stale.ON else found


def last_masters(ctx: StepContext, now: Replication) -> set[NodeId]:
    """Return the nodes that may alone have a commit (R10). Release 0.2.0.dev0 has marked only the file."""
    loaded = ctx.files.loaded
    written = loaded.replication if loaded.identity.version >= ctx.decided.identity.version else None
    return {one.master for one in (now, written) if one and one.others is not Stale.OFF}


def with_file(ctx: StepContext, wanted: Replication | None, *, is_new: bool) -> Replication | None:
    """Return the next entry's `replication`, if its file says `wanted`. `is_new`: somebody has made that file by hand.

    Such a file may have a mark by which a master of release 0.2.0.dev0 has committed alone.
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
