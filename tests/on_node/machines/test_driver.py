"""The driver with a real libvirtd and real qemu, on a node of a lab that has machines.

``vm1`` runs when a test begins. The node's libvirtd and qemu are frozen and killed here as they would be by a fault.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import subprocess
import uuid
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.daemon.hypervisor import libvirt_driver
from coroctl.daemon.hypervisor.interface import (
    DiskError,
    DomainList,
    Gone,
    HypervisorError,
    HypervisorUnknown,
    Route,
    State,
    StopCause,
    Stopped,
)
from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
from coroctl.daemon.hypervisor.node_hypervisor import NodeHypervisor, domain
from coroctl.decision.vms import events
from coroctl.decision.vms.actions import Command, VmCommand
from coroctl.decision.vms.types import ManagedVm, Seen
from coroctl.lab.host.run import until
from coroctl.lab.vms.vms import SHARED, WRITES, xml
from coroctl.model import NodeId
from tests.checker.writes import counted
from tests.on_node.machines import qemu_processes
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterator

    from coroctl.daemon.hypervisor.interface import HypervisorEvent, Incident
    from coroctl.daemon.reports.status.event_details import Value
    from coroctl.decision.vms.types import Domain

NAME = "vm1"
UUID = str(uuid.uuid5(uuid.NAMESPACE_DNS, NAME))
VM = ManagedVm(NAME, UUID, xml(NAME), NodeId(1))
STATE = Path("/var/lib/corolistener")
THERE = Route("qemu+tcp://node2/system", 60)
WRITTEN = Path(WRITES) / NAME


class Node:
    """The driver, and what it has told."""

    def __init__(self) -> None:
        self.told: list[HypervisorEvent] = []
        self._changed = asyncio.Event()
        self.hypervisor = Libvirt(self._tell)
        self.incidents: list[Incident] = []
        self.hypervisor.begin(self._happened)

    def _happened(self, incident: Incident) -> None:
        self.incidents.append(incident)
        self._changed.set()

    def _tell(self, told: HypervisorEvent) -> None:
        self.told.append(told)
        self._changed.set()

    def state(self) -> State | None:
        last = self.told[-1] if self.told else None
        if not isinstance(last, DomainList):
            return None
        return next((one.state for one in last.domains if one.name == NAME), None)

    async def until(self, condition: Callable[[], bool], timeout_s: float = 30) -> None:
        async with asyncio.timeout(timeout_s):
            while not condition():
                await self._changed.wait()
                self._changed.clear()


@contextlib.asynccontextmanager
async def running() -> AsyncIterator[Node]:
    node = Node()
    try:
        with contextlib.suppress(HypervisorError):  # unless the test before has left it paused
            await node.hypervisor.resume(VM)
        await node.hypervisor.start(VM)
        yield node
    finally:
        await node.hypervisor.close()


@pytest.fixture(autouse=True)
def whole() -> Iterator[None]:
    """libvirtd and qemu run at the end of a test, whatever was done to them."""
    yield
    for pid in (*libvirtd(), *(one.pid for one in qemu_processes.running())):
        os.kill(pid, signal.SIGCONT)
    subprocess.run(["systemctl", "start", "libvirtd"], check=True)


def libvirtd() -> list[int]:
    main = subprocess.run(
        ["systemctl", "show", "--property=MainPID", "--value", "libvirtd"], capture_output=True, check=True, text=True
    )
    return [pid for pid in (int(main.stdout),) if pid]


def qemu() -> int:
    return next(one.pid for one in qemu_processes.running() if one.name == NAME)


def goes_on() -> None:
    before = counted(WRITTEN)
    until(lambda: counted(WRITTEN) != before, 60, "the guest to count")


async def test_a_paused_guest_is_silent_and_goes_on_where_it_was() -> None:
    async with running() as node:
        goes_on()
        await node.hypervisor.pause(VM)
        at = counted(WRITTEN)
        assert node.state() is State.PAUSED
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(node.until(lambda: counted(WRITTEN) != at), 0.5)
        await node.hypervisor.resume(VM)
        until(lambda: counted(WRITTEN) > at, 60, "the guest to go on")
        assert counted(WRITTEN) < at + 100


async def test_a_machine_that_does_not_hear_is_stopped_all_the_same() -> None:
    """The guest ignores the power button: it is asked, and then ended."""
    subprocess.run(["virsh", "destroy", NAME], check=False)
    subprocess.run(["virsh", "define", "/dev/stdin"], input=xml(NAME, shutdown_s=None), text=True, check=True)
    async with running() as node:
        await node.hypervisor.stop(VM, grace_s=0.3)
        must_hold(NAME not in {one.name for one in qemu_processes.running()}, "a stopped VM still runs")
        assert node.state() is State.OFF
        await node.hypervisor.start(VM)
        goes_on()


async def test_a_managed_save_is_restored() -> None:
    async with running() as node:
        goes_on()
        subprocess.run(["virsh", "managedsave", NAME], check=True)
        await node.until(lambda: node.state() is State.OFF)
        WRITTEN.write_bytes(b"")
        await node.hypervisor.start(VM)
        until(lambda: counted(WRITTEN) > 0, 60, "the guest to count")
        assert not WRITTEN.read_bytes().startswith(b"00000001\n")


@pytest.mark.parametrize(
    ("sent", "cause"), [(signal.SIGKILL, StopCause.FAILED), (signal.SIGTERM, StopCause.TERMINATED)]
)
async def test_a_killed_qemu_is_an_event(sent: signal.Signals, cause: StopCause) -> None:
    async with running() as node:
        os.kill(qemu(), sent)
        await node.until(lambda: node.state() is State.OFF and bool(node.incidents))
        assert node.incidents == [Stopped(UUID, cause)]
        await node.hypervisor.start(VM)


READER = """<domain type='qemu'><name>reader</name><uuid>{uuid}</uuid><memory unit='MiB'>16</memory>
<os><type arch='x86_64'>hvm</type></os><devices><disk type='network'><driver name='qemu' type='raw'/>
<source protocol='nbd'><host transport='unix' socket='{socket}'/></source><target dev='vda' bus='virtio'/></disk>
</devices></domain>"""
READ_FOR_EVER = bytes.fromhex("b80102 bb0080 b90200 ba8000 cd13 ebf0").ljust(510, b"\0") + b"\x55\xaa"
"""A boot sector that has the BIOS read the next sector, again and again."""


async def test_io_errors_are_heard_through_a_storm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The server of the guest's disk dies, and the VM still counts as running. The export has no name on purpose."""
    monkeypatch.setattr(libvirt_driver, "MUTED_S", 1.0)
    image = tmp_path / "reader.raw"
    image.write_bytes(READ_FOR_EVER.ljust(1 << 20, b"\0"))
    socket = Path("/run/reader.sock")
    reader = ManagedVm("reader", str(uuid.uuid4()), "", NodeId(1))
    server = await asyncio.create_subprocess_exec("qemu-nbd", "-t", "-f", "raw", "-k", socket, image, umask=0)

    def reads() -> int:
        statistics = subprocess.run(["virsh", "domblkstat", "reader", "vda"], check=True, capture_output=True)
        return int(statistics.stdout.split()[2])

    async with running() as node:
        try:
            until(socket.exists, 60, "the server to listen")
            await node.hypervisor.define(reader, READER.format(uuid=reader.uuid, socket=socket))
            await node.hypervisor.start(reader)
            until(lambda: reads() > 10, 60, "the guest to read")
            server.kill()
            await node.until(lambda: len(node.incidents) >= 3)
            assert set(node.incidents) == {DiskError(reader.uuid, "libvirt-1-format", "Input/output error", "vda")}
            assert await node.hypervisor.settled(reader) is State.RUNNING
        finally:
            with contextlib.suppress(ProcessLookupError):
                server.kill()
            await server.wait()
            socket.unlink(missing_ok=True)
            await node.hypervisor.destroy(reader)
            await node.hypervisor.undefine(reader)


async def test_a_killed_libvirtd_leaves_machines_and_count_alone() -> None:
    async with running() as node:
        pid = qemu()
        subprocess.run(["systemctl", "reset-failed", "libvirtd"], check=True)  # systemd allows five starts in 10 s.
        subprocess.run(["systemctl", "kill", "--signal=KILL", "--kill-whom=main", "libvirtd"], check=True)
        await node.until(lambda: any(isinstance(one, Gone) for one in node.told))
        assert qemu_processes.Qemu(pid, NAME) in qemu_processes.running()
        goes_on()
        await node.until(lambda: node.state() is State.RUNNING)
        await node.hypervisor.pause(VM)
        await node.hypervisor.resume(VM)


async def test_a_frozen_libvirtd_makes_the_outcome_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(libvirt_driver, "PAUSE_S", 0.5)
    monkeypatch.setattr(libvirt_driver, "BRIEF_S", 0.5)
    async with running() as node:
        os.kill(libvirtd()[0], signal.SIGSTOP)
        with pytest.raises(HypervisorUnknown, match=r"^pause vm1: libvirtd has not answered within 0.5 s"):
            await node.hypervisor.pause(VM)
        await node.until(lambda: isinstance(node.told[-1], Gone))
        assert len(qemu_processes.running()) > 0
        monkeypatch.undo()  # a busy libvirtd may need more than half a second
        os.kill(libvirtd()[0], signal.SIGCONT)
        # It is carried out late, which is why the outcome was unknown.
        await node.until(lambda: node.state() is State.PAUSED)
        await node.hypervisor.resume(VM)


async def test_a_frozen_qemu_holds_up_nobody_else(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(libvirt_driver, "PAUSE_S", 0.5)
    async with running() as node:
        os.kill(qemu(), signal.SIGSTOP)
        with pytest.raises(HypervisorUnknown):
            await node.hypervisor.pause(VM)
        other = ManagedVm("other", str(uuid.uuid5(uuid.NAMESPACE_DNS, "other")), xml("other"), NodeId(1))
        await node.hypervisor.define(other, other.xml)
        await node.hypervisor.undefine(other)
        with pytest.raises(HypervisorError, match="not started, because libvirtd is still busy with: pause vm1"):
            await node.hypervisor.pause(VM)
        assert not any(isinstance(one, Gone) for one in node.told)
        os.kill(qemu(), signal.SIGCONT)
        await node.until(lambda: node.state() is State.PAUSED)
        await node.hypervisor.resume(VM)
        goes_on()


async def test_a_machine_is_undefined_with_all_that_was_saved() -> None:
    async with running() as node:
        definition = await node.hypervisor.xml(VM)
        subprocess.run(["virsh", "managedsave", NAME], check=True)
        await node.hypervisor.undefine(VM)
        assert node.state() is None
        assert not list(Path("/var/lib/libvirt/qemu/save").iterdir())
        await node.hypervisor.define(VM, definition)
        await node.hypervisor.start(VM)


def unheard(name: str, /, **details: Value) -> None:
    """Nobody reads it."""


async def there(_: NodeId) -> Route:
    return THERE


async def ordered(node: Node, command: VmCommand, timeout_s: float = 30) -> events.Event:
    """How the estate's order about vm1 ends."""
    ends: asyncio.Queue[events.Event] = asyncio.Queue()
    orders = NodeHypervisor(ends.put_nowait, unheard, there, lambda: 60, STATE, lambda _: node.hypervisor)
    try:
        definition = await node.hypervisor.xml(VM) if command is VmCommand.MIGRATE else xml(NAME)
        orders.give(Command(7, command, ManagedVm(NAME, UUID, definition, NodeId(1), to=NodeId(2))))
        return await asyncio.wait_for(ends.get(), timeout_s)
    finally:
        await orders._commands.close()


async def test_the_estates_orders_are_carried_out() -> None:
    async with running() as node:
        for command, state in (
            (VmCommand.PAUSE, State.PAUSED),
            (VmCommand.RESUME, State.RUNNING),
            (VmCommand.DESTROY, None),
            (VmCommand.START, State.RUNNING),
        ):
            assert await ordered(node, command) == events.Done(7)
            assert node.state() is state
        goes_on()


async def test_a_start_that_may_still_succeed_has_not_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes longer than it was given: until it has ended, nobody may start the machine elsewhere."""
    async with running() as node:
        await node.hypervisor.destroy(VM)
        monkeypatch.setattr(libvirt_driver, "START_S", 0.01)
        before = len(qemu_processes.running())
        with pytest.raises(HypervisorUnknown, match=r"^start vm1: .* it may still happen$"):
            await node.hypervisor.start(VM)
        assert await ordered(node, VmCommand.DESTROY) == events.Done(7)
        assert await ordered(node, VmCommand.START) == events.Done(7)
        assert node.state() is State.RUNNING
        assert len(qemu_processes.running()) == before + 1


def on_the_other(*words: str, check: bool = True) -> str:
    """What the other node's libvirtd is told, and says."""
    result = subprocess.run(["virsh", "-q", "-c", THERE.uri, *words], check=check, capture_output=True, text=True)
    return result.stdout.strip()


def shown(node: Node) -> Domain:
    """The machine, as the estate is told of it."""
    last = node.told[-1]
    assert isinstance(last, DomainList)
    return domain(next(one for one in last.domains if one.name == NAME))


async def test_it_is_copied_running_and_waits_there_until_it_is_resumed() -> None:
    async with running() as node:
        goes_on()
        at, there = counted(WRITTEN), Path(SHARED) / "node2" / NAME
        assert await ordered(node, VmCommand.MIGRATE) == events.Done(7)
        assert (shown(node).seen, shown(node).left) == (Seen.OFF, True)
        assert on_the_other("domstate", "--reason", NAME) == "paused (user)"
        before = counted(there)
        on_the_other("resume", NAME)
        until(lambda: max(at, before) < counted(there) < at + 200, 60, "the guest to go on there")
        for verb in ("destroy", "undefine"):
            on_the_other(verb, NAME)
        assert await ordered(node, VmCommand.START) == events.Done(7)
        assert not shown(node).left


async def test_a_move_to_nowhere_leaves_it_here() -> None:
    async with running() as node:
        with pytest.raises((HypervisorError, HypervisorUnknown), match="migrate vm1"):
            await node.hypervisor.migrate(VM, Route("qemu+tcp://10.255.255.1/system", 60))
        assert node.state() is State.RUNNING
        goes_on()


@contextlib.asynccontextmanager
async def grown() -> AsyncIterator[Node]:
    """The machine with 2 GiB of nothing, which take some seconds to be copied at this bandwidth."""
    async with running() as node:
        definition = await node.hypervisor.xml(VM)
        large = definition.replace("2048</", "2097152</")
        assert large != definition
        try:
            await begin_with(node, large)
            subprocess.run(["virsh", "migrate-setspeed", NAME, "1"], check=True)
            yield node
        finally:
            await begin_with(node, definition)


async def begin_with(node: Node, definition: str) -> None:
    """Start the VM anew, as another definition says."""
    await node.hypervisor.destroy(VM)
    await node.hypervisor.define(VM, definition)
    await node.hypervisor.start(VM)


async def begun() -> None:
    """Until the other node has something of it."""
    async with asyncio.timeout(60):
        while NAME not in on_the_other("list", "--name").split():
            await asyncio.to_thread(on_the_other, "list")


async def test_a_migration_that_takes_too_long_is_aborted() -> None:
    async with grown() as node:
        with pytest.raises(HypervisorError, match=r"^migrate vm1: aborted, it had not arrived in 1 s$"):
            await node.hypervisor.migrate(VM, THERE._replace(limit_s=1))
        assert node.state() is State.RUNNING
        assert NAME not in on_the_other("list", "--name").split()
        goes_on()


@pytest.mark.parametrize("abort_s", [libvirt_driver.ABORT_S, 0.0], ids=["aborted in time", "aborted late"])
async def test_a_pause_does_not_wait_for_a_migration(monkeypatch: pytest.MonkeyPatch, abort_s: float) -> None:
    """M4: what is copied is aborted, and paused here. libvirt resumes what was paused before the migration ended."""
    monkeypatch.setattr(libvirt_driver, "ABORT_S", abort_s)
    async with grown() as node:
        ends: asyncio.Queue[events.Event] = asyncio.Queue()
        orders = NodeHypervisor(ends.put_nowait, unheard, there, lambda: 60, STATE, lambda _: node.hypervisor)
        vm = ManagedVm(NAME, UUID, await node.hypervisor.xml(VM), NodeId(1), to=NodeId(2))
        orders.give(Command(7, VmCommand.MIGRATE, vm))
        await begun()
        orders.give(Command(8, VmCommand.PAUSE, vm))
        async with asyncio.timeout(60):
            found = [await ends.get(), await ends.get()]
        assert events.Done(8) in found
        assert [one.number for one in found if isinstance(one, events.Failed)] == [7]
        assert node.state() is State.PAUSED
        assert not shown(node).left
        await orders._commands.close()


async def test_another_life_of_the_daemon_learns_what_became_of_a_migration() -> None:
    """It was begun by somebody else, and is not over when it is looked at: nothing is said before it is."""
    async with grown() as node:
        words = ("migrate", "--live", "--p2p", "--persistent", "--suspend", NAME, THERE.uri)
        migrating = await asyncio.create_subprocess_exec("virsh", *words)
        await begun()
        with pytest.raises(HypervisorError, match="a migration of it is under way"):
            await node.hypervisor.settled(VM)
        assert await ordered(node, VmCommand.MIGRATE, 60) == events.Done(7)
        assert await migrating.wait() == 0
        assert shown(node).left
        for verb in ("destroy", "undefine"):
            on_the_other(verb, NAME)


async def test_what_arrives_is_known_from_what_is_paused() -> None:
    """Two gigabytes of nothing take some seconds at this bandwidth; the other node's machine is looked at meanwhile."""
    async with running() as node:
        there = Libvirt(node._tell, "qemu+tcp://node2/system")
        definition = await node.hypervisor.xml(VM)
        large = definition.replace("2048</", "2097152</")
        assert large != definition
        await node.hypervisor.destroy(VM)
        await node.hypervisor.define(VM, large)
        await node.hypervisor.start(VM)
        there.begin()
        words = ("migrate", "--live", "--p2p", "--bandwidth", "1", NAME, "qemu+tcp://node2/system")
        migrating = await asyncio.create_subprocess_exec("virsh", *words)
        try:
            await node.until(lambda: any(is_arriving(one) for one in node.told))
        finally:
            await migrating.wait()
        await node.until(lambda: not is_arriving(node.told[-1]))
        for verb in ("destroy", "undefine"):
            subprocess.run(["virsh", "-c", "qemu+tcp://node2/system", verb, NAME], check=False)
        await there.close()
        await node.hypervisor.define(VM, definition)
        await node.hypervisor.start(VM)


def is_arriving(what: HypervisorEvent) -> bool:
    return isinstance(what, DomainList) and any(one.name == NAME and domain(one).arriving for one in what.domains)
