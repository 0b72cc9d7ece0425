"""Decide as holder what the entry says about the last master (R12) and the other copies (R10, R11).

A majority has stored an entry before it takes effect. docs/internals/replication.md has the argument.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.operator_requests import ChangeKind, Edit
from coroctl.decision.replicas import comparison, in_force, lag
from coroctl.model import Stale

if TYPE_CHECKING:
    from coroctl.decision.replicas.types import Replication
    from coroctl.decision.settings import Settings
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

MARKS = (Stale.ON, Stale.REJOINING, Stale.OFF)
"""The marks by the value of an edit. An operator's request has no value, and so means the first."""


def mark_of(edit: Edit, node: NodeId) -> Stale:
    """Return the mark that the edit gives to a node's copy. The edit names the master, which has none."""
    return Stale.OFF if node == edit.node else MARKS[edit.value]


def objection(settings: Settings, node: NodeId, master: NodeId | None) -> str:
    """Return why `node` cannot go on with a single copy; empty if it can."""
    if settings.replica_sync != 1 or len(settings.replicas) != 2:
        return "this needs replica_position, replica_sync: 1, and exactly two nodes with replication: on"
    if node == master and node in settings.replicas:
        return ""
    advice = "name the master" if master else "there is no master, and coroctl status shows why"
    return f"only the master's copy is known to have every commit: {advice}"


def refusal(ctx: StepContext, edit: Edit) -> str:
    """Return why this holder refuses an operator's change, if that is about a single copy; else nothing."""
    if edit.verb is not ChangeKind.SINGLE_COPY:
        return ""
    if edit.value:
        return "the master removes the mark by itself"
    return objection(ctx.files.settings, edit.node, ctx.instance.node if ctx.role_change.serving else None)


def after_edit(ctx: StepContext, edit: Edit, after: Settings) -> Replication | None:
    """Return what the entry for an edited file says about the data."""
    found = in_force.with_file(ctx, after.replication, is_new=False)
    if found is not None and edit.verb is ChangeKind.SINGLE_COPY and edit.request:
        return found._replace(master=edit.node, others=Stale.ON)
    return found


def next_step(ctx: StepContext) -> Replication | None:
    """Return what this holder must have decided next about the data; None if there is nothing to decide."""
    now, me, role_change = ctx.decided.replication, ctx.instance.node, ctx.role_change
    if now is None:
        return None
    if role_change.demoting:
        is_due = role_change.owes_mark and now.others is Stale.OFF
        return now._replace(master=me, others=Stale.REJOINING) if is_due else None
    if not role_change.has_resources:
        return comparison.confirming_entry(ctx, now)
    if not role_change.serving:
        return None
    if now.master != me:  # It has begun to serve without an entry, so nothing is known about the other copies.
        return now._replace(master=me, others=Stale.REJOINING)
    if now.others is Stale.REJOINING and ctx.replica.synchronous == ctx.decided.ballot:
        return now._replace(others=Stale.OFF)
    if now.others is Stale.ON and any(lag.has_caught_up(ctx, node) for node in now.copies):
        in_order = ctx.instance.mutation_flags.synchronous_before_unmarked
        return now._replace(others=Stale.REJOINING if in_order else Stale.OFF)
    return None


def holds_up_demotion(ctx: StepContext) -> bool:
    """Return True while the mark that a leaving master owes is not decided (R10), but not for long."""
    is_open = ctx.role_change.owes_mark and (ctx.operations.change is not None or next_step(ctx) is not None)
    return is_open and not ctx.is_due(ctx.role_change.started + comparison.PATIENCE_US)


def next_edit(ctx: StepContext) -> Edit | None:
    """Return the edit that gives the file this master's marks, if it lacks them. An incomplete entry has none.

    The file gets `rejoining` only after another mark: a change of N or k needs no further versions of it.
    """
    now, written, me = ctx.decided.replication, ctx.files.loaded.replication, ctx.instance.node
    if now is None or written is None or now.master != me or me not in now.copies:
        return None
    if not ctx.role_change.serving or ctx.role_change.demoting:
        return None
    if all(now.mark(node) is written.mark(node) for node in now.copies):
        return None
    if now.others is Stale.REJOINING and written.others is Stale.OFF:
        return None
    return Edit(ChangeKind.SINGLE_COPY, me, MARKS.index(now.others))
