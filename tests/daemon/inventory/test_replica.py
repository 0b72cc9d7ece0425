"""The replica on the disk: every operation arrives as it was, survives, and a damaged file is known as damaged."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import sqlite3
import zlib
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coroctl.daemon.inventory import json_rows, storage_thread
from coroctl.daemon.inventory.storage_thread import NOTES, REPLICA, SCHEMA, Database, StorageThread, unread
from coroctl.decision.vms.actions import RememberedVms, StoreOperations, StoreRememberedVms, StoreWhole
from coroctl.decision.vms.events import Batch, DomainRead, Stored, StoreFailed
from coroctl.decision.vms.inventory import EMPTY, Inventory, apply, next_position
from coroctl.decision.vms.types import (
    Adopted,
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
    Stop,
    Wanted,
)
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.typed_json import JsonError

if TYPE_CHECKING:
    from pathlib import Path

counts = st.integers(0, 2**63 - 1)
nodes = st.integers(0, 2**32 - 1).map(NodeId)
texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=20)
positions = st.builds(Position, counts, counts)
vms = st.builds(
    ManagedVm,
    texts,
    texts,
    texts,
    nodes,
    st.sampled_from(Wanted),
    st.sampled_from(Seen),
    nodes,
    st.sampled_from(Stop),
    counts,
    positions,
    nodes,
    st.lists(nodes, max_size=3).map(tuple),
    positions,
    texts,
)
seen = st.sampled_from(Seen)
changes = st.one_of(
    st.builds(Opened, positions),
    st.builds(Adopted, vms),
    st.builds(Forgotten, texts),
    st.builds(MoveRequested, texts, nodes, st.booleans(), texts),
    st.builds(GivenUp, texts, seen, texts),
    st.builds(NodeFailed, nodes, counts, texts),
    st.builds(Granted, texts, nodes, texts),
    st.builds(Reported, texts, seen),
)
operations = st.builds(Operation, positions, changes, counts, texts)


def managed_vm(name: str, node: int = 1) -> ManagedVm:
    """An ordinary one."""
    return ManagedVm(name, f"uuid {name}", f"<domain>{name}\n</domain>", NodeId(node), memory_mib=512, stop=Stop.DONE)


def made(*done: object) -> list[Operation]:
    """Operations one after the other, the first of an epoch before them."""
    found = [Operation(Position(4, 1), Opened(Position(0, 0)), 1_700_000_000)]
    for change in done:
        found.append(Operation(next_position(found[-1].position), change, 1_700_000_000, "root"))  # type: ignore[arg-type]
    return found


def folded(done: list[Operation]) -> Inventory:
    """The inventory after them."""
    inventory = EMPTY
    for operation in done:
        inventory = apply(inventory, operation)
    return inventory


LIFE = made(
    Adopted(managed_vm("a")),
    Adopted(managed_vm("b", 2)),
    Granted("a", NodeId(3), "moved"),
    Reported("a", Seen.RUNNING),
    NodeFailed(NodeId(2), 7, "fenced"),
    Forgotten("a"),
)


@given(operations)
def test_an_operation_arrives_as_it_was(sent: Operation) -> None:
    assert json_rows.operation(json_rows.operation_line(sent)) == sent


@given(st.lists(operations, max_size=3).map(tuple), st.lists(vms, max_size=3, unique_by=lambda one: one.name))
def test_a_batch_arrives_as_it_was(sent: tuple[Operation, ...], known: list[ManagedVm]) -> None:
    whole = Inventory(Position(3, 9), {vm.name: vm for vm in known}, folded(LIFE).moves, 12)
    for batch in (Batch(sent), Batch(), Batch(whole=whole)):
        assert json_rows.unpacked(json_rows.packed(batch)) == batch


def test_a_machine_of_a_hypervisor_arrives_as_it_was() -> None:
    found = DomainRead(0, Domain("a", "u", Seen.PAUSED), "<domain/>", 512)
    assert json_rows.unpacked_domain(json_rows.packed_domain(found)) == found


def test_bytes_that_are_no_inventory_are_refused() -> None:
    good = json_rows.packed(Batch(whole=folded(LIFE)))
    for bad in (b"", b"x", good[:-1], good + b"x", good[: len(good) // 2], zlib.compress(b"whole\n{}")):
        with pytest.raises(JsonError):
            json_rows.unpacked(bad)
    for line in ("", "[]", '["opened", [[1, 2]], 1, 1, -1, ""]', '["opened", [], 1, 1, 1, ""]', "{", '["x", [], 1, 1]'):
        with pytest.raises(JsonError):
            json_rows.operation(line)


def test_a_whole_replaces_also_what_this_life_has_never_read(tmp_path: Path) -> None:
    """A row that cannot be read, or a commit whose end nobody heard of: neither may outlive the whole."""
    path = tmp_path / REPLICA
    Database(path).replace(folded(LIFE[:3]))
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as found:
        found.execute("INSERT INTO machines VALUES ('broken', '[]')")
    database = Database(path)
    with pytest.raises(JsonError):
        database.load()
    whole = folded(LIFE)
    assert whole.vms.keys() < folded(LIFE[:3]).vms.keys()
    database.replace(whole)
    assert Database(path).load() == whole


def test_what_was_written_is_there_for_the_next_life(tmp_path: Path) -> None:
    path = tmp_path / REPLICA
    database = Database(path)
    assert database.load() == EMPTY
    assert not path.exists()
    for number in range(len(LIFE)):
        database.append(LIFE[number : number + 1])
        assert Database(path).load() == folded(LIFE[: number + 1])
    database.replace(folded(LIFE[:3]))
    database.close()
    assert Database(path).load() == folded(LIFE[:3])
    assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("damage", ["truncated", "overwritten", "foreign"])
def test_a_damaged_file_is_no_replica_and_is_replaced(tmp_path: Path, damage: str) -> None:
    path = tmp_path / REPLICA
    database = Database(path)
    database.replace(folded(LIFE))
    database.close()
    data = path.read_bytes()
    path.write_bytes(
        {"truncated": data[: len(data) // 2], "overwritten": b"\xff" * len(data), "foreign": b"no database"}[damage]
    )
    keeper = StorageThread(tmp_path, lambda _: None)
    kept = keeper.load()
    assert kept.inventory == EMPTY
    assert REPLICA in kept.problem
    again = Database(path)
    again.replace(folded(LIFE))
    assert Database(path).load() == folded(LIFE)


def test_a_replica_of_a_newer_release_is_kept(tmp_path: Path) -> None:
    """After a step back the node fetches the inventory, and whoever goes forward again may have the file."""
    path = tmp_path / REPLICA
    Database(path).replace(folded(LIFE))
    with contextlib.closing(sqlite3.connect(path)) as newer:
        newer.execute(f"PRAGMA user_version = {SCHEMA + 1}")
    data = path.read_bytes()
    assert f"schema {SCHEMA + 1}; this program knows {SCHEMA}" in StorageThread(tmp_path, lambda _: None).load().problem
    assert path.read_bytes() == data
    Database(path).replace(EMPTY)
    assert unread(path).read_bytes() == data


def test_the_next_release_reads_this_ones_replica(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / REPLICA
    Database(path).replace(folded(LIFE))
    monkeypatch.setattr(storage_thread, "SCHEMA", SCHEMA + 1)
    monkeypatch.setitem(storage_thread.CHANGES, SCHEMA, "ALTER TABLE head ADD COLUMN more INTEGER")
    assert Database(path).load() == folded(LIFE)
    assert Database(path).load() == folded(LIFE)


async def test_stores_end_in_their_order_on_the_loop(tmp_path: Path) -> None:
    received: list[Stored | StoreFailed] = []
    done = asyncio.Event()

    def tell(event: Stored | StoreFailed) -> None:
        received.append(event)
        if event.number == 3:
            done.set()

    keeper = StorageThread(tmp_path, tell)
    assert keeper.load().inventory == EMPTY
    remembered = RememberedVms(frozenset({"a"}), frozenset({"b"}))
    keeper.submit(StoreWhole(1, folded(LIFE[:2])))
    keeper.submit(StoreOperations(2, tuple(LIFE[2:])))
    keeper.submit(StoreRememberedVms(3, remembered))
    await asyncio.wait_for(done.wait(), 100)
    keeper.close()
    assert received == [Stored(1), Stored(2), Stored(3)]
    kept = StorageThread(tmp_path, tell).load()
    assert kept.inventory == folded(LIFE)
    assert kept.remembered == remembered


async def test_a_store_that_fails_says_so_and_the_next_one_may_succeed(tmp_path: Path) -> None:
    received: asyncio.Queue[Stored | StoreFailed] = asyncio.Queue()
    folder = tmp_path / "later"
    keeper = StorageThread(folder, received.put_nowait)
    keeper.load()
    keeper.submit(StoreWhole(1, folded(LIFE)))
    assert isinstance(await asyncio.wait_for(received.get(), 100), StoreFailed)
    folder.mkdir()
    keeper.submit(StoreWhole(2, folded(LIFE)))
    assert await asyncio.wait_for(received.get(), 100) == Stored(2)
    keeper.close()


def test_another_clusters_files_are_set_aside_and_never_overwritten(tmp_path: Path) -> None:
    storage = StorageThread(tmp_path, lambda _: None)
    assert storage.set_aside() is None
    inventories = [folded(LIFE[:2]), folded(LIFE)]
    folders = []
    for inventory in inventories:
        with contextlib.closing(Database(tmp_path / REPLICA)) as database:
            database.replace(inventory)
        (tmp_path / NOTES).write_text('{"managed": ["a"], "paused": []}')
        folders.append(storage.set_aside())
        assert storage.load() == storage_thread.Kept()
    kept = [StorageThread(folder, lambda _: None).load() for folder in folders]
    assert kept == [storage_thread.Kept(inventory, RememberedVms(frozenset({"a"}))) for inventory in inventories]


def test_a_replica_that_cannot_be_set_aside_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(**_: object) -> str:
        raise OSError(errno.ENOSPC, "No space left on device")

    (tmp_path / REPLICA).touch()
    monkeypatch.setattr(storage_thread.tempfile, "mkdtemp", full)
    with pytest.raises(CoroctlError, match=r"cannot be set aside \(No space left on device\)"):
        StorageThread(tmp_path, lambda _: None).set_aside()
    assert (tmp_path / REPLICA).exists()


@pytest.mark.parametrize("text", ["[]", "[" * 100_000], ids=["no object", "deep"])
def test_notes_that_cannot_be_read_are_told(tmp_path: Path, text: str) -> None:
    (tmp_path / NOTES).write_text(text)
    kept = StorageThread(tmp_path, lambda _: None).load()
    assert kept.remembered == RememberedVms()
    assert NOTES in kept.remembered_problem
