"""Finds out whether the service's ports are filtered on this host, by having another host send a SYN to each.

The SYN goes to this host's own address, since only the master may receive anything at a virtual IP. A standby answers
with a reset, but so may a firewall. A raw socket tells them apart: it gets only what the firewall has let through.

Ports are tried one at a time, and less often on the master, so closing one on all hosts can warn briefly. A closed port
that raises no warning is tried again after `REST_S`, and an accepted one never.
"""

from __future__ import annotations

import asyncio
import errno
import math
import secrets
import socket
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.accepted_differences import Kind
from coroctl.daemon.checks.comparison import packets
from coroctl.daemon.checks.comparison.traits import State, Trait
from coroctl.daemon.cluster.peers.tcp_protocol import PullError
from coroctl.daemon.service.client_probe import OF_THE_PATH, error_of
from coroctl.daemon.system.netlink import bpf_filter, rtnetlink
from coroctl.daemon.system.worker_thread import WorkerThread
from coroctl.daemon.vip.service_network import nearest

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from coroctl.daemon.checks.comparison.measure import Setup
    from coroctl.daemon.checks.comparison.watch import Situation
    from coroctl.model import NodeId, VirtualIp

    Ask = Callable[[NodeId, str, str, int, int], Awaitable[str]]

LOOK_S, EVERY_S, ON_MASTER_S = 1.0, 11.0, 33.0
"""`ufw limit` rejects a host's sixth SYN in 30 s, on all limited ports together. The master also gets the probes."""
REST_S = 160.0
"""The pause after a blocked SYN, for ports that may be closed on purpose. Some hosts ban for three in five minutes."""
ANSWER_S = 0.9
"""After a second, the kernel would repeat the SYN."""
FAILURES = 3
_STATES: dict[int | None, State] = {0: State.WORKS, FAILURES: State.BROKEN}
_THREAD = WorkerThread("ports")


class Answer(Enum):
    ACCEPTED = "accepted"
    REFUSED = "refused"
    BLOCKED = "blocked"
    UNKNOWN = "unknown"


class Target(NamedTuple):
    ip: VirtualIp
    port: int


@dataclass
class _Record:
    failures: int | None = None
    tries: int = 0
    tried_at: float = -math.inf
    was_open: bool = False
    """Whether it has been open since it last counted as filtered."""
    is_own: bool = False
    is_needed: bool = False
    """Whether it is open, or has failed since the master is known to have it open. An older failure may be outdated."""


class Ports:
    def __init__(
        self, is_open: Callable[[NodeId, Target], Awaitable[bool | None]], role_may_open: Callable[[], Awaitable[bool]]
    ) -> None:
        self._is_open, self._role_may_open = is_open, role_may_open
        self._records: dict[tuple[Target, bool], _Record] = {}
        """By target and by whether this host was master: the role may open a port."""
        self._sent_at = self._blocked_at = -math.inf
        self.failure = ""

    def traits(self, setup: Setup) -> Iterator[Trait]:
        for one in _targets(setup):
            record = self._records.get((one, setup.is_master), _Record())
            state = _STATES.get(record.failures, State.UNKNOWN)
            yield Trait(Kind.PORT, str(one.port), state, one.ip.ip, record.is_needed, is_own=record.is_own)

    async def watch(self, situation: Callable[[], Situation | None], changed: Callable[[], None]) -> None:
        """Try one port after the other for ever, from each host in turn. Call `changed` for a new result."""
        while True:
            await asyncio.sleep(LOOK_S)
            try:
                if now := situation():
                    await self._turn(now, asyncio.get_running_loop().time())
                    if tuple(self.traits(now.setup)) != now.ports:
                        changed()
            except Exception as error:  # noqa: BLE001 - it becomes a warning, and must not end the daemon
                self.failure = f"its ports cannot be tried: {error}"

    async def _turn(self, now: Situation, time: float) -> None:
        is_master, due = now.setup.is_master, []
        keys = [(one, is_master) for one in _targets(now.setup) if not now.accepts(Kind.PORT, str(one.port))]
        self._records = {key: self._records.get(key, _Record()) for key in keys}
        for (target, _), record in self._records.items():
            is_wanted = (Kind.PORT, str(target.port), target.ip.ip) in now.wanted
            record.is_needed &= is_wanted or not record.failures
            if is_wanted or record.was_open or not record.failures or time - self._blocked_at >= REST_S:
                due.append((target, record, is_wanted))
        if time - self._sent_at < (ON_MASTER_S if is_master else EVERY_S):
            return
        self.failure = ""
        if not (due and now.hosts):
            return
        target, record, is_wanted = min(due, key=lambda one: one[1].tried_at)
        self._sent_at, record.tried_at, record.tries = time, time, record.tries + 1
        is_open = await self._is_open(now.hosts[(record.tries - 1) % len(now.hosts)], target)
        if is_open:
            if is_master and record.failures != 0:
                record.is_own = not await self._role_may_open()
            record.failures, record.was_open, record.is_needed = 0, True, True
        elif is_open is False:
            record.failures = min((record.failures or 0) + 1, FAILURES)
            self._blocked_at, record.is_needed = time, is_wanted
            if record.failures == FAILURES:
                record.was_open = False
            elif is_wanted or (is_master and record.was_open):
                record.tried_at = -math.inf  # One that begins to fail is tried next.


def _targets(setup: Setup) -> list[Target]:
    """Of several virtual IPs of one family on one device, the first stands for all."""
    ips = {(one.device, one.is_ipv6): one for one in reversed(setup.ips) if setup.may_send}.values()
    return [Target(ip, port) for ip in setup.ips if ip in ips for port in setup.ports]


async def is_open(ask: Ask, host: NodeId, target: Target) -> bool | None:
    """Return whether a SYN from that host gets in, and its answer out; None if that cannot be told. Raises OSError.

    The SYN is recognised by its source port, since NAT may change the destination. If it is accepted without arriving,
    it was forwarded, perhaps to a container that a standby does not run.
    """
    (ip, port), source = target, secrets.choice(range(61000, 65536))  # These are above the ephemeral ports.
    if address := await _THREAD(_own_address, ip):
        with socket.socket(rtnetlink.family_of(address), socket.SOCK_RAW, socket.IPPROTO_TCP) as arrived:
            await _THREAD(_expect, arrived, source)
            with suppress(PullError):
                answer = Answer(await ask(host, ip.ip, address, port, source))
                with suppress(BlockingIOError):
                    if answer in (Answer.ACCEPTED, Answer.REFUSED):
                        return bool(arrived.recv(1, socket.MSG_DONTWAIT))
                return False if answer in (Answer.REFUSED, Answer.BLOCKED) else None
    return None


def _expect(opened: socket.socket, source: int) -> None:
    """Receive only packets from this port, and discard the waiting ones. Only IPv4 delivers its own header, too."""
    bpf_filter.keep(opened, bpf_filter.Load.HALF, 20 if opened.family == socket.AF_INET else 0, (source,))
    with suppress(BlockingIOError):
        for _ in range(1024):
            opened.recv(1, socket.MSG_DONTWAIT)


def _own_address(ip: VirtualIp) -> str:
    device = rtnetlink.link(ip.device).device
    held = (one for one, is_source in rtnetlink.sources(rtnetlink.family_of(ip.ip)).items() if is_source)
    own = {one.address: one.prefix for one in held if one.device == device and one.address != ip.ip}
    return nearest(ip.ip, own).partition("/")[0]


async def send_syn(setup: Setup, ip: str, address: str, port: int, source: int) -> Answer:
    """Send the SYN that another host has asked for. Without an answer to ARP or NDP, its port is not at fault."""
    device = next((one.ip.device for one in _targets(setup) if (one.ip.ip, one.port) == (ip, port)), "")
    with suppress(OSError):
        if bool(device) and await _THREAD(packets.answers, address, device):
            code = await error_of(address, port, ANSWER_S, source)
            if not code or code in OF_THE_PATH:
                return {0: Answer.ACCEPTED, errno.ECONNREFUSED: Answer.REFUSED}.get(code, Answer.BLOCKED)
    return Answer.UNKNOWN
