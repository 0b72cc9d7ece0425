"""As holder: decide up to which position the operations are acknowledged (I4, I5), and notice replicas that are late.

Why every later inventory contains an acknowledged operation: the holder's lease was valid, so no later lease existed
yet, and voters of majority weight had stored the operation, or had echoed the holder within L and have no replica.
The next holder has the votes of a majority. The two majorities share a voter. Its vote came in a heartbeat with the
position of its replica, and after its promise to the former holder had ended. So the next holder heard of that
position, or of a larger one, before it opened its epoch. (With replication on in a minority only, the shared voter may
have no replica: lint warns.)
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import Alarm
from coroctl.decision.vms.inventory import same_opening
from coroctl.decision.vms.state import AwaitedStore
from coroctl.decision.vms.types import NOTHING, Seen, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import ManagedVm, Position
    from coroctl.model import NodeId

LATE_US = SECOND
"""A replica that takes longer to store an operation is not waited for, if a majority has stored it."""
PATIENCE_US = 5 * SECOND
"""After this time, a late replica is an alarm, and the answer to a request that is not acknowledged is "unknown"."""


def stored_positions(ctx: VmStepContext) -> dict[NodeId, Position]:
    """Return how far each reachable replica has stored, this node's own included."""
    heard = replication.heard(ctx)
    positions = {node: fact.vm_status.position for node, fact in heard.items() if node in ctx.facts.replicas}
    if replication.keeps(ctx):
        positions[ctx.instance.node] = ctx.replica.stored
    return positions


def settle(ctx: VmStepContext) -> None:
    """I4: raise the acknowledged position as far as the replicas allow. Without a replica nothing is acknowledged."""
    if not replication.leads(ctx):
        return
    head = ctx.inventory.position
    positions = stored_positions(ctx)
    for node in positions.keys() - {ctx.instance.node}:
        ctx.wake_at(ctx.facts.nodes[node].heard_until + 1)
    if not ctx.instance.mutation_flags.acknowledged_by_all:
        positions = {node: position for node, position in positions.items() if node == ctx.instance.node}
    by_all = min(positions.values(), default=NOTHING)
    # Waiting for the prompt ones is not needed for safety. It lets a command on any node see what was answered "ok".
    late = find_late(ctx, positions, LATE_US)
    prompt = [position for node, position in positions.items() if node not in late]
    by_majority = min([_stored_by_majority(ctx, positions), *prompt])
    reached = min(max(by_all, by_majority), head)
    # I5: a replica from before this opening may lack operations that have a lower position than its own.
    if same_opening(reached, head) and reached > ctx.replica.acknowledged:
        ctx.replica = ctx.replica._replace(acknowledged=reached)


def _stored_by_majority(ctx: VmStepContext, positions: dict[NodeId, Position]) -> Position:
    """Return the newest position of this opening that replicas with a majority of all votes have stored."""
    needed = ctx.facts.majority if ctx.instance.mutation_flags.acknowledged_by_majority else 0
    votes = 0
    for node in sorted(positions, key=positions.__getitem__, reverse=True):
        # I5: a position from another opening says nothing about this holder's operations.
        if same_opening(positions[node], ctx.inventory.position):
            votes += ctx.facts.weights.get(node, 0)
            if votes >= needed:
                return positions[node]
    return NOTHING


def find_late(ctx: VmStepContext, positions: dict[NodeId, Position], after_us: int) -> list[NodeId]:
    """Return those of the replicas that have not stored an operation for so long."""
    return [
        node
        for node, awaited in sorted(ctx.master.awaited_stores.items())
        if node in positions and positions[node] < awaited.position and ctx.is_due(awaited.since + after_us)
    ]


def find_behind(ctx: VmStepContext, position: Position) -> list[NodeId]:
    """Return the nodes whose replicas are reachable, and have not stored that position yet."""
    return sorted(node for node, stored in stored_positions(ctx).items() if stored < position)


def is_left_behind(ctx: VmStepContext, node: NodeId) -> bool:
    """Return True if operations were acknowledged without that node's replica, which still lacks them.

    Such a node is given no VM: after a restart of its daemon, it might not know that the VM is managed (M4, D2).
    """
    return node in find_behind(ctx, ctx.replica.acknowledged)


def holds_up_start(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if the VM should run, and waits until its release or its grant is acknowledged."""
    runs = (vm.seen, vm.seen_on) == (Seen.RUNNING, vm.node)
    return vm.wanted is Wanted.RUNNING and not runs and vm.grant > ctx.replica.acknowledged


def watch_replicas(ctx: VmStepContext) -> None:
    """Note since when each replica owes a store. Raise an alarm for one that is late, and end it when it follows."""
    positions = stored_positions(ctx) if replication.leads(ctx) else {}
    head = ctx.inventory.position
    awaited_stores = {}
    for node, position in positions.items():
        known = ctx.master.awaited_stores.get(node)
        if known is not None and position < known.position:
            awaited_stores[node] = known
        elif position < head:
            awaited_stores[node] = AwaitedStore(head, ctx.now)
            ctx.wake_at(ctx.now + LATE_US)
    if awaited_stores != ctx.master.awaited_stores:
        ctx.master = ctx.master._replace(awaited_stores=awaited_stores)
    late = [str(node) for node in find_late(ctx, positions, PATIENCE_US)]
    for what, about in sorted(ctx.alarms, key=str):
        if what is Alarm.BEHIND and about not in late:
            ctx.over(what, about)
    for about in late:
        ctx.alarm(Alarm.BEHIND, about)
