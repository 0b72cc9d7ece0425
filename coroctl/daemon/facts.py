"""Collect what the parts of the daemon know beside the core's state, as plain values for `status/` and `preflight/`."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Protocol

from coroctl import __version__
from coroctl.catalogue.alarms import reported
from coroctl.conf.virtual_ips import usable
from coroctl.daemon.node_config import master_config_of
from coroctl.daemon.peers.wire_format import NAME_MAX
from coroctl.daemon.service.unit_checks import Fault
from coroctl.daemon.status import fenced_nodes
from coroctl.daemon.status.facts import NO_SYSTEMD, DaemonFacts, Votes
from coroctl.decision.lease_types import NOBODY, Reason
from coroctl.model import Mastership, Node, NodeId, NodeStatus, Trouble, VirtualIp

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.daemon.core_loop import CoreLoop
    from coroctl.daemon.corosync_events import View
    from coroctl.daemon.file_in_force import FileInForce
    from coroctl.daemon.inventory.vm_service import VmService
    from coroctl.daemon.master import Master
    from coroctl.daemon.master_resources import MasterResources
    from coroctl.daemon.node_info.node_info import NodeInfo
    from coroctl.daemon.paths import Paths
    from coroctl.daemon.peers.peer_network import PeerNetwork
    from coroctl.daemon.readiness.watch import Readiness
    from coroctl.daemon.replica.watch import ReplicaWatch
    from coroctl.daemon.reporter import Reporter
    from coroctl.daemon.service.client_probe import ClientProbe
    from coroctl.daemon.service.node_check import NodeCheck
    from coroctl.daemon.service.supervisors import GuardLink
    from coroctl.daemon.startup_checks import Ready
    from coroctl.daemon.status.recent_history import RecentHistory
    from coroctl.daemon.status.service_record import ServiceRecord
    from coroctl.daemon.vip.service_network import ServiceNetworkWatch

STRANGER_US = 5_000_000
"""How long the last heartbeat from a host that is not in the nodelist is reported."""


class DeadMan(Enum):
    """What silences the virtual IP if this process stops running."""

    NFTABLES = "nftables"
    LIFETIME = "lifetime"
    """Only the address's own lifetime: it counts whole seconds, and `ip address change` extends it."""
    NONE = "none"
    """No address is configured."""


class Observed(Protocol):
    """The parts of `Daemon` that facts are read from."""

    ready: Ready
    paths: Paths
    started: float
    view: View | None
    core_loop: CoreLoop
    recent_history: RecentHistory
    service_record: ServiceRecord
    file: FileInForce
    peer_network: PeerNetwork
    vm_service: VmService
    guard: GuardLink
    master: Master
    client_probe: ClientProbe
    service_network: ServiceNetworkWatch
    node_check: NodeCheck
    replica: ReplicaWatch
    reporter: Reporter
    readiness: Readiness
    node_info: NodeInfo


def facts_of(daemon: Observed) -> DaemonFacts:
    cluster, view = daemon.file.now.cluster, daemon.view
    return DaemonFacts(
        cluster_name=cluster.cluster_name,
        nodes={node.nodeid: node for node in _nodes(daemon)},
        mastership=_mastership(daemon),
        file=str(daemon.paths.conf),
        transport=cluster.transport,
        guard=daemon.guard.is_there(),
        votes=Votes(view.present, view.needed, view.expected, view.ring_id) if view and view.needed else None,
        statuses=dict.fromkeys(view.left, NodeStatus.LEFT) if view else {},
        with_another_key=daemon.peer_network.with_another_key(),
        reachability=daemon.peer_network.transport.reachability(),
        alarms=daemon.peer_network.transport.alarms,
        replicas=daemon.peer_network.transport.replicas,
        shared_disk=_is_told_of_a_disk(daemon),
        vms=daemon.vm_service.core_loop.summary_json(),
        started=daemon.started,
        program=__version__,
        past=daemon.recent_history,
        fenced=fenced_by(daemon),
        earlier_release=daemon.peer_network.transport.speaking_before(4),
    )


def _is_told_of_a_disk(daemon: Observed) -> bool:
    told, online = daemon.peer_network.transport.shared_disks, daemon.view.members if daemon.view else ()
    return daemon.file.now.cluster.is_witness(daemon.ready.node) and any(told.get(node) for node in online)


def _nodes(daemon: Observed) -> Iterator[Node]:
    keys, loads = daemon.peer_network.key_fingerprints(), daemon.node_info.loads.latest(daemon.ready.node)
    for node in daemon.file.now.cluster.nodes:
        if node.nodeid is not None:
            served = daemon.service_record.served.get(node.nodeid)
            yield Node(
                nodeid=node.nodeid,
                name=node.name,
                address="",
                status=NodeStatus.UNKNOWN,
                addresses=node.addresses,
                attachments=daemon.peer_network.transport.attachments.get(node.nodeid, ()),
                has_served=served.term > 0 if served else None,
                last_served=served.wall_s if served and served.term else None,
                skew_ms=daemon.peer_network.transport.skew_ms.get(node.nodeid),
                key=keys.get(node.nodeid, ""),
                load=loads.get(node.nodeid),
            )


def _mastership(daemon: Observed) -> Mastership:
    is_witness = daemon.file.now.cluster.is_witness(daemon.ready.node)
    config = master_config_of(daemon.file.now, NOBODY) if is_witness else daemon.master.resources.config
    ips = _kept_by_master(daemon, config.virtual_ips)
    first = next(iter(ips), VirtualIp(""))
    return Mastership(
        address=first.with_prefix,
        device=first.device,
        virtual_ips=ips,
        downtime=daemon.service_record.downtime,
        service=config.service,
        dead_man=dead_man_of(daemon.master.resources).value,
        warnings=warnings_of(daemon),
        membership_ms=(daemon.view and daemon.view.membership_ms) or None,
        stalls=daemon.core_loop.stalls,
        longest_stall_ms=daemon.core_loop.longest_stall_us // 1000,
        dropped=tuple(daemon.peer_network.dropped().items()),
        single_copy_after_s=_single_copy_after_s(daemon),
    )


def _single_copy_after_s(daemon: Observed) -> int:
    """Return the key's value if either host would act on it as master, else 0. Earlier releases ignore it."""
    cluster, state = daemon.file.now.cluster, daemon.core_loop.state
    if not cluster.has_two_synchronous_copies or state is None or state.files.settings.read_only:
        return 0
    earlier = daemon.peer_network.transport.speaking_before(5)
    return cluster.listener.single_copy_after_s if earlier.isdisjoint(state.files.settings.replicas) else 0


def master_keeps_former(daemon: Observed) -> bool:
    """Return True if another node, the master, warns that it does not have the configured addresses or service."""
    return not {"FORMER_ADDRESSES", "FORMER_SERVICE"}.isdisjoint(_alarms_of_master(daemon))


def _alarms_of_master(daemon: Observed) -> dict[str, str]:
    lease_id = daemon.recent_history.lease_of_another(daemon.ready.node)
    alarms = daemon.peer_network.transport.alarms.get(lease_id.node, ()) if lease_id is not None else ()
    return dict(alarms)


def _kept_by_master(daemon: Observed, configured: tuple[VirtualIp, ...]) -> tuple[VirtualIp, ...]:
    kept = _alarms_of_master(daemon).get("FORMER_ADDRESSES")
    if kept is None:
        return configured
    return usable(kept if len(kept) < NAME_MAX else kept.rpartition(",")[0])  # a heartbeat cuts a long list


def fenced_by(daemon: Observed) -> dict[NodeId, int]:
    contacts = daemon.recent_history.contacts
    nodes = (node.nodeid for node in daemon.file.now.cluster.nodes if node.nodeid is not None)
    heard_at = {node: contacts[node].at if node in contacts else 0 for node in nodes}
    return fenced_nodes.still_off(daemon.vm_service.fencing.fenced, heard_at)


def warning(code: str, detail: str = "") -> Trouble:
    """Return the warning whose row in catalogue/alarms/daemon.py has this code."""
    return Trouble(reported(code), detail, code=code)


def warnings_of(daemon: Observed) -> tuple[Trouble, ...]:
    """Return this node's warnings, for its own status and for its heartbeats."""
    resources = daemon.master.resources
    found = [warning("NETWORK", text) for text in daemon.peer_network.troubles()]
    if NOBODY in daemon.peer_network.transport.drops.senders("stranger", STRANGER_US):
        found.append(warning("UNKNOWN_NODE"))
    found += _about_service(daemon)
    runners = (daemon.node_check, resources.service_watch, daemon.reporter.hooks)
    if left := [text for one in runners if one is not None for text in one.left_behind.texts]:
        found.append(warning("LEFT_BEHIND", "; ".join(left)))
    if daemon.node_info.drills.failure:
        found.append(warning("DRILL_FAILED", daemon.node_info.drills.failure))
    found += [warning(code, text) for code, text in daemon.replica.warnings()]
    if resources.vip is not None and (conflicts := resources.vip.conflicts()):
        uses = "; ".join(f"{ip}: {', '.join(macs)}" for ip, macs in conflicts.items())
        found.append(warning("ADDRESS_CONFLICT", f"another host uses {uses}"))
    found += _about_service_network(daemon)
    if (state := daemon.core_loop.state) is not None and not state.environment.systemd_answers:
        found.append(warning(NO_SYSTEMD))
    found += [warning(code, text) for code, text in daemon.vm_service.fencing.warnings.items()]
    found += [warning(code, text) for code, text in daemon.vm_service.fencing.device_warnings().items()]
    found += [warning(code, text) for code, text in daemon.readiness.warnings.items()]
    return (*found, *safety_warnings(dead_man_of(resources), guard=daemon.guard.is_there()))


def _about_service_network(daemon: Observed) -> Iterator[Trouble]:
    watch, is_master = daemon.service_network, daemon.recent_history.master() == daemon.ready.node
    if watch.cut_off:
        yield warning("CUT_OFF", watch.cut_off)
    elif watch.unwatched and is_master and not daemon.master.resources.config.ping_target:
        yield warning("UNWATCHED_NETWORK", watch.unwatched)


def _about_service(daemon: Observed) -> Iterator[Trouble]:
    resources, state = daemon.master.resources, daemon.core_loop.state
    member = state.files.settings.member(daemon.ready.node) if state is not None else None
    never_serves = member is not None and member.prio == 0
    for fault, text in resources.service.problems() if resources.service is not None else ():
        if fault is not Fault.NOTE and not (fault is Fault.BAD_UNIT and never_serves):
            yield warning(fault.name, text)
    if (watch := resources.service_watch) is not None:
        found = (
            warning(Fault.UNGUARDED.name, watch.unguarded),
            warning("SERVICE_CHECK", watch.problem),
            warning("UNSERVED_ADDRESS", watch.unserved),
        )
        yield from (one for one in found if one.about)
    if daemon.master.standby.problem:
        yield warning("STANDBY_SERVICE", daemon.master.standby.problem)
    if state is not None and (error := daemon.node_check.error):
        is_normal = state.environment.check is Reason.NOT_SELECTED and not state.role_change.serving
        if not never_serves and not is_normal:
            yield warning("UNUSABLE_CHECK" if daemon.node_check.is_unusable else "NODE_CHECK", error)
    if daemon.master.keeps_former_service:
        runs = f"still runs {resources.config.service}, not" if resources.config.service else "has not started"
        yield warning("FORMER_SERVICE", f"the master {runs} the configured service")
    if daemon.master.keeps_former_addresses and state is not None and state.role_change.serving:
        yield warning("FORMER_ADDRESSES", ", ".join(map(str, resources.config.virtual_ips)) or "none")
    if (probed := daemon.client_probe.problem).why:
        yield warning("UNSERVED_ADDRESS" if probed.partly else "UNREACHABLE", probed.why)


def safety_warnings(dead_man: DeadMan, *, guard: bool) -> Iterator[Trouble]:
    """Yield what would not protect the cluster if this process froze."""
    if dead_man is DeadMan.LIFETIME:
        yield warning("NO_DEAD_MAN")
    if not guard:
        yield warning("NO_GUARD")


def dead_man_of(resources: MasterResources) -> DeadMan:
    vip = resources.vip
    if vip is None:
        return DeadMan.NONE
    return DeadMan.NFTABLES if vip.dead_man is not None else DeadMan.LIFETIME
