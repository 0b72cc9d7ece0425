"""Watches one node from outside, and records its address events, its dead-man, its service's processes, whether it
has the shared disk mounted, and how long it waited for processor time.

Sockets in the network of the node's present boot keep that network open, so that the end of a node is seen as well.
"""

from __future__ import annotations

import contextlib
import errno
import os
import selectors
import socket
from ipaddress import ip_address
from multiprocessing.context import ForkProcess
from typing import TYPE_CHECKING

from coroctl.lab.host import processes
from tests.checker import netlink
from tests.checker.dead_man import DeadMan, questions
from tests.checker.entry import enter
from tests.checker.real_service import RealService
from tests.checker.records import Attached, Blind, Held, Mounted, Open, ServiceProcesses, Starved

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from coroctl.lab.plan import NodePlan, Plan
    from tests.checker.records import Record

_MOST_BYTES = 1 << 18
_LEAST_WAIT_US = 1000
"""Shorter waits are added up before they are recorded."""


class Watch:
    """Watches one node. Call `look` and `count` regularly. The selector gets its sockets, with their readers."""

    def __init__(
        self,
        plan: Plan,
        node: NodePlan,
        service: str,
        selector: selectors.BaseSelector,
        emit: Callable[[Record], None],
    ) -> None:
        self._plan = plan
        self._node = node
        self._selector = selector
        self._emit = emit
        self._ips = {ip_address(one.ip).packed for one in plan.virtual_ips}
        self._boot = 0
        self._joining: socket.socket | None = None
        self._joiner: ForkProcess | None = None
        self._network: Network | None = None
        self._processes = 0
        self._mounted = False
        self._real = RealService(plan, node, plan.service) if plan.service else None
        self._waited = 0
        group = _hierarchy() / plan.cgroup(node)
        self._freezer = str(group / "cgroup.freeze")
        self._is_cut = False
        self._pressure = Pressure(str(group / "cpu.pressure"))
        self._group = str(group / "payload/system.slice" / service / "cgroup.procs")

    def look(self, now_us: Callable[[], int]) -> None:
        """Check whether the node was powered on (again): then its network is another one."""
        if self._real:
            self._real.look()
        try:
            boot = (self._plan.node_folder(self._node) / "nspawn").stat().st_mtime_ns
        except FileNotFoundError:
            return
        if boot != self._boot:
            self._boot = boot
            if self._network:
                self._network.ended(now_us())
            self._join()
        elif self._joiner and self._joiner.exitcode is not None and self._joining:
            self._take_over()

    def _join(self) -> None:
        self.close()
        ours, theirs = socket.socketpair()
        with theirs:
            self._joiner = ForkProcess(target=enter, args=(self._plan, self._node, theirs))
            self._joiner.start()
        self._joining = ours

    def _take_over(self) -> None:
        """Take the sockets that the joiner has left, now that it has ended."""
        if self._joining is None:
            return
        with self._joining as joining:
            macs, descriptors, _, _ = socket.recv_fds(joining, 64, 2)
        self._joining = None
        if len(descriptors) != 2:
            self._boot = 0  # the node went off while it was entered; the next look tries anew
            return
        self._network = Network(descriptors[0], descriptors[1], self._node.name, self._ips, self._emit)
        self._network.ask([macs[at : at + 6].hex(":") for at in range(0, len(macs), 6)])
        for each, read in self._network.readers:
            self._selector.register(each, selectors.EVENT_READ, read)

    def _leave(self) -> None:
        """Close the sockets in the network of a former boot, which no process uses any more."""
        if self._network:
            for each, _ in self._network.readers:
                self._selector.unregister(each)
                each.close()
        if self._joining:
            self._joining.close()
        self._joining = self._network = None

    def close(self) -> None:
        """End the joiner, and close all sockets."""
        if self._joiner:
            self._joiner.kill()
            self._joiner.join()
        self._pressure.close()
        self._leave()

    def count(self, now_us: Callable[[], int]) -> None:
        """Record changes of the service's processes, of the shared disk's mount, and of the node's waiting time."""
        if self._real and self._real.mounted() != self._mounted:
            self._mounted = not self._mounted
            self._emit(Mounted(now_us(), self._node.name, self._mounted))
        processes = self._service_processes()
        if processes != self._processes:
            self._processes = processes
            self._emit(ServiceProcesses(now_us(), self._node.name, processes))
        waited = self._pressure.waited_us()
        if waited < self._waited:  # the node has booted again
            self._waited = 0
        if waited - self._waited >= _LEAST_WAIT_US:
            self._emit(Starved(now_us(), self._node.name, waited - self._waited))
            self._waited = waited

    def _service_processes(self) -> int:
        """Return how many processes of the service can still run.

        A power cut freezes the node's control group, and kills its processes before it thaws the group. They execute
        nothing from the first of these moments on, although a busy host takes seconds to remove them.
        """
        found = self._real.processes() if self._real else _processes(self._group)
        self._is_cut = found > 0 and (self._is_cut or _read(self._freezer) == b"1\n")
        return 0 if self._is_cut else found


class Pressure:
    """A control group's cpu.pressure. It stays open, since opening it costs more than reading it."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._file: int | None = None

    def waited_us(self) -> int:
        """Return how long any process of the group has waited for a processor; 0 if the kernel does not count it."""
        try:
            if self._file is None:
                self._file = os.open(self._path, os.O_RDONLY)
            return int(os.pread(self._file, 256, 0).partition(b"total=")[2].partition(b"\n")[0] or 0)
        except OSError:  # The group has gone with its node.
            self.close()
            return 0

    def close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None


class Network:
    """The network of one boot of a node."""

    def __init__(
        self, addresses: int, nftables: int, node: str, ips: set[bytes], emit: Callable[[Record], None]
    ) -> None:
        self._addresses = socket.socket(fileno=addresses)
        self._nftables = socket.socket(fileno=nftables)
        self._node = node
        self._macs: list[str] = []
        self._ips = ips
        self._emit = emit
        self._on: set[netlink.Address] = set()
        self._held = False
        self._dead_man = DeadMan()
        self._until = 0
        self._questions = list(questions())
        self._again = False
        for each in (self._addresses, self._nftables):
            each.setblocking(False)

    def ask(self, macs: list[str]) -> None:
        """Request the present addresses and tables. The sockets are subscribed already, so no change is missed."""
        self._macs = macs
        self._addresses.send(netlink.dump_addresses())
        self._nftables.send(self._questions[0])

    @property
    def readers(self) -> tuple[tuple[socket.socket, Callable[[Callable[[], int]], None]], ...]:
        """The two sockets, which the caller closes, each with the function that reads it."""
        return (self._addresses, self._read_addresses), (self._nftables, self._read_nftables)

    def ended(self, now: int) -> None:
        """Record that the node has ended, so that it neither holds the address nor may speak for it."""
        if self._held:
            self._emit(Held(now, self._node, present=False))
        self._emit(Open(now, self._node, 0))

    def _read_addresses(self, now_us: Callable[[], int]) -> None:
        for message in self._messages(self._addresses, now_us):
            self._take_address(message, now_us())

    def _read_nftables(self, now_us: Callable[[], int]) -> None:
        for message in self._messages(self._nftables, now_us):
            self._take_nftables(message, now_us())

    def _messages(self, one: socket.socket, now_us: Callable[[], int]) -> Iterator[netlink.Message]:
        while data := self._receive(one, now_us):
            yield from netlink.messages(data)

    def _receive(self, one: socket.socket, now_us: Callable[[], int]) -> bytes:
        try:
            return one.recv(_MOST_BYTES)
        except BlockingIOError:
            return b""
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise
            self._emit(Blind(now_us(), self._node))
            return b""

    def _take_address(self, message: netlink.Message, now: int) -> None:
        if message.kind not in (netlink.NEW_ADDRESS, netlink.DELETE_ADDRESS):
            return
        address = netlink.read_address(message)
        if address.address not in self._ips:
            return
        (self._on.add if message.kind == netlink.NEW_ADDRESS else self._on.discard)(address)
        if bool(self._on) != self._held:
            self._held = bool(self._on)
            self._emit(Held(now, self._node, self._held))

    def _take_nftables(self, message: netlink.Message, now: int) -> None:
        self._again |= message.interrupted
        if message.kind in (netlink.DONE, netlink.ERROR):
            self._ask_on(now)
        elif message.kind == netlink.NEW_GENERATION:
            self._report_dead_man(now)
        else:
            self._dead_man.take(message, now)

    def _ask_on(self, now: int) -> None:
        """After the end of a dump, request the next one, or the same one again if the tables changed meanwhile."""
        if not self._again:
            self._questions.pop(0)
        self._again = False
        if self._questions:
            self._nftables.send(self._questions[0])
        else:
            for mac in self._macs:
                self._emit(Attached(now, self._node, mac))
            self._report_dead_man(now)

    def _report_dead_man(self, now: int) -> None:
        """Record a change of the dead-man. Between the first dump and the last its state is not known."""
        until = self._dead_man.speaks_until()
        if not self._questions and until != self._until:
            self._until = until
            self._emit(Open(now, self._node, until))


def _hierarchy() -> Path:
    """Return the mount point of cgroup2, which alone has cpu.pressure; on hosts without it, that of systemd's own."""
    return max(processes.hierarchies(), key=lambda top: (top / "cgroup.controllers").exists())


def _processes(path: str) -> int:
    return _read(path).count(b"\n")


def _read(path: str) -> bytes:
    with contextlib.suppress(OSError):
        descriptor = os.open(path, os.O_RDONLY)
        try:
            return os.read(descriptor, 4096)
        finally:
            os.close(descriptor)
    return b""
