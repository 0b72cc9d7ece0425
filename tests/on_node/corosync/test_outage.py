"""corosync frozen, killed and restarted under open connections; users who may not ask; asyncio."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import threading
import time
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import pytest

from coroctl.sources import query
from pycorosync.cfg import Cfg
from pycorosync.cmap import Cmap, Notification, TrackType, ValueType
from pycorosync.corotypes import Track
from pycorosync.cpg import Cpg
from pycorosync.errors import CorosyncImpostor, CorosyncLost, LibraryMissing, PycorosyncError
from pycorosync.quorum import Quorum
from pycorosync.votequorum import Votequorum
from tests.on_node import corosync_control

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from pycorosync.connection import Connection

E = TypeVar("E")


class Library(NamedTuple):
    """How to connect, and a verb that asks corosync."""

    initialize: Callable[[], Any]
    ask: Callable[[Any], object]


LIBRARIES = {
    "cmap": Library(Cmap.initialize, lambda cmap: cmap.get("totem.version")),
    "quorum": Library(Quorum.initialize, lambda quorum: quorum.getquorate()),
    "votequorum": Library(Votequorum.initialize, lambda votes: votes.getinfo(0)),
    "cfg": Library(Cfg.initialize, lambda cfg: cfg.local_get()),
    "cpg": Library(Cpg.initialize, lambda cpg: cpg.local_get()),
}


@pytest.fixture
def connections() -> Iterator[dict[str, Any]]:
    opened = {name: library.initialize() for name, library in LIBRARIES.items()}
    yield opened
    for connection in opened.values():
        connection.finalize()


def outcome(call: Callable[[], object]) -> object:
    """What a call answers, or the type of what it raises."""
    try:
        return call()
    except PycorosyncError as error:
        return type(error)


class Blocked:
    """A call that runs in a thread of its own."""

    def __init__(self, call: Callable[[], object]) -> None:
        self.done = threading.Event()
        self.result: object = None
        self._call = call
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        self.result = outcome(self._call)
        self.done.set()


@pytest.mark.parametrize("name", LIBRARIES)
def test_a_call_waits_for_a_frozen_corosync_and_holds_up_nobody(name: str, connections: dict[str, Any]) -> None:
    library = LIBRARIES[name]
    before = library.ask(connections[name])
    with corosync_control.frozen():
        # That this thread goes on at all shows that the interpreter lock was released.
        asking = Blocked(lambda: library.ask(connections[name]))
        connecting = Blocked(lambda: library.initialize().finalize())
        assert not asking.done.wait(0.3)
        assert not connecting.done.is_set()
        assert connections[name].dispatch() == []
    assert asking.done.wait(corosync_control.DEADLINE)
    assert connecting.done.wait(corosync_control.DEADLINE)
    assert asking.result == before
    assert connecting.result is None


@pytest.mark.parametrize("name", [name for name in LIBRARIES if name != "cpg"])
def test_finalize_does_not_wait_for_a_frozen_corosync(name: str, connections: dict[str, Any]) -> None:
    with corosync_control.frozen():
        closing = Blocked(connections[name].finalize)
        assert closing.done.wait(60)


def test_finalize_of_cpg_waits_for_a_frozen_corosync(connections: dict[str, Any]) -> None:
    with corosync_control.frozen():
        closing = Blocked(connections["cpg"].finalize)
        assert not closing.done.wait(0.3)
    assert closing.done.wait(corosync_control.DEADLINE)


def test_killed_while_calls_wait(connections: dict[str, Any]) -> None:
    with corosync_control.frozen():
        calls = {name: Blocked(partial(library.ask, connections[name])) for name, library in LIBRARIES.items()}
        connecting = [Blocked(library.initialize) for library in LIBRARIES.values()]
        assert not calls["cpg"].done.wait(0.3)
        corosync_control.kill()
    for call in (*calls.values(), *connecting):
        assert call.done.wait(corosync_control.DEADLINE)
        assert call.result is CorosyncLost
    corosync_control.restart()


def test_killed_and_restarted_under_open_connections(connections: dict[str, Any]) -> None:
    connections["cmap"].track_add("", TrackType.ADD | TrackType.MODIFY | TrackType.PREFIX)
    connections["quorum"].trackstart(Track.CHANGES)
    connections["votequorum"].trackstart(Track.CHANGES)
    connections["cfg"].trackstart()
    connections["cpg"].join("coroctltest")
    items = connections["cmap"].iter()
    next(items)

    corosync_control.kill()
    for name, connection in connections.items():
        corosync_control.readable(connection)
        with pytest.raises(CorosyncLost):
            corosync_control.events(connection, lambda _seen: False)
        with pytest.raises(CorosyncLost, match="corosync is not running, or the connection to it broke"):
            LIBRARIES[name].ask(connection)
        with pytest.raises(CorosyncLost, match=r"initialize: corosync is not running"):
            LIBRARIES[name].initialize()
    with pytest.raises(CorosyncLost):
        next(items)

    corosync_control.restart()
    for name, connection in connections.items():
        with pytest.raises(CorosyncLost):
            LIBRARIES[name].ask(connection)
        connection.finalize()
        connection.finalize()
        with LIBRARIES[name].initialize() as renewed:
            LIBRARIES[name].ask(renewed)


def test_a_clean_stop_is_seen_too(connections: dict[str, Any]) -> None:
    corosync_control.restart()
    for connection in connections.values():
        with pytest.raises(CorosyncLost):
            corosync_control.events(connection, lambda _seen: False)
        with pytest.raises(CorosyncLost):
            asyncio.run(next_event(connection))


IMPOSTOR = """
import socket, sys
listeners = [socket.socket(socket.AF_UNIX) for _ in sys.argv[1:]]
for listener, name in zip(listeners, sys.argv[1:]):
    listener.bind(f"\\0{name}".ljust(108, "\\0"))
    listener.listen()
print(flush=True)
sys.stdin.read()
for listener in listeners:
    listener.setblocking(False)
    print(len(listener.accept()[0].recv(100)))
"""
"""Takes corosync's names. When its input ends, it prints how many bytes the first connection to each has sent."""


def test_another_user_who_listens_in_corosyncs_place_is_sent_nothing() -> None:
    """libqb would resize any file that the answer names, and wait for ever for an answer."""
    subprocess.run(["systemctl", "stop", "corosync"], check=True)
    command = ["runuser", "-u", "nobody", "--", "python3", "-c", IMPOSTOR, *LIBRARIES]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as impostor:
        assert impostor.stdout is not None
        impostor.stdout.readline()
        for library in LIBRARIES.values():
            with pytest.raises(CorosyncImpostor, match="of user 65534 has taken corosync's socket"):
                library.initialize()
        assert "of user 65534 has taken corosync's socket @cmap" in query.node_list().reason
        by_tools = query.from_commands(time.monotonic() + 60, LibraryMissing("libcmap.so.4", "libcmap4"))
        assert isinstance(by_tools, CorosyncImpostor)
        assert impostor.communicate()[0].split() == ["0"] * len(LIBRARIES)
    corosync_control.restart()


def test_who_is_not_root_is_denied() -> None:
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.setgroups([])
            os.setgid(65534)
            os.setuid(65534)
            found = {name: str(outcome(library.initialize)) for name, library in LIBRARIES.items()}
            os.write(writing, json.dumps(found).encode())
        finally:
            os._exit(0)
    os.close(writing)
    os.waitpid(child, 0)
    with os.fdopen(reading) as file:
        assert json.load(file) == dict.fromkeys(LIBRARIES, "<class 'pycorosync.errors.CorosyncDenied'>")


async def next_event(connection: Connection[E]) -> E:
    """The next event that asyncio gets from the connection."""
    async with asyncio.timeout(corosync_control.DEADLINE):
        return await anext(connection.events())


def test_asyncio_waits_for_events(connections: dict[str, Any]) -> None:
    async def all_changes() -> list[Notification]:
        waiting = asyncio.create_task(next_event(cmap))
        await asyncio.sleep(0)  # now it waits
        with Cmap.initialize() as other:
            for number in (1, 2):
                other.set("coroctltest.key", number, ValueType.UINT8)
        # Each loop takes one event and leaves the others to the next.
        return [await waiting, await next_event(cmap)]

    cmap: Cmap = connections["cmap"]
    track = cmap.track_add("coroctltest.key", TrackType.ADD | TrackType.MODIFY)
    assert asyncio.run(all_changes()) == [
        Notification(track, TrackType.ADD, "coroctltest.key", 1, None),
        Notification(track, TrackType.MODIFY, "coroctltest.key", 2, 1),
    ]
    cmap.delete("coroctltest.key")
