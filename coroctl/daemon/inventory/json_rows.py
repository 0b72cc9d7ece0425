"""Inventory and operations as JSON, one object per line: for the replica's file, for other nodes, and for `export`.

Other nodes get them compressed, and limited in size. Every reader raises JsonError, with the reason, if its input is
not valid. Knows neither files nor sockets.
"""

from __future__ import annotations

import json
import zlib
from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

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
)
from coroctl.typed_json import JsonError, parse, read_exact

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

MOST_BYTES = 256 << 20
LEVEL = 1
"""Even at this level the VMs' XML shrinks to a tenth."""

CHANGES: dict[str, type[Change]] = {
    "opened": Opened,
    "adopted": Adopted,
    "forgotten": Forgotten,
    "asked": MoveRequested,
    "given-up": GivenUp,
    "node-failed": NodeFailed,
    "granted": Granted,
    "reported": Reported,
}
NAMES = {kind: name for name, kind in CHANGES.items()}
STORED_KEYS = {"stop": "priority"}
"""The fields that have another key in a row; `ManagedVm` says why."""


class _Head(NamedTuple):
    position: Position
    wall_s: int
    machines: int
    moves: int


def plain(value: object) -> object:
    """Return what json can write: enums as their values, VMs, moves and the head as objects, other tuples as lists."""
    if isinstance(value, ManagedVm | Move | _Head):
        return {STORED_KEYS.get(name, name): plain(one) for name, one in zip(value._fields, value, strict=True)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, tuple):
        return [plain(one) for one in value]
    return value


# Operations


def operation_line(operation: Operation) -> str:
    change = operation.change
    row = [NAMES[type(change)], plain(tuple(change)), *operation.position, operation.wall_s, operation.actor]
    return json.dumps(row)


def operation(line: str | bytes) -> Operation:
    match parse(line):
        case [str(name), list(values), *rest] if name in CHANGES:
            epoch, seq, wall_s, actor = read_exact(tuple[int, int, int, str], rest)
            return Operation(Position(epoch, seq), read_exact(CHANGES[name], values), wall_s, actor)
    raise JsonError("a line is not an operation")


# The whole inventory


def row(one: ManagedVm | Move) -> str:
    return json.dumps(plain(one))


def read_vm(line: str | bytes) -> ManagedVm:
    return read_exact(ManagedVm, parse(line))


def read_move(line: str | bytes) -> Move:
    return read_exact(Move, parse(line))


def lines(inventory: Inventory) -> Iterator[str]:
    """Yield a head, then VMs and moves. Made line by line, so that no thread waits long for another."""
    yield json.dumps(plain(_Head(inventory.position, inventory.wall_s, len(inventory.vms), len(inventory.moves))))
    yield from map(row, inventory.vms.values())
    yield from map(row, inventory.moves)


def inventory(found: Iterable[str | bytes]) -> Inventory:
    """Return the inventory that `lines` wrote. Raises JsonError if it is anything else, or incomplete."""
    rows = iter(found)
    at, wall_s, vms, moves = read_exact(_Head, parse(next(rows, b"")))
    rest = list(rows)
    if len(rest) != vms + moves:
        raise JsonError(f"{len(rest)} lines follow, and {vms + moves} were announced")
    known = {one.name: one for one in map(read_vm, rest[:vms])}
    if len(known) != vms:
        raise JsonError("a name occurs twice")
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
    raise JsonError("it is neither operations nor an inventory")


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
    name, uuid, seen, xml, memory_mib = read_exact(tuple[str, str, Seen, str, int], parse(_inflated(data)))
    return DomainRead(0, Domain(name, uuid, seen), xml, memory_mib)


def packed_state(seen: Seen) -> bytes:
    return zlib.compress(json.dumps([seen.value]).encode(), LEVEL)


def unpacked_state(data: bytes) -> Seen:
    (seen,) = read_exact(tuple[Seen], parse(_inflated(data)))
    return seen


def packed_texts(texts: tuple[str, ...]) -> bytes:
    return zlib.compress(json.dumps(texts).encode(), LEVEL)


def unpacked_texts(data: bytes) -> tuple[str, ...]:
    return read_exact(tuple[str, ...], parse(_inflated(data)))


def _inflated(data: bytes) -> bytes:
    inflating = zlib.decompressobj()
    try:
        found = inflating.decompress(data, MOST_BYTES)
    except zlib.error as error:
        raise JsonError(f"it cannot be unpacked: {error}") from error
    if not inflating.eof or inflating.unused_data:
        raise JsonError("it is truncated, or too long")
    return found
