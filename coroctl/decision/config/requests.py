"""Handle operators' requests, at the node where they are made and at the holder that carries them out.

A request goes to one holder only: one lease, in one run of the daemon. If that holder is gone before it has answered,
no node knows whether the change is in force, and the answer is "unknown": the request must not go to a later holder.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import KEEP_THE_FILE
from coroctl.decision.actions import ForwardToVms, Relay, Reply
from coroctl.decision.config import closed_ports, rollout
from coroctl.decision.lease.eligibility import removed
from coroctl.decision.lease.holder import holds
from coroctl.decision.lease_types import LeaseState
from coroctl.decision.operator_requests import ABOUT_VMS, Answer, ChangeKind, Request, Verdict
from coroctl.decision.replicas import comparison, marks
from coroctl.decision.settings import SECOND

if TYPE_CHECKING:
    from coroctl.decision.lease_types import LeaseId
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId

PATIENCE_US = 20 * SECOND
REMEMBERED = 4096
"""Answers to keep, more than come within PATIENCE_US: if one is lost, the repeated request must not be judged anew."""
MOVED_ON = "changed since you looked"
REMOVED = "this node was removed from the cluster before the outcome was known: check on another node"
READ_ONLY = "Proxmox VE owns corosync.conf: make the change in /etc/pve/corosync.conf, and raise config_version"


# At the node where the request is made


def asked(ctx: StepContext, request: Request) -> None:
    """Pass a request from the control socket to the holder. A request that arrives twice counts once."""
    operations = ctx.operations
    known = next((one for one in operations.operator_answers if one.id == request.id), None)
    if known is not None:
        ctx.do(Reply(ctx.instance.node, known))
        return
    if any(one.id == request.id for one, _ in operations.pending_requests):
        return
    target = holder(ctx)
    if target is None:
        answer_operator(ctx, Answer(request.id, Verdict.REFUSED, "no node holds the lease"))
        return
    node, lease_id, incarnation = target
    addressed = request._replace(origin=ctx.instance.node, addressed=(lease_id, incarnation))
    ctx.operations = operations._replace(
        pending_requests=(*operations.pending_requests, (addressed, ctx.now + PATIENCE_US))
    )
    if node == ctx.instance.node:
        handle(ctx, addressed)
    else:
        ctx.do(Relay(node, addressed))


def holder(ctx: StepContext) -> tuple[NodeId, LeaseId, int] | None:
    """Return the node that holds the lease, as far as this node hears, with its lease id and its incarnation."""
    lease_id = ctx.claim.lease_id
    if holds(ctx) and lease_id is not None:
        return ctx.instance.node, lease_id, ctx.instance.incarnation
    found = None
    for node, advertised in ctx.heard.items():
        newer = advertised.lease_id is not None and (found is None or advertised.lease_id.term > found[1].term)
        if advertised.lease_state is LeaseState.HOLDER and advertised.lease_id is not None and newer:
            found = node, advertised.lease_id, ctx.peers[node].incarnation
    return found


def follow_up(ctx: StepContext, *, beat: bool) -> None:
    """Repeat unanswered requests with each heartbeat. End a request when its holder is gone, or time is up."""
    target = holder(ctx)
    for request, until in ctx.operations.pending_requests:
        if target is None or target[1:] != request.addressed:
            why = REMOVED if removed(ctx) else "the lease holder became unreachable before it responded"
            end_request(ctx, Answer(request.id, Verdict.UNKNOWN, why))
        elif ctx.now >= until:
            end_request(ctx, Answer(request.id, Verdict.UNKNOWN, f"no answer within {PATIENCE_US // SECOND} s"))
        elif beat and target[0] != ctx.instance.node:
            ctx.do(Relay(target[0], request))


def end_request(ctx: StepContext, answer: Answer) -> None:
    """End a request that was made at this node, and answer it."""
    rest = tuple(one for one in ctx.operations.pending_requests if one[0].id != answer.id)
    if len(rest) < len(ctx.operations.pending_requests):
        ctx.operations = ctx.operations._replace(pending_requests=rest)
        answer_operator(ctx, answer)


def answer_operator(ctx: StepContext, answer: Answer) -> None:
    """Answer the operator, and remember the answer."""
    ctx.operations = ctx.operations._replace(operator_answers=(*ctx.operations.operator_answers, answer)[-REMEMBERED:])
    ctx.do(Reply(ctx.instance.node, answer))


# At the holder


def relayed(ctx: StepContext, request: Request) -> None:
    """Take a request from another daemon, if it is meant for this lease in this run."""
    if holds(ctx) and request.addressed == (ctx.claim.lease_id, ctx.instance.incarnation):
        handle(ctx, request)


def handle(ctx: StepContext, request: Request) -> None:
    """Begin the requested change, refuse it, or repeat an answer that was given before."""
    operations = ctx.operations
    known = next((one for one in operations.lease_answers if one.id == request.id), None)
    if known is not None:
        answer(ctx, request.origin, known)
        return
    if operations.change is not None and operations.change.edit.request == request.id:
        return
    why = objection(ctx, request) or marks.refusal(ctx, request.edit)
    if not why and request.edit.verb in ABOUT_VMS:
        ctx.do(ForwardToVms(request))
    elif why:
        answer(ctx, request.origin, Answer(request.id, Verdict.REFUSED, why))
    elif request.edit.verb is ChangeKind.ACCEPT_DATA_LOSS:
        why = comparison.abandon(ctx, request.edit.node)
        answer(ctx, request.origin, Answer(request.id, Verdict.REFUSED if why else Verdict.OK, why))
    else:
        edit = request.edit._replace(request=request.id)
        if edit.verb is ChangeKind.PROMOTE:
            edit = edit._replace(value=ctx.files.settings.largest() + 1)
        begin = closed_ports.readmit if closed_ports.is_readmission(ctx, edit) else rollout.begin
        begin(ctx, edit, request.origin)


def objection(ctx: StepContext, request: Request) -> str:
    """Return why a request is refused; empty if it is not."""
    settings, lease_id = ctx.files.settings, ctx.claim.lease_id
    if lease_id is None or request.term != lease_id.term:
        return f"{MOVED_ON}: the term has changed"
    if request.edit.verb in KEEP_THE_FILE:
        return ""
    if request.edit.verb is ChangeKind.RESUME and request.edit.node in ctx.operations.closing:
        return "its fence agent is still running, and may yet close its storage port"
    if settings.read_only and not closed_ports.is_readmission(ctx, request.edit):
        return READ_ONLY
    if request.identity != settings.identity:
        return f"{MOVED_ON}: the configuration has changed"
    known = settings.member(request.edit.node) is not None
    if "node" in request.edit.verb.arguments and known is (request.edit.verb is ChangeKind.NODE_ADD):
        return "that node is already in the node list" if known else "no such node"
    changes_preference = request.edit.verb is ChangeKind.PROMOTE and request.edit.node != settings.preferred()
    if changes_preference and settings.failback and not request.despite_failback:
        return "failback is on: a promotion makes that node the preferred master permanently"
    why = rollout.why_not_now(ctx)
    return f"{MOVED_ON}: {why}" if why else ""


def answer(ctx: StepContext, origin: NodeId, what: Answer) -> None:
    """Answer the node where the request was made. The answer is kept, so that a repetition has no second effect."""
    answered = ctx.operations.lease_answers
    if what not in answered:
        ctx.operations = ctx.operations._replace(lease_answers=(*answered, what)[-REMEMBERED:])
    if origin == ctx.instance.node:
        end_request(ctx, what)
    else:
        ctx.do(Reply(origin, what))
