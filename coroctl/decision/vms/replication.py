"""The inventory and its replicas: who makes operations (I1), on what (I2), and who follows (I3).

`master/acknowledgement.py` decides what is acknowledged (I4).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.settings import MS, SECOND
from coroctl.decision.vms.actions import Alarm, LogEvent, PullFrom, StoreOperations, StoreWhole
from coroctl.decision.vms.events import Batch
from coroctl.decision.vms.inventory import apply, follows, next_position, opening, same_opening
from coroctl.decision.vms.types import LOST, NOTHING, Operation, Position
from coroctl.model.inventory_votes import votes_to_open

if TYPE_CHECKING:
    from coroctl.decision.vms.facts import NodeFact
    from coroctl.decision.vms.inventory import Inventory
    from coroctl.decision.vms.state import VmState, VmStepContext
    from coroctl.decision.vms.types import Change, VmStatus
    from coroctl.model import NodeId

TAIL = 1000
"""Number of operations that are kept for nodes a little behind; a node further behind gets the whole inventory."""
RETRY_US = SECOND
RETRY_PULL_US = 200 * MS


def keeps(ctx: VmStepContext) -> bool:
    """Return True if this node is configured to have a replica."""
    return ctx.instance.node in ctx.facts.replicas


def leads(ctx: VmStepContext) -> bool:
    """I1: return True if this node may make operations now."""
    return ctx.facts.may_lead and ctx.master.opened > 0


def make(ctx: VmStepContext, change: Change, actor: str = "") -> Position:
    """Make the next operation, and return its position. Only a holder that `leads` may call this."""
    position = next_position(ctx.inventory.position)
    take(ctx, Operation(position, change, ctx.wall_s, actor))
    return position


def take(ctx: VmStepContext, operation: Operation) -> None:
    """Apply an operation in memory; `store` writes it to the disk."""
    replica = ctx.replica
    ctx.replica = replica._replace(
        inventory=apply(replica.inventory, operation), tail=(*replica.tail[-TAIL + 1 :], operation)
    )


# The disk


def store(ctx: VmStepContext) -> None:
    """Write to the disk what it lacks of the inventory in memory: one store at a time."""
    replica = ctx.replica
    if not keeps(ctx) or replica.storing or replica.lost or replica.inventory.position in (NOTHING, replica.stored):
        return
    if not ctx.is_due(replica.retry_at):
        return
    number = ctx.number()
    missing = after(replica.tail, replica.stored) if replica.stored != NOTHING and not replica.store_failed else ()
    ctx.do(StoreOperations(number, missing) if missing else StoreWhole(number, replica.inventory))
    ctx.replica = replica._replace(storing=number, storing_to=replica.inventory.position)


def stored(ctx: VmStepContext, number: int) -> None:
    """Record that the store with that number is fsynced."""
    if number == ctx.replica.storing:
        ctx.replica = ctx.replica._replace(stored=ctx.replica.storing_to, storing=0, store_failed=False)
        ctx.over(Alarm.STORE)


def store_failed(ctx: VmStepContext, number: int, why: str) -> None:
    """Have the whole inventory stored anew a little later, since the content of the disk is unknown."""
    if number == ctx.replica.storing:
        ctx.replica = ctx.replica._replace(store_failed=True, storing=0, retry_at=ctx.now + RETRY_US)
        ctx.alarm(Alarm.STORE, detail=why)


def after(tail: tuple[Operation, ...], position: Position) -> tuple[Operation, ...]:
    """Return the operations that follow a position without a gap; none if the tail does not reach back so far."""
    for at in range(len(tail) - 1, -1, -1):
        if follows(tail[at], position):
            return tail[at:]
    return ()


def serve(vm_state: VmState, position: Position) -> Batch:
    """Return the answer to a pull: the operations that the asking node lacks, or the whole inventory."""
    replica = vm_state.replica
    if position == replica.inventory.position:
        return Batch()
    missing = after(replica.tail, position)
    return Batch(missing) if missing else Batch(whole=replica.inventory)


# Other nodes' replicas


def known(vm_status: VmStatus) -> Position:
    """Return the newest operation that a node surely has: on its disk, or in the memory that it obeys."""
    return max(NOTHING if vm_status.position == LOST else vm_status.position, vm_status.obeys)


def pull(ctx: VmStepContext, node: NodeId) -> None:
    """Ask a node for what this one lacks, unless a pull is under way or has just failed."""
    replica = ctx.replica
    if replica.pulling or not ctx.is_due(replica.retry_pull_at):
        return
    number = ctx.number()
    ctx.replica = replica._replace(pulling=number, pulling_from=node)
    ctx.do(PullFrom(number, node, replica.inventory.position))


def pulled(ctx: VmStepContext, number: int, batch: Batch) -> None:
    """I3: apply an answer without a gap to a pull, if it is from the node that this one (still) follows or copies."""
    replica = ctx.replica
    if number != replica.pulling:
        return
    source = replica.pulling_from
    ctx.replica = replica._replace(pulling=0, pulling_from=NOBODY)
    if source != wanted(ctx) and ctx.instance.mutation_flags.follow_only_the_holder:
        return
    if batch.whole is not None:
        take_whole(ctx, batch.whole, source)
    for operation in batch.operations:
        if ctx.instance.mutation_flags.follow_only_the_holder and not follows(operation, ctx.inventory.position):
            return
        take(ctx, operation)
    if not ctx.facts.may_lead:
        ctx.replica = ctx.replica._replace(lost=False)


def advertised_position(ctx: VmStepContext) -> Position:
    """Return the position of this node's replica as the heartbeats announce it."""
    if not keeps(ctx):
        return NOTHING
    return LOST if ctx.replica.lost and ctx.replica.damaged else ctx.replica.stored


def pull_failed(ctx: VmStepContext, number: int) -> None:
    """Allow the next pull, maybe from another node, after a short wait."""
    if number == ctx.replica.pulling:
        retry = ctx.now + RETRY_PULL_US
        ctx.replica = ctx.replica._replace(pulling=0, pulling_from=NOBODY, retry_pull_at=retry)


def take_whole(ctx: VmStepContext, whole: Inventory, source: NodeId) -> None:
    """Replace the inventory by a snapshot, unless the snapshot is of an older epoch."""
    if whole.position.epoch < ctx.inventory.position.epoch:
        return
    ctx.replica = ctx.replica._replace(inventory=whole, tail=())
    ctx.log(LogEvent.SNAPSHOT, node=source, detail=str(whole.position))


def needs_inventory(ctx: VmStepContext) -> bool:
    """Return True if this node follows the inventory: it has a replica or a hypervisor, or leads."""
    return keeps(ctx) or ctx.local.domains is not None or ctx.facts.may_lead


def wanted(ctx: VmStepContext) -> NodeId:
    """Return the node from which this node would pull now; NOBODY if it need not pull."""
    if ctx.facts.may_lead:
        return NOBODY if ctx.master.opened else best(ctx)
    leader = ctx.facts.leader
    if leader is None or leader.node == ctx.instance.node or not needs_inventory(ctx):
        return NOBODY
    fact = ctx.facts.nodes.get(leader.node)
    if fact is None or not fact.heard or fact.vm_status.head.epoch != leader.term:
        return NOBODY
    return leader.node if fact.vm_status.head != ctx.inventory.position else NOBODY


def follow(ctx: VmStepContext) -> None:
    """Pull what is missing; note what the holder had made when it was first heard (M1), and what is acknowledged."""
    source = wanted(ctx)
    if source != NOBODY:
        pull(ctx, source)
    # M1: while it does not follow, a node can miss that its VM was forgotten, and has been started elsewhere.
    is_left_behind = not needs_inventory(ctx) and ctx.instance.mutation_flags.outage_ends_catching_up
    if ctx.facts.suspended or is_left_behind:
        ctx.replica = ctx.replica._replace(floor=None)
        return
    leader = leader_status(ctx)
    if leader is None:
        return
    if ctx.replica.floor is None:
        ctx.replica = ctx.replica._replace(floor=leader.head)
    # I5: any other inventory may hold a grant that the holder never had, at a position below the acknowledged one.
    is_in_history = same_opening(ctx.inventory.position, leader.head)
    if is_in_history or not ctx.instance.mutation_flags.acknowledged_in_one_history:
        ctx.replica = ctx.replica._replace(acknowledged=max(leader.acknowledged, ctx.replica.acknowledged))


def leader_status(ctx: VmStepContext) -> VmStatus | None:
    """Return the VM status of the holder (maybe this node) if it is heard mutually and has opened its epoch.

    Mutually: so the holder sent its last heartbeat after it had heard of *this* incarnation of this node. Every
    operation that it made without knowing of this incarnation was made before that heartbeat; what it makes from now
    on, it makes knowing of it (M1, M2).
    """
    leader = ctx.facts.leader
    if leads(ctx):
        return ctx.vm_status._replace(head=ctx.inventory.position)
    fact = ctx.facts.nodes.get(leader.node) if leader is not None else None
    if leader is None or fact is None or not fact.heard or fact.vm_status.head.epoch != leader.term:
        return None
    return fact.vm_status


def caught_up(ctx: VmStepContext) -> bool:
    """Return True if this node knows all that the holder had made when it first heard of this incarnation."""
    floor = ctx.replica.floor
    return floor is not None and ctx.inventory.position >= floor


# The holder


def heard(ctx: VmStepContext) -> dict[NodeId, NodeFact]:
    """Return the nodes that this node hears mutually."""
    return {node: fact for node, fact in ctx.facts.nodes.items() if fact.heard}


def best(ctx: VmStepContext) -> NodeId:
    """I2: return the heard node that has the newest inventory; NOBODY if none has a newer one than this node."""
    if not ctx.instance.mutation_flags.open_on_newest:
        return NOBODY
    newest, source = ctx.inventory.position, NOBODY
    for node, fact in sorted(heard(ctx).items()):
        if known(fact.vm_status) > newest:
            newest, source = known(fact.vm_status), node
    return source


def lead(ctx: VmStepContext) -> None:
    """As holder: open the epoch once no heard node has a newer inventory."""
    if not ctx.facts.may_lead:
        ctx.master = ctx.master._replace(opened=0)
        ctx.over(Alarm.UNOPENED)
        return
    if not ctx.master.opened:
        open_epoch(ctx)


def open_epoch(ctx: VmStepContext) -> None:
    """I2: copy the newest inventory that is heard of, if it is not this node's own; then open the epoch on it."""
    leader, source = ctx.facts.leader, best(ctx)
    if source != NOBODY:
        pull(ctx, source)
        return
    if leader is None or leader.node != ctx.instance.node or not may_open(ctx):
        return
    first = opening(ctx.inventory.position, leader.term, ctx.facts.resumed_by)
    age = ctx.wall_s - ctx.inventory.wall_s if ctx.inventory.wall_s else 0
    ctx.master = ctx.master._replace(opened=leader.term)
    ctx.replica = ctx.replica._replace(lost=False)
    ctx.over(Alarm.UNOPENED)
    take(ctx, first._replace(wall_s=ctx.wall_s))
    ctx.log(LogEvent.INVENTORY, detail=f"{first.position} on {first.change.on}, {age} s old")  # type: ignore[union-attr]


def may_open(ctx: VmStepContext) -> bool:
    """Return True if `why_not` has no objection. An empty inventory is only opened if an operator's request waits."""
    if ctx.inventory.position == NOTHING and not ctx.master.unopened:
        return False
    why = why_not(ctx)
    if why and ctx.inventory.position > NOTHING:
        ctx.alarm(Alarm.UNOPENED, detail=why)
    return not why


def why_not(ctx: VmStepContext) -> str:
    """Return why no epoch may be opened; empty if one may.

    The replicas that are heard and not lost count. An inventory is begun anew only if every replica is heard.
    """
    facts = ctx.facts
    if not facts.replicas:
        return "no node has replication: on"
    unheard = facts.replicas - heard(ctx).keys() - {ctx.instance.node}
    if not unheard:
        return ""
    lost = {node for node, fact in heard(ctx).items() if fact.vm_status.position in (LOST, NOTHING)}
    lost |= {ctx.instance.node} if ctx.replica.lost else set()
    needed = votes_to_open(sum(facts.weights.values()), weight(ctx, facts.replicas))
    if ctx.inventory.position > NOTHING and weight(ctx, facts.replicas - unheard - lost) >= needed:
        return ""
    return f"a node that may have a newer replica is unreachable: node {', '.join(map(str, sorted(unheard)))}"


def weight(ctx: VmStepContext, nodes: frozenset[NodeId]) -> int:
    """Return the sum of the nodes' votes."""
    return sum(ctx.facts.weights.get(node, 0) for node in nodes)
