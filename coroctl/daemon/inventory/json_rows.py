"""Inventory and operations as JSON, one object per line: for the replica's file, for other nodes, and for `export`.

Other nodes get them compressed, and limited in size. Every reader raises RowError, with the reason, if its input is not
valid. Knows neither files nor sockets.
"""

from __future__ import annotations

import json
import zlib
from enum import Enum
from typing import TYPE_CHECKING, Any, TypeVar

from coroctl.decision.vms.events import Batch, DomainRead
from coroctl.decision.vms.inventory import Inventory, Move
from coroctl.decision.vms.types import (
    Adopted,
    Change,
    Domain,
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
    Wanted,
)
from coroctl.errors import CoroctlError
from coroctl.model import NodeId

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator


T = TypeVar("T")
E = TypeVar("E", bound=Enum)

NUMBER_MAX = 2**63 - 1
NODE_MAX = 2**32 - 1
MOST_BYTES = 256 << 20
LEVEL = 1
"""Even at this level the VMs' XML shrinks to a tenth."""


class RowError(CoroctlError):
    """The input is no valid inventory."""


def text(value: object) -> str:
    if not isinstance(value, str):
        raise RowError(f"{value!r:.60} is no text")
    return value


def number(value: object) -> int:
    """Return a number of 63 bits that is not negative."""
    if type(value) is not int or not 0 <= value <= NUMBER_MAX:
        raise RowError(f"{value!r:.60} is no number")
    return value


def flag(value: object) -> bool:
    if not isinstance(value, bool):
        raise RowError(f"{value!r:.60} is neither true nor false")
    return value


def node(value: object) -> NodeId:
    found = number(value)
    if found > NODE_MAX:
        raise RowError(f"{found} is no node")
    return NodeId(found)


def position(value: object) -> Position:
    if not isinstance(value, list) or len(value) != 2:
        raise RowError(f"{value!r:.60} is no position")
    return Position(number(value[0]), number(value[1]))


def nodes(value: object) -> tuple[NodeId, ...]:
    if not isinstance(value, list):
        raise RowError(f"{value!r:.60} is no list of nodes")
    return tuple(node(one) for one in value)


def word(kind: type[E]) -> Callable[[object], E]:
    """Return a reader for the members of an enum, by their values."""

    def read(value: object) -> E:
        try:
            return kind(value)
        except ValueError as error:
            raise RowError(f"{value!r:.60} is unknown") from error

    return read


def vm(value: object) -> ManagedVm:
    return ManagedVm(*columns(value, VM, ManagedVm._fields))


SEEN, WANTED = word(Seen), word(Wanted)
VM: tuple[Callable[[object], Any], ...] = (
    text,
    text,
    text,
    node,
    WANTED,
    SEEN,
    node,
    number,
    number,
    position,
    node,
    nodes,
    position,
    text,
)
MOVE: tuple[Callable[[object], Any], ...] = (position, text, node, node, text, number)
CHANGES: dict[str, tuple[type[Change], tuple[Callable[[object], Any], ...]]] = {
    "opened": (Opened, (position,)),
    "adopted": (Adopted, (vm,)),
    "forgotten": (Forgotten, (text,)),
    "asked": (MoveRequested, (text, node, flag, text)),
    "given-up": (GivenUp, (text, SEEN, text)),
    "node-failed": (NodeFailed, (node, number, text)),
    "granted": (Granted, (text, node, text)),
    "reported": (Reported, (text, SEEN)),
}
NAMES = {kind: name for name, (kind, _) in CHANGES.items()}


def plain(value: object) -> object:
    """Return what json can write: enums as their values, VMs and moves as objects, other tuples as lists."""
    if isinstance(value, ManagedVm | Move):
        return {name: plain(one) for name, one in zip(value._fields, value, strict=True)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, tuple):
        return [plain(one) for one in value]
    return value


def columns(value: object, readers: tuple[Callable[[object], T], ...], names: tuple[str, ...]) -> list[T]:
    """Return the fields of an object, in the order of `names`; there may be no other ones."""
    if not isinstance(value, dict) or set(value) != set(names):
        raise RowError(f"{str(value)[:60]} is no row of {', '.join(names)}")
    return [read(value[name]) for name, read in zip(names, readers, strict=True)]


def parsed(line: str | bytes) -> object:
    try:
        return json.loads(line)
    except (ValueError, RecursionError) as error:
        raise RowError("a line is no JSON") from error


# Operations


def operation_line(operation: Operation) -> str:
    change = operation.change
    row = [NAMES[type(change)], plain(tuple(change)), *operation.position, operation.wall_s, operation.actor]
    return json.dumps(row)


def operation(line: str | bytes) -> Operation:
    match parsed(line):
        case [str(name), list(values), epoch, seq, wall_s, actor] if name in CHANGES:
            kind, readers = CHANGES[name]
            if len(values) != len(readers):
                raise RowError(f"{name} has {len(values)} fields")
            change = kind(*(read(one) for read, one in zip(readers, values, strict=True)))
            return Operation(Position(number(epoch), number(seq)), change, number(wall_s), text(actor))
    raise RowError("a line is no operation")


# The whole inventory


def row(one: ManagedVm | Move) -> str:
    return json.dumps(plain(one))


def read_vm(line: str | bytes) -> ManagedVm:
    return vm(parsed(line))


def read_move(line: str | bytes) -> Move:
    return Move(*columns(parsed(line), MOVE, Move._fields))


def lines(inventory: Inventory) -> Iterator[str]:
    """Yield a head, then VMs and moves. Made line by line, so that no thread waits long for another."""
    head = {
        "position": list(inventory.position),
        "wall_s": inventory.wall_s,
        "machines": len(inventory.vms),
        "moves": len(inventory.moves),
    }
    yield json.dumps(head)
    yield from map(row, inventory.vms.values())
    yield from map(row, inventory.moves)


def inventory(found: Iterable[str | bytes]) -> Inventory:
    """Return the inventory that `lines` wrote. Raises RowError if it is anything else, or incomplete."""
    rows = iter(found)
    head = parsed(next(rows, b""))
    if not isinstance(head, dict):
        raise RowError("it has no head")
    vms, moves = number(head.get("machines")), number(head.get("moves"))
    rest = list(rows)
    if len(rest) != vms + moves:
        raise RowError(f"{len(rest)} lines follow, and {vms + moves} were announced")
    known = {one.name: one for one in map(read_vm, rest[:vms])}
    if len(known) != vms:
        raise RowError("a name occurs twice")
    at, wall_s = position(head.get("position")), number(head.get("wall_s"))
    return Inventory(at, known, tuple(map(read_move, rest[vms:])), wall_s)


# The answer to a pull


def batch_bytes(batch: Batch) -> bytes:
    if batch.whole is not None:
        return "\n".join(("whole", *lines(batch.whole))).encode()
    return "\n".join(("operations", *map(operation_line, batch.operations))).encode()


def batch(data: bytes) -> Batch:
    kind, *rest = data.split(b"\n")
    if kind == b"whole":
        return Batch(whole=inventory(rest))
    if kind == b"operations":
        return Batch(tuple(map(operation, rest)))
    raise RowError("it is neither operations nor an inventory")


def packed(batch: Batch) -> bytes:
    return zlib.compress(batch_bytes(batch), LEVEL)


def unpacked(data: bytes) -> Batch:
    return batch(_inflated(data))


def packed_domain(found: DomainRead) -> bytes:
    domain = found.domain
    return zlib.compress(
        json.dumps([domain.name, domain.uuid, domain.seen.value, found.xml, found.memory_mib]).encode(), LEVEL
    )


def unpacked_domain(data: bytes) -> DomainRead:
    """Return the VM's definition. Its number is 0, for the caller to fill in."""
    row = parsed(_inflated(data))
    if not isinstance(row, list) or len(row) != 5:
        raise RowError("it is no VM")
    name, uuid, seen, xml, memory_mib = row
    domain = Domain(text(name), text(uuid), SEEN(seen))
    return DomainRead(0, domain, text(xml), number(memory_mib))


def packed_texts(texts: tuple[str, ...]) -> bytes:
    return zlib.compress(json.dumps(texts).encode(), LEVEL)


def unpacked_texts(data: bytes) -> tuple[str, ...]:
    found = parsed(_inflated(data))
    if not isinstance(found, list):
        raise RowError("it is no list of texts")
    return tuple(map(text, found))


def _inflated(data: bytes) -> bytes:
    inflating = zlib.decompressobj()
    try:
        found = inflating.decompress(data, MOST_BYTES)
    except zlib.error as error:
        raise RowError(f"it cannot be unpacked: {error}") from error
    if not inflating.eof or inflating.unused_data:
        raise RowError("it is cut short, or too long")
    return found
