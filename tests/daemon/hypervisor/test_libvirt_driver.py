"""The hypervisor's driver against libvirt's own test driver, and against sockets on which nobody answers.

What only a real libvirtd with real qemu does is in tests/lab/test_machines.py.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
import sys
import threading
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.daemon.hypervisor import libvirt_driver, libvirt_session
from coroctl.daemon.hypervisor.interface import (
    Domain,
    DomainList,
    Gone,
    HypervisorAway,
    HypervisorError,
    State,
    free_mib,
)
from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
from coroctl.daemon.hypervisor.libvirt_session import Session
from coroctl.lab.host.run import until
from tests.daemon.hypervisor.optional_libvirt import libvirt, needs_libvirt
from tests.on_node.machines import qemu_processes

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from coroctl.daemon.hypervisor.interface import HypervisorEvent

pytestmark = [pytest.mark.thorough, needs_libvirt]

URI = "test:///default"
XML = (
    "<domain type='test'><name>{0.name}</name><uuid>{0.uuid}</uuid><memory unit='MiB'>32</memory>"
    "<os><type>hvm</type></os></domain>"
)
VM1 = Domain("vm1", "00000000-0000-0000-0000-000000000001", State.OFF)
VM2 = Domain("vm2", "00000000-0000-0000-0000-000000000002", State.OFF)
NOBODY = Domain("nobody", "00000000-0000-0000-0000-000000000003", State.OFF)


class Heard:
    """What the driver has told."""

    def __init__(self) -> None:
        self.all: list[HypervisorEvent] = []
        self._changed = asyncio.Event()

    def __call__(self, told: HypervisorEvent) -> None:
        self.all.append(told)
        self._changed.set()

    async def wait(self, state: State, name: str) -> None:
        """Until a picture shows the machine like that."""
        await self._until(lambda: self.states().get(name) is state, f"{name} to be {state.value}")

    async def gone(self, words: str) -> None:
        await self._until(
            lambda: bool(self.all) and isinstance(self.all[-1], Gone) and words in self.all[-1].why, f"{words!r}"
        )

    def states(self) -> dict[str, State]:
        last = self.all[-1] if self.all else None
        return {domain.name: domain.state for domain in last.domains} if isinstance(last, DomainList) else {}

    async def _until(self, condition: object, what: str) -> None:
        assert callable(condition)
        try:
            async with asyncio.timeout(100):
                while not condition():
                    await self._changed.wait()
                    self._changed.clear()
        except TimeoutError:
            pytest.fail(f"waited in vain for {what}; told was {self.all}")


@contextlib.asynccontextmanager
async def connected(uri: str = URI) -> AsyncIterator[tuple[Libvirt, Heard]]:
    heard = Heard()
    hypervisor = Libvirt(heard, uri)
    hypervisor.begin()
    try:
        yield hypervisor, heard
    finally:
        await hypervisor.close()


@contextlib.asynccontextmanager
async def one_machine() -> AsyncIterator[tuple[Libvirt, Heard]]:
    """It is called vm1, and is gone afterwards: the test driver's machines are the process's."""
    async with connected() as (hypervisor, heard):
        await hypervisor.define(VM1, XML.format(VM1))
        try:
            yield hypervisor, heard
        finally:
            await hypervisor.destroy(VM1)
            libvirt.open(URI).lookupByName("vm1").undefine()


async def test_each_verb_leads_to_its_state_and_may_be_said_twice() -> None:
    async with one_machine() as (hypervisor, heard):
        for verb, state in (
            (hypervisor.start, State.RUNNING),
            (hypervisor.pause, State.PAUSED),
            (hypervisor.resume, State.RUNNING),
            (hypervisor.destroy, State.OFF),
            (hypervisor.pause, State.OFF),
        ):
            for _ in range(2):
                await verb(VM1)
                assert heard.states()["vm1"] is state


async def test_what_somebody_else_does_is_told() -> None:
    async with one_machine() as (hypervisor, heard):
        await hypervisor.start(VM1)
        other = libvirt.open(URI)
        other.lookupByName("vm1").suspend()
        await heard.wait(State.PAUSED, "vm1")
        other.defineXML(XML.format(VM2))
        await heard.wait(State.OFF, "vm2")
        other.lookupByName("vm2").undefine()
        await heard._until(lambda: "vm2" not in heard.states(), "vm2 to be gone")
        other.close()


async def test_the_same_picture_is_not_told_twice() -> None:
    async with one_machine() as (hypervisor, heard):
        await hypervisor.start(VM1)
        told = len(heard.all)
        await hypervisor.start(VM1)
        assert len(heard.all) == told


async def test_a_slow_reading_does_not_replace_the_result_of_a_later_call(monkeypatch):
    has_read, may_return = threading.Event(), threading.Event()
    read = Session.read

    def slowly(session, uuid):
        found = read(session, uuid)
        if not has_read.is_set():
            has_read.set()
            assert may_return.wait(100)
        return found

    monkeypatch.setattr(Session, "read", slowly)
    async with one_machine() as (hypervisor, heard):
        assert await asyncio.to_thread(has_read.wait, 100)
        await hypervisor.start(VM1)
        told = len(heard.all)
        libvirt.open(URI).lookupByName("vm1").suspend()
        may_return.set()
        await heard.wait(State.PAUSED, "vm1")
        assert [vm.state for one in heard.all[told:] for vm in one.domains if vm.name == "vm1"] == [State.PAUSED]


@pytest.mark.parametrize("reconnects", [False, True])
@pytest.mark.parametrize("verb", ["destroy", "settled"])
async def test_a_change_that_overtakes_the_result_of_a_call_is_not_lost(monkeypatch, verb, reconnects):
    async with one_machine() as (hypervisor, heard):
        call = hypervisor._call
        other = libvirt.open(URI)  # the test driver forgets its VMs when its last connection closes

        async def overtaken(*arguments):
            found = await call(*arguments)
            ended = next(hypervisor._numbers)
            other.lookupByName("vm1").create()
            # A reading that began before the call's own may show the start too, but it does not overtake the result.
            async with asyncio.timeout(100):
                while hypervisor._newest.get(VM1.uuid, 0) < ended or heard.states()["vm1"] is not State.RUNNING:
                    await hypervisor._shown.wait()
            if reconnects:
                hypervisor._end(hypervisor._generation, "lost")
                await heard.gone("lost")
                await heard.wait(State.RUNNING, "vm1")
            return found

        with monkeypatch.context() as patch:
            patch.setattr(hypervisor, "_call", overtaken)
            await getattr(hypervisor, verb)(VM1)
        assert heard.states()["vm1"] is State.RUNNING


async def test_a_vm_with_an_event_during_every_reading_is_still_reported(monkeypatch):
    read = Session.read

    def disturbed(session, uuid):
        session._changed(uuid)
        return read(session, uuid)

    async with one_machine() as (_, heard):
        await heard.wait(State.OFF, "vm1")
        with monkeypatch.context() as patch:
            patch.setattr(Session, "read", disturbed)
            libvirt.open(URI).lookupByName("vm1").create()
            await heard.wait(State.RUNNING, "vm1")


async def test_refusals_say_why_in_words() -> None:
    async with one_machine() as (hypervisor, _):
        with pytest.raises(HypervisorError, match=r"^start nobody: is not defined here \("):
            await hypervisor.start(NOBODY)
        await hypervisor.start(VM1)
        await hypervisor.pause(VM1)
        with pytest.raises(HypervisorError, match="it is paused here; it can be resumed"):
            await hypervisor.start(VM1)
        with pytest.raises(HypervisorError, match="XML"):
            await hypervisor.define(VM2, "<domain")


async def test_what_is_gone_already_is_destroyed_and_undefined() -> None:
    async with one_machine() as (hypervisor, _):
        await hypervisor.destroy(NOBODY)
        await hypervisor.undefine(NOBODY)
        await hypervisor.pause(NOBODY)
        await hypervisor.stop(NOBODY, grace_s=1000)


async def test_autostart_is_switched_off() -> None:
    async with one_machine() as (hypervisor, heard):
        other = libvirt.open(URI)
        other.lookupByName("vm1").setAutostart(1)
        await hypervisor.start(VM1)
        assert autostart(heard) is True
        last = heard.all[-1]
        assert isinstance(last, DomainList)
        assert [one.name for one in last.domains if one.autostart] == ["vm1"]
        await hypervisor.autostart_off(VM1)
        assert autostart(heard) is False
        other.close()


def autostart(heard: Heard) -> bool:
    last = heard.all[-1]
    assert isinstance(last, DomainList)
    return next(domain.autostart for domain in last.domains if domain.name == "vm1")


async def test_a_machine_that_obeys_is_stopped_within_its_grace() -> None:
    async with one_machine() as (hypervisor, heard):
        await hypervisor.start(VM1)
        await asyncio.wait_for(hypervisor.stop(VM1, grace_s=1000), 100)
        await heard.wait(State.OFF, "vm1")


@pytest.mark.parametrize("is_refused", [False, True], ids=["missed", "refused"])
async def test_a_guest_that_is_still_booting_is_asked_again(monkeypatch, is_refused):
    shutdown = libvirt.virDomain.shutdown
    requests = []

    def booting(domain):
        requests.append(domain.name())
        if len(requests) == 3:
            shutdown(domain)
        elif is_refused:
            raise libvirt.libvirtError("Guest agent is not responding")

    monkeypatch.setattr(libvirt.virDomain, "shutdown", booting)
    monkeypatch.setattr(libvirt_driver, "ASK_AGAIN_S", 0.01)
    async with one_machine() as (hypervisor, _):
        await hypervisor.start(VM1)
        await asyncio.wait_for(hypervisor.stop(VM1, grace_s=1000), 100)
        assert requests == ["vm1"] * 3
        assert (await hypervisor.named("vm1")).reason == "shutdown"


async def test_a_silent_guest_agent_holds_up_neither_the_connection_nor_a_pause_nor_the_destroy(monkeypatch):
    is_asked, may_return, connections = threading.Event(), threading.Event(), []

    def silent(domain):
        connections.append(domain.connect())
        is_asked.set()
        may_return.wait()

    monkeypatch.setattr(libvirt.virDomain, "shutdown", silent)
    monkeypatch.setattr(libvirt_driver, "BRIEF_S", 1000)
    async with one_machine() as (hypervisor, heard):
        await hypervisor.start(VM1)
        asking = asyncio.create_task(hypervisor.shutdown(VM1))
        try:
            assert await asyncio.to_thread(is_asked.wait, 100)
            assert connections[0] is not hypervisor._session._connection
            await hypervisor.pause(VM1)
            assert heard.states()["vm1"] is State.PAUSED
            libvirt.open(URI).lookupByName("vm1").resume()
            await heard.wait(State.RUNNING, "vm1")
            await asyncio.wait_for(hypervisor.stop(VM1, grace_s=0.1), 100)
            assert (heard.states()["vm1"], len(connections)) == (State.OFF, 1)
        finally:
            may_return.set()
            await asking


async def test_a_paused_guest_is_not_waited_for() -> None:
    async with one_machine() as (hypervisor, heard):
        await hypervisor.start(VM1)
        await hypervisor.pause(VM1)
        await asyncio.wait_for(hypervisor.stop(VM1, grace_s=1000), 100)
        assert heard.states()["vm1"] is State.OFF


async def test_a_guest_that_is_paused_for_a_snapshot_is_asked_to_shut_down() -> None:
    async with one_machine() as (hypervisor, _):
        await hypervisor.start(VM1)
        shown = hypervisor._domains[VM1.uuid]
        hypervisor._domains[VM1.uuid] = shown._replace(state=State.PAUSED, reason="snapshot")
        await asyncio.wait_for(hypervisor.stop(VM1, grace_s=1000), 100)
        assert (await hypervisor.named("vm1")).reason == "shutdown"


async def test_without_a_libvirtd_it_is_gone_and_says_so(tmp_path: Path) -> None:
    async with connected(f"qemu+unix:///system?socket={tmp_path}/nobody") as (hypervisor, heard):
        await heard.gone("libvirtd is not running")
        with pytest.raises(HypervisorAway, match=r"^start vm1: libvirtd is not running"):
            await hypervisor.start(VM1)
        assert len(heard.all) == 1


async def test_a_libvirtd_that_accepts_and_says_nothing_is_gone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(libvirt_driver, "BRIEF_S", 0.2)
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(tmp_path / "sock"))
        silent.listen()
        async with connected(f"qemu+unix:///system?socket={tmp_path}/sock") as (_, heard):
            await heard.gone("libvirtd is not responding")
            # One attempt, however long it takes: each hangs on a thread of its own.
            attempts = [thread.name for thread in threading.enumerate() if thread.name == "libvirt: connect"]
            assert len(attempts) == 1


async def test_a_daemon_without_the_library_runs_and_says_what_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "libvirt", None)
    monkeypatch.setattr(libvirt_driver, "library", libvirt_session.library.__wrapped__)
    async with connected() as (hypervisor, heard):
        await heard.gone("libvirt-python is not installed")
        with pytest.raises(HypervisorAway, match=r"pip install libvirt-python"):
            await hypervisor.pause(VM1)


def test_qemu_is_counted_by_its_processes() -> None:
    """A real process with the command line that libvirt gives it."""
    before = qemu_processes.running()
    words = ["/usr/bin/qemu-system-x86_64", "-c", "input()", "-name", "guest=a,,b,debug-threads=on"]
    with subprocess.Popen(words, executable=sys.executable, stdin=subprocess.PIPE) as nspawn:
        found = until(lambda: set(qemu_processes.running()) - set(before) or None, 100, "the process to be seen")
        assert found == {qemu_processes.Qemu(nspawn.pid, "a,b")}
        nspawn.communicate(b"\n")
    assert not set(qemu_processes.running()) - set(before)


def test_a_process_that_only_speaks_of_qemu_is_none() -> None:
    words = ["watcher", "-c", "input()", "qemu-system-x86_64"]
    with subprocess.Popen(words, executable=sys.executable, stdin=subprocess.PIPE) as other:
        until(lambda: b"watcher" in cmdline(other.pid), 100, "the program to run")
        assert other.pid not in {one.pid for one in qemu_processes.running()}
        other.communicate(b"\n")


def cmdline(pid: int) -> bytes:
    return Path(f"/proc/{pid}/cmdline").read_bytes()


def test_memory_is_what_is_left_of_all_promises(tmp_path: Path) -> None:
    meminfo = tmp_path / "meminfo"
    meminfo.write_text("MemTotal:  8192000 kB\nMemFree: 1 kB\nMemAvailable: 7168000 kB\n")
    domain = Domain("vm1", "", State.PAUSED, memory_mib=3000)
    off = Domain("vm2", "", State.OFF, memory_mib=90_000)
    assert free_mib((), meminfo) == 7000
    assert free_mib((domain, off), meminfo) == 5000
    assert free_mib((domain, domain, domain), meminfo) == 0
    assert 0 < free_mib(()) < os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2**20


def test_a_connection_is_not_closed_under_a_call(monkeypatch: pytest.MonkeyPatch) -> None:
    session = Session(URI, lambda _uuid: None, lambda _why: None)
    closing, look_up = threading.Thread(target=session.close), libvirt.virConnect.lookupByName

    def while_closing(connection: object, name: str) -> object:
        closing.start()
        closing.join(0.2)
        return look_up(connection, name)

    monkeypatch.setattr(session._connection, "lookupByName", partial(while_closing, session._connection))
    assert session.read_named("test") is not None
    closing.join()
    with pytest.raises(libvirt.libvirtError):
        session.read_all()
