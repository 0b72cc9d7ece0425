"""As holder: note every sign that another node lives.

A node can be cut off from the holder alone, and live well in a majority of others.
So every new message ID of the node counts: in the node's own datagrams here, and in what each node that is heard here
echoes of it. The IDs are compared when they are looked at, so a sign is taken for later than it was, never for earlier.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms import replication
from coroctl.decision.vms.node import watchdog
from coroctl.decision.vms.state import SignsOfLife

if TYPE_CHECKING:
    from coroctl.decision.lease_types import MessageId
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import LastHeard
    from coroctl.model import NodeId


def update(ctx: VmStepContext) -> None:
    """Compare the message IDs of each node with those known before, and note when there are new ones."""
    signs_of_life = dict(ctx.fences.signs_of_life)
    for node, message_ids in message_ids_of(ctx).items():
        known = signs_of_life.get(node)
        fresh = known is None or any(
            known.message_ids.get(who) != message_id for who, message_id in message_ids.items()
        )
        if fresh:
            before = known.message_ids if known is not None else {}
            newest = max(message_id.incarnation for message_id in message_ids.values())
            signs_of_life[node] = SignsOfLife({**before, **message_ids}, ctx.now, newest, born(ctx, known, newest))
    ctx.fences = ctx.fences._replace(signs_of_life=signs_of_life, since=ctx.fences.since or ctx.now)


def born(ctx: VmStepContext, known: SignsOfLife | None, newest: int) -> int:
    """Return when the node's newest incarnation was first noticed; 0: before this holder began to look."""
    if known is not None and known.incarnation == newest:
        return known.born
    return ctx.now if ctx.fences.since else 0


def message_ids_of(ctx: VmStepContext) -> dict[NodeId, dict[tuple[NodeId, int], MessageId]]:
    """Return every message ID that is known of each other node now, by the node that knows it and how.

    0: the node's own heartbeat; 1: a datagram that is not accepted yet; 2, 3: another node's echo and hello.
    """
    found = {who: {(who, 1): message_id} for who, message_id in ctx.facts.strangers}
    for who, fact in ctx.facts.nodes.items():
        found.setdefault(who, {})[who, 0] = fact.message_id
        if not ctx.instance.mutation_flags.signs_through_others:
            continue
        for how, names in enumerate(fact.echo_and_hello):
            for node, message_id in names.items():
                if node != ctx.instance.node:
                    found.setdefault(node, {})[who, how + 2] = message_id
    return found


def signed_at(ctx: VmStepContext, node: NodeId) -> int:
    """Return when the node's last sign of life was noticed; at the earliest when this holder began to look."""
    signs = ctx.fences.signs_of_life.get(node)
    return max(signs.at if signs is not None else 0, ctx.fences.since)


def incarnation_of(ctx: VmStepContext, node: NodeId) -> int:
    """Return the newest known incarnation of the node; 0: none."""
    signs = ctx.fences.signs_of_life.get(node)
    return signs.incarnation if signs is not None else 0


def last_heard_of(ctx: VmStepContext, node: NodeId) -> dict[NodeId, LastHeard]:
    """Return what this node and those that it hears last heard from the node's newest incarnation.

    The keys are the nodes that heard it. Nodes that are about to stop are left out.
    """
    found = {ctx.instance.node: watchdog.own_last_heard(ctx)}
    found |= {who: fact.vm_status.last_heard for who, fact in replication.heard(ctx).items() if not fact.stopping}
    newest = incarnation_of(ctx, node)
    return {
        who: last_heard
        for who, heard in found.items()
        for last_heard in heard
        if last_heard.node == node and last_heard.incarnation == newest
    }
