"""The inventory, and what each operation does to it: a pure fold over operations, the same on every node.

This module does not check whether an operation may be made: the modules that make operations do (master/).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, assert_never

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.vms.types import (
    INCARNATION_STEP,
    NOTHING,
    Adopted,
    Forgotten,
    GivenUp,
    Granted,
    ManagedVm,
    MoveRequested,
    NodeFailed,
    Opened,
    Operation,
    Position,
    Reported,
    Seen,
)

if TYPE_CHECKING:
    from coroctl.decision.vms.types import Change
    from coroctl.model import NodeId

MOVES_MAX = 1000


START_FAILED, MOVED, MOVED_LIVE = "its start failed", "an operator moves it", "an operator moves it live"
"""Why an owner gave a VM up. With any other reason, the VM lost its owner because that node was clear."""


class Move(NamedTuple):
    """A VM got another owner, or lost the one that it had."""

    position: Position
    name: str
    source: NodeId
    target: NodeId
    why: str
    wall_s: int


class Inventory(NamedTuple):
    """All that is known of the managed VMs, at a position. Never changed: `apply` makes the next one."""

    position: Position = NOTHING
    vms: dict[str, ManagedVm] = {}  # noqa: RUF012  (replaced, never changed)
    moves: tuple[Move, ...] = ()
    """The newest moves, MOVES_MAX at most."""
    wall_s: int = 0
    """When the newest operation was made, in seconds since 1970."""

    def owned(self, node: NodeId) -> list[ManagedVm]:
        """Return the VMs that a node owns."""
        return [vm for vm in self.vms.values() if vm.node == node]

    def queue(self) -> list[ManagedVm]:
        """Return the VMs that have no owner, in the order in which they are recovered."""
        waiting = [vm for vm in self.vms.values() if vm.node == NOBODY]
        return sorted(waiting, key=lambda one: one.name)


EMPTY = Inventory()


def follows(operation: Operation, position: Position) -> bool:
    """Return True if an operation is the very next one after a position."""
    if isinstance(operation.change, Opened):
        return operation.change.on == position
    return operation.position == Position(position.epoch, position.seq + 1)


def next_position(position: Position) -> Position:
    """Return the position of the next operation that the same incarnation of the holder makes."""
    return Position(position.epoch, position.seq + 1)


def opening(on: Position, epoch: int, resumed_by: int = 0) -> Operation:
    """I2: return the first operation of an epoch, or of the epoch's next incarnation of its holder.

    Its number depends on the incarnation, also where no operation of the former one is known.
    """
    incarnation = max(resumed_by, on.seq // INCARNATION_STEP + 1 if on.epoch == epoch else 0)
    return Operation(Position(epoch, incarnation * INCARNATION_STEP + 1), Opened(on))


def same_opening(first: Position, second: Position) -> bool:
    """I5: return True if both positions follow the same opening, so that the lower is in the history of the higher."""
    return first.epoch == second.epoch and first.seq // INCARNATION_STEP == second.seq // INCARNATION_STEP


def apply(inventory: Inventory, operation: Operation) -> Inventory:
    """Return the inventory after an operation. A change of a missing VM is ignored, the same way on every node."""
    after = changed(inventory, operation, operation.change)
    return after._replace(position=operation.position, wall_s=operation.wall_s or inventory.wall_s)


def changed(inventory: Inventory, operation: Operation, change: Change) -> Inventory:
    match change:
        case Opened():
            return inventory
        case Adopted(vm):
            return put(inventory, vm._replace(grant=operation.position))
        case Forgotten(name):
            rest = {one: vm for one, vm in inventory.vms.items() if one != name}
            return inventory._replace(vms=rest)
        case NodeFailed(node, _, why):
            for vm in inventory.owned(node):
                inventory = moved(inventory, operation, settled_down(vm), NOBODY, why)
            return inventory
        case MoveRequested(name) | GivenUp(name) | Granted(name) | Reported(name):
            known = inventory.vms.get(name)
            return inventory if known is None else altered(inventory, operation, known, change)
        case _:
            assert_never(change)


def altered(
    inventory: Inventory, operation: Operation, vm: ManagedVm, change: MoveRequested | GivenUp | Granted | Reported
) -> Inventory:
    """Return the inventory after a change of one VM."""
    match change:
        case MoveRequested(_, to, live, why):
            asked = settled_down(vm)._replace(to=to, live=operation.position if live else NOTHING, stayed=why)
            return put(inventory, asked)
        case GivenUp(_, seen, why):
            others = (node for node in vm.tried if node != vm.node)
            tried = (*others, vm.node) if seen is Seen.FAILED else vm.tried
            return moved(inventory, operation, vm._replace(seen=seen, seen_on=vm.node, tried=tried), NOBODY, why)
        case Granted(_, node, why):
            arrives = vm.seen is Seen.LEFT and node == vm.to
            rest = vm._replace(to=NOBODY, live=NOTHING) if arrives else settled_down(vm)
            return moved(inventory, operation, rest, node, why)
        case Reported(_, seen):
            tried = () if seen is Seen.RUNNING else vm.tried
            return put(inventory, vm._replace(seen=seen, seen_on=vm.node, tried=tried))


def settled_down(vm: ManagedVm) -> ManagedVm:
    """Return the VM without a pending move. No node owns what a live migration has left elsewhere (M6 d)."""
    seen = Seen.OFF if vm.seen is Seen.LEFT else vm.seen
    return vm._replace(to=NOBODY, live=NOTHING, seen=seen)


def put(inventory: Inventory, vm: ManagedVm) -> Inventory:
    """Return the inventory with that VM added or replaced."""
    return inventory._replace(vms={**inventory.vms, vm.name: vm})


def moved(inventory: Inventory, operation: Operation, vm: ManagedVm, node: NodeId, why: str) -> Inventory:
    """Return the inventory after a change of owner: a new grant, and a line of history."""
    move = Move(operation.position, vm.name, vm.node, node, why, operation.wall_s)
    after = put(inventory, vm._replace(node=node, grant=operation.position, stayed=""))
    return after._replace(moves=(*inventory.moves, move)[-MOVES_MAX:])
