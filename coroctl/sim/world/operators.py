"""Makes the requests of operators. A request contains what the operator has just seen on the node: term and file."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease import peers
from coroctl.decision.operator_requests import ABOUT_VMS, ChangeKind, Edit, Request
from coroctl.decision.state import StepContext

if TYPE_CHECKING:
    from coroctl.sim.world.node import SimNode


def request_of(sim_node: SimNode, edit: Edit, ident: str) -> Request:
    ctx = surveyed(sim_node)
    held = [advertised.lease_id.term for advertised in ctx.heard.values() if advertised.lease_id is not None]
    own = ctx.claim.lease_id
    term = max([*held, own.term if own is not None else 0])
    return Request(ident, edit, sim_node.node, term, ctx.files.settings.identity)


def surveyed(sim_node: SimNode) -> StepContext:
    """Return what the node's daemon knows at this moment."""
    assert sim_node.state is not None
    ctx = StepContext(sim_node.state, sim_node.clock.read(sim_node.cluster.timeline.now), 0)
    peers.find_heard(ctx)
    return ctx


def in_words(request: Request) -> str:
    edit = request.edit
    match edit.verb:
        case ChangeKind.RESTORE:
            return f"restore {edit.former}"
        case ChangeKind.ADOPT:
            return f"adopt {request.identity}"
        case verb if verb in ABOUT_VMS:
            flag = "cold" if verb is ChangeKind.VM_MOVE else "all"
            words = (verb.value, edit.text, str(edit.node), flag if edit.value else "")
            return " ".join(word for word in words if word)
        case _:
            return f"{edit.verb.value} {edit.node}{f' {edit.value}' if edit.value else ''}"
