"""The facts that a status report needs beside the core's state: names, numbers, and problems that the daemon has found.

`facts_of` collects them from all parts of the daemon, as plain values for `snapshot.status`.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl import __version__
from coroctl.daemon.fencing import fenced_nodes
from coroctl.daemon.service.unit_checks import Fault
from coroctl.daemon.status.recent_history import RecentHistory
from coroctl.model import Load, NodeId, NodeStatus

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from coroctl.daemon.daemon import Daemon
    from coroctl.daemon.master_resources import MasterResources

NO_SYSTEMD = "NO_SYSTEMD"
"""The code of a warning that the preflight reads, too."""


class DeadMan(Enum):
    """What silences the cluster address if this process stops running."""

    NFTABLES = "nftables"
    LIFETIME = "lifetime"
    """Only the address's own lifetime: it counts whole seconds, and `ip address change` extends it."""
    NONE = "none"
    """No address is configured."""


class Warned(NamedTuple):
    """A present danger. Programs recognize the warning by its code."""

    code: str
    text: str


class Names(NamedTuple):
    name: str = ""
    addresses: tuple[str, ...] = ()


class Votes(NamedTuple):
    present: int
    needed: int
    expected: int
    ring_id: str = ""


class Facts(NamedTuple):
    """What the core does not know. The daemon fills it in."""

    cluster_name: str
    names: Mapping[NodeId, Names] = {}
    file: str = ""
    transport: str = ""
    address: str = ""
    """``10.0.0.100/32``; empty if none is configured."""
    device: str = ""
    service: str = ""
    dead_man: DeadMan = DeadMan.NONE
    guard: bool = True
    """Whether another process would kill the service if this process stopped running."""
    votes: Votes | None = None
    statuses: Mapping[NodeId, NodeStatus] = {}
    """Each node's status as corosync reports it. For other nodes, `past.seen` tells whether they were ever members."""
    stalls: int = 0
    """How often the event loop was more than 100 ms late."""
    longest_stall_us: int = 0
    dropped: Mapping[str, int] = {}
    """The number of dropped datagrams, by sender and reason."""
    skew_ms: Mapping[NodeId, int] = {}
    """By how many milliseconds each peer's wall clock is ahead of this node's, for peers that have reported it."""
    key_fingerprints: Mapping[NodeId, str] = {}
    """The fingerprint of the key that each node encrypts with."""
    with_another_key: frozenset[NodeId] = frozenset()
    """The nodes that encrypt with a key that this node does not have."""
    reachability: Mapping[NodeId, Mapping[NodeId, int]] = {}
    """For each node, this one included, how many microseconds ago it heard each other node."""
    alarms: Mapping[NodeId, tuple[tuple[str, str], ...]] = {}
    """Codes and details of the alarms and warnings that other nodes report."""
    loads: Mapping[NodeId, Load] = {}
    """The load of each node that has reported it lately, this one included."""
    vms: Mapping[str, Any] | None = None
    """A summary of the VMs; None if this node has nothing to do with VMs."""
    warnings: tuple[Warned, ...] = ()
    """Problems that the daemon itself has found and that are not over."""
    started: float = 0.0
    """Wall clock, seconds since 1970."""
    program: str = ""
    past: RecentHistory = RecentHistory()
    fenced: Mapping[NodeId, int] = {}
    """The nodes that this daemon has fenced and not heard since, and when, in seconds since 1970."""


def facts_of(daemon: Daemon) -> Facts:
    cluster, config, view = daemon.file.now.cluster, daemon.master.resources.config, daemon.view
    return Facts(
        cluster_name=cluster.cluster_name,
        names={node.nodeid: Names(node.name, node.addresses) for node in cluster.nodes if node.nodeid is not None},
        file=str(daemon.paths.conf),
        transport=cluster.transport,
        address=f"{config.address}/{config.prefix}" if config.address else "",
        device=config.device,
        service=config.service,
        dead_man=dead_man_of(daemon.master.resources),
        guard=daemon.guard.is_there(),
        votes=Votes(view.present, view.needed, view.expected, view.ring_id) if view and view.needed else None,
        statuses=dict.fromkeys(view.left, NodeStatus.LEFT) if view else {},
        stalls=daemon.core_loop.stalls,
        longest_stall_us=daemon.core_loop.longest_stall_us,
        dropped=daemon.peer_network.dropped(),
        skew_ms=daemon.peer_network.transport.skew_ms,
        key_fingerprints=daemon.peer_network.key_fingerprints(),
        with_another_key=daemon.peer_network.with_another_key(),
        reachability=daemon.peer_network.transport.reachability(),
        alarms=daemon.peer_network.transport.alarms,
        loads=daemon.node_info.loads.latest(daemon.ready.node),
        vms=daemon.vm_service.core_loop.summary_json(),
        warnings=warnings_of(daemon),
        started=daemon.started,
        program=__version__,
        past=daemon.recent_history,
        fenced=fenced_by(daemon),
    )


def fenced_by(daemon: Daemon) -> dict[NodeId, int]:
    contacts = daemon.recent_history.contacts
    nodes = (node.nodeid for node in daemon.file.now.cluster.nodes if node.nodeid is not None)
    heard_at = {node: contacts[node].at if node in contacts else 0 for node in nodes}
    return fenced_nodes.still_off(daemon.vm_service.fencing.fenced, heard_at)


def warnings_of(daemon: Daemon) -> tuple[Warned, ...]:
    """Return this node's warnings, for its own status and for its heartbeats."""
    resources = daemon.master.resources
    found = [Warned("NETWORK", text) for text in daemon.peer_network.troubles()]
    found += _about_service(daemon)
    if resources.vip is not None and (macs := resources.vip.conflict.others):
        found.append(
            Warned("ADDRESS_CONFLICT", f"another host answers for {resources.config.address}: {', '.join(macs)}")
        )
    if (state := daemon.core_loop.state) is not None and not state.environment.systemd_answers:
        found.append(Warned(NO_SYSTEMD, "systemd does not answer: the service can be neither started nor stopped"))
    found += [Warned(*warning) for warning in daemon.vm_service.fencing.warnings.items()]
    return (*found, *safety_warnings(dead_man_of(resources), guard=daemon.guard.is_there()))


def _about_service(daemon: Daemon) -> Iterator[Warned]:
    resources, state = daemon.master.resources, daemon.core_loop.state
    member = state.files.settings.member(daemon.ready.node) if state is not None else None
    is_witness = member is not None and member.prio == 0
    for fault, text in resources.service.problems() if resources.service is not None else ():
        if fault is not Fault.NOTE and not (fault is Fault.BAD_UNIT and is_witness):
            yield Warned(fault.name, text)
    if (watch := resources.service_watch) is not None:
        found = (Warned(Fault.UNGUARDED.name, watch.unguarded), Warned("SERVICE_CHECK", watch.problem))
        yield from (one for one in found if one.text)
    if daemon.master.keeps_former_service:
        yield Warned("FORMER_SERVICE", f"the master still runs {resources.config.service}, not the configured service")
    if daemon.client_probe.problem:
        yield Warned("UNREACHABLE", daemon.client_probe.problem)


def safety_warnings(dead_man: DeadMan, *, guard: bool) -> Iterator[Warned]:
    """Yield what would not protect the cluster if this process froze."""
    if dead_man is DeadMan.LIFETIME:
        text = "not safe against a frozen process: nftables is not usable, only the address's lifetime serves"
        yield Warned("NO_DEAD_MAN", text)
    if not guard:
        yield Warned("NO_GUARD", "no guard: the service cannot be started, and a running one could outlive its lease")


def dead_man_of(resources: MasterResources) -> DeadMan:
    vip = resources.vip
    if vip is None:
        return DeadMan.NONE
    return DeadMan.NFTABLES if vip.dead_man is not None else DeadMan.LIFETIME
