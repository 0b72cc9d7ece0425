"""Keep a node whose storage port may be closed out of service, until an operator resumes it (D5 of vm-rules.md)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import LogEvent
from coroctl.decision.config import rollout
from coroctl.decision.lease import holder, peers
from coroctl.decision.log import log
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.settings import SECOND
from coroctl.decision.state import Change, StepContext

if TYPE_CHECKING:
    from coroctl.decision.lease_types import Entry
    from coroctl.decision.operator_requests import Edit
    from coroctl.decision.state import State
    from coroctl.model import NodeId

PATIENCE_US = 5 * SECOND


def closing(ctx: StepContext, nodes: frozenset[NodeId]) -> None:
    if ctx.instance.mutation_flags.closed_port_suspends:
        ctx.operations = ctx.operations._replace(closing=nodes, fenced=ctx.operations.fenced | nodes)


def next_entry(ctx: StepContext) -> Entry | None:
    """Return the decided entry with all nodes that this holder fences; None if it has them."""
    missing = ctx.operations.fenced - ctx.decided.fenced
    return ctx.decided.with_fenced(ctx.decided.fenced | missing) if missing else None


def may_close(state: State, now: int, node: NodeId, since: int) -> bool | None:
    """Return whether the agent may be called, for which ClosingPorts was sent at `since`. None: ask again."""
    ctx = StepContext(state, now, 0)
    if not ctx.instance.mutation_flags.closed_port_suspends:
        return True
    peers.find_heard(ctx)
    change, is_wanted = ctx.operations.change, holder.holds(ctx) and node in ctx.operations.closing
    stays = ctx.operations.settled and not (change and change.proposal and node not in change.proposal.entry.fenced)
    if is_wanted and node in ctx.decided.fenced and stays and rollout.is_known(ctx):
        return True
    return False if now >= since + PATIENCE_US else None


def is_readmission(ctx: StepContext, edit: Edit) -> bool:
    """Return True if the edit resumes a fenced node. A suspension in the file is ended first, by its own request."""
    return edit.verb is ChangeKind.RESUME and edit.node in ctx.decided.fenced.difference(ctx.files.loaded.suspended)


def readmit(ctx: StepContext, edit: Edit, origin: NodeId) -> None:
    proposal = rollout.proposal_of(ctx, ctx.decided.with_fenced(ctx.decided.fenced - {edit.node}))
    change = Change(edit, origin, 0, ctx.now, proposal)
    ctx.operations = ctx.operations._replace(change=change, fenced=ctx.operations.fenced - {edit.node})


def log_decision(ctx: StepContext, entry: Entry) -> None:
    for node in sorted(entry.fenced ^ ctx.decided.fenced):
        log(ctx, LogEvent.STORAGE_FENCED if node in entry.fenced else LogEvent.READMITTED, node)
