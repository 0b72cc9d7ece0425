"""Tries the virtual IPs and the service's ports as a client does, from a node that is not the master.

A failure that repeats is a warning. decision/probes.py decides whether the results move the role.

A probe is reset before the connection is established. The server sees it only if this daemon stalls for 200 ms at that
moment.
"""

from __future__ import annotations

import asyncio
import errno
import os
import socket
import time
from collections import deque
from contextlib import suppress
from ipaddress import ip_address, ip_interface
from typing import TYPE_CHECKING, NamedTuple

from coroctl.control.drill.values import NO_PORT
from coroctl.daemon.reports.status.node_report import NO_REPORT
from coroctl.daemon.reports.status.shared_alarms import keeps_former_settings
from coroctl.daemon.service import service_watch
from coroctl.daemon.system.netlink import rtnetlink
from coroctl.daemon.system.netlink.kernel_threads import ROUTES
from coroctl.daemon.vip.neighbours import is_answered
from coroctl.decision import events
from coroctl.decision.lease_types import ProbeOutcome, ProbeResult, Reason

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.daemon.reports.status.shared_alarms import PeerReports
    from coroctl.daemon.settings.node_config import Loaded, MasterConfig
    from coroctl.daemon.system.worker_thread import Tasks
    from coroctl.decision.lease_types import LeaseId
    from coroctl.decision.state import Peer, State
    from coroctl.model import NodeId

EVERY_S = 20.0
AGAIN_S = 2.0
"""Seconds before a new master's first probe, and after a failure."""
FAILURES = 2
"""Failures in a row that make a warning."""
CONNECT_S = 3.0
LIMIT, LIMIT_S = 4, 30.5
"""`ufw limit` refuses a host after five hits within this time, on all its ports. One is left for readiness."""
_HITS = {0: 1, errno.ECONNREFUSED: 2, errno.ETIMEDOUT: 4}
"""The most hits that one attempt makes: ufw counts its own refusal twice, and each repeated SYN."""
OF_THE_PATH = frozenset({errno.EACCES, errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ETIMEDOUT})
"""EACCES is ICMPv6's "administratively prohibited". Any other error is this node's own, such as a missing route."""


class Target(NamedTuple):
    address: str
    device: str
    ports: tuple[int, ...]


class Probed(NamedTuple):
    served: bool | None = None
    """True if all that this node can try answers; None if it can try nothing."""
    why: str = ""
    """What fails, and the likely cause; or why this node cannot tell."""
    partly: bool = False
    """Whether each port still answers at one of several addresses."""
    outcome: ProbeOutcome = ProbeOutcome.ABSTAINS
    codes: tuple[int, ...] = ()
    """The errno of each attempt to connect."""


def targets_of(loaded: Loaded, config: MasterConfig) -> tuple[Target, ...]:
    return tuple(Target(ip, device, loaded.cluster.ihttpd_ports) for ip, _, device in config.virtual_ips)


class ClientProbe:
    def __init__(
        self, tasks: Tasks, changed: Callable[[str], None], post_event: Callable[[events.Probed], None]
    ) -> None:
        """`changed` gets the text of each new `problem`."""
        self._tasks = tasks
        self._changed = changed
        self._task: asyncio.Task[None] | None = None
        self._aimed: tuple[LeaseId, tuple[Target, ...]] | None = None
        self._post_event = post_event
        self._lacks_port = self._has_reported = False
        self._hits: deque[float] = deque(maxlen=LIMIT)
        self._hurry = asyncio.Event()
        self._sequence = self._asked_at = 0
        self.problem = Probed()
        """The failure that has repeated. Its `why` is empty if nothing fails, or if this node cannot tell."""

    def follow(self, lease_id: LeaseId | None, loaded: Loaded, config: MasterConfig) -> None:
        """Probe the master that has this lease, or nobody. Repeated calls do no harm."""
        ports, listener = loaded.cluster.ihttpd_ports, loaded.cluster.listener
        self._lacks_port = bool(listener.service or listener.node_check) and not (ports or listener.service_check)
        targets = targets_of(loaded, config)
        aimed = (lease_id, targets) if lease_id is not None and targets and listener.service_probe else None
        if aimed != self._aimed or not self._has_reported:
            self._aimed, self._has_reported = aimed, True
            self._found(Probed())
            self._hits.clear()
            self._hurry.clear()
            if self._task is not None:
                self._task.cancel()
            self._task = self._tasks.begin(self._repeat(*aimed)) if aimed else None
            self._post_event(events.Probed(ProbeResult() if aimed else ProbeResult(ProbeOutcome.ABSTAINS), targets))

    def heard(self, master: Peer) -> None:
        """Note the master's newest heartbeat, which dates the next probe, and may ask for it."""
        self._sequence = master.sequence
        if master.advertised is not None and (asked_at := master.advertised.probes.asked_at) != self._asked_at:
            self._asked_at = asked_at
            self.hurry()

    def hurry(self) -> None:
        """Probe at once, or after the probe that is under way."""
        self._hurry.set()

    async def now(self) -> Probed:
        """Probe the master once. An address that answers says nothing about a server whose port is not known."""
        found = await probe(self._aimed[1]) if self._aimed else Probed()
        self._hits.extend([time.monotonic()] * sum(_HITS.get(code, 0) for code in found.codes))
        return found._replace(served=None, why=NO_PORT) if found.served and self._lacks_port else found

    def _limited_s(self, attempts: int = 1) -> float:
        """Return for how long a firewall may yet refuse one of so many attempts because of the earlier probes."""
        allowed = max(0, LIMIT - attempts)
        return max(0, self._hits[-allowed - 1] + LIMIT_S - time.monotonic()) if len(self._hits) > allowed else 0

    async def _repeat(self, lease_id: LeaseId, targets: tuple[Target, ...]) -> None:
        failures, wait_s = 0, AGAIN_S
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._hurry.wait()
            self._hurry.clear()
            began, may_be_limited = self._sequence, self._limited_s() > 0
            found = await self.now()
            is_refused = found.served is False and errno.ECONNREFUSED in found.codes
            is_doubtful = is_refused and may_be_limited and 0 not in found.codes
            if failures or not is_doubtful:
                failures = failures + 1 if found.served is False else 0
                self._found(found if failures >= FAILURES else Probed())
            if not is_doubtful:
                self._post_event(events.Probed(ProbeResult(found.outcome, lease_id, began), targets))
            wait_s = AGAIN_S if found.served is False else EVERY_S
            if is_refused and 0 in found.codes:  # The limit may have struck between two ports.
                wait_s = max(wait_s, self._limited_s(len(found.codes)))
            elif is_refused and failures != 1:
                wait_s = max(wait_s, self._limited_s())

    def _found(self, problem: Probed) -> None:
        if (problem.why, problem.partly) != (self.problem.why, self.problem.partly):
            self.problem = problem
            self._changed(problem.why)


def lease_to_probe(state: State, lease: LeaseId | None, reports: PeerReports) -> LeaseId | None:
    """Return `lease`, that of a master on another node, or None while the probes pause."""
    if lease is None or keeps_former_settings(lease.node, reports) or _is_own_fault(state, lease.node):
        return None
    report = reports.get(lease.node, NO_REPORT)
    if report.alarm("RESTARTING") or report.is_down_in_pause:  # The master knows, and a probe would blame a firewall.
        return None
    return lease


def _is_own_fault(state: State, master: NodeId) -> bool:
    """Return True if this node has lost the service network and the master has not: a probe would blame the latter."""
    own, peer = state.environment, state.peers.get(master)
    reason = peer.advertised.reason if peer is not None and peer.advertised is not None else None
    return (own.cut_off or not own.ping or not own.carrier) and reason not in (Reason.PING, Reason.CUT_OFF)


async def probe(targets: tuple[Target, ...]) -> Probed:
    """Try all targets at once, and return the first failure. With several targets, its text begins with the address.

    A port may be closed at an address, if another port answers there and it is not closed at all addresses.
    """
    codes = await asyncio.gather(*(errors_at(target, CONNECT_S) for target in targets))
    ports = targets[0].ports
    closed = {port for port in ports if all(one.get(port) == errno.ECONNREFUSED for one in codes)}
    found = await asyncio.gather(*(_judged(target, one, closed) for target, one in zip(targets, codes, strict=True)))
    some = any(one.served for one in found)
    every = tuple(code for one in codes for code in one.values())
    outcomes = {one.outcome for one in found}
    outcome = next(
        (one for one in (ProbeOutcome.ANSWERED, ProbeOutcome.FAILED) if one in outcomes), ProbeOutcome.ABSTAINS
    )
    for target, one in zip(targets, found, strict=True):
        if one.why:
            is_clear = len(targets) == 1 or one.why.startswith(target.address)
            partly = all(any(at.get(port) == 0 for at in codes) for port in ports) if ports else some
            why = one.why if is_clear else f"{target.address}: {one.why}"
            return Probed(False, why, partly and len(targets) > 1, outcome, every)
    return Probed(some or None, outcome=ProbeOutcome.SERVED if some and ports else outcome, codes=every)


async def errors_at(target: Target, timeout_s: float) -> dict[int, int]:
    codes = await asyncio.gather(*(error_of(target.address, port, timeout_s) for port in target.ports))
    return dict(zip(target.ports, codes, strict=True))


async def _judged(target: Target, codes: dict[int, int], closed: set[int]) -> Probed:
    """Return the result for one address. `closed`: the ports that all addresses refuse."""
    answers = 0 in codes.values()
    success = Probed(True, outcome=ProbeOutcome.ANSWERED)
    outcome = ProbeOutcome.ANSWERED if answers else ProbeOutcome.FAILED
    failed = [
        (port, code)
        for port, code in codes.items()
        if code in OF_THE_PATH and (code != errno.ECONNREFUSED or port in closed or not answers)
    ]
    try:
        source = _source_for(target.address)
        if source == target.address:
            remedy = "so its own clients fail: ip address del it there"
            return Probed(False, f"{target.address} is configured on this standby, too, {remedy}")
        if ip_address(source).is_link_local and not ip_address(target.address).is_link_local:
            return Probed()  # this node has a router, but no address with which to pass it
        if target.ports and not failed:
            return success if answers else Probed()
        is_on_link = await ROUTES(_is_on_link, target, source)
        if is_on_link and not await is_answered(target.address, target.device):
            reply = "neighbour advertisement" if ":" in target.address else "ARP reply"
            remedy = "check the VLAN and switch port of the master's device"
            return Probed(False, f"no {reply} on {target.device}: {remedy}", outcome=outcome)
    except OSError:
        return Probed()
    if failed:
        return Probed(False, _cause(*failed[0]), outcome=outcome)
    return success if is_on_link else Probed()


def _cause(port: int, code: int) -> str:
    if code == errno.ETIMEDOUT:
        causes = "a firewall drops it, the accept queue is full, or the master has no route back"
        return f"port {port} does not answer: {causes}"
    return f"port {port}: {os.strerror(code).lower()}: nothing listens on the virtual IP, or a firewall rejects it"


async def error_of(address: str, port: int, timeout_s: float, source_port: int = 0) -> int:
    """Return the errno of an attempt to connect; 0 if the port answers."""
    try:
        async with asyncio.timeout(timeout_s):
            await service_watch.connect(address, port, source_port)
    except TimeoutError:
        return errno.ETIMEDOUT
    except OSError as error:
        return error.errno or errno.EIO
    return 0


def _source_for(address: str) -> str:
    """Return the address from which this node would reach `address`. Raises OSError without a route. Sends nothing."""
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as trial:
        trial.connect((address, 9))
        return str(trial.getsockname()[0])


def _is_on_link(target: Target, source: str) -> bool:
    """Return True if this node reaches the address directly on its device, so that ARP or NDP must work."""
    own = (one for one in rtnetlink.addresses(socket.if_nametoindex(target.device)) if one.address == source)
    return any(ip_address(target.address) in ip_interface(f"{source}/{one.prefix}").network for one in own)
