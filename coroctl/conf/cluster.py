"""Read a corosync.conf into typed values, as far as possible, whatever lint thinks of the file.

No value raises an error: if a value is missing or makes no sense, its default is used, or None if it has none.
``coroctl -l`` imports this module: keep it cheap.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from coroctl.conf.cmap_values import stored
from coroctl.conf.document import Document
from coroctl.conf.free_text import from_value
from coroctl.conf.schema import IHTTPD_PORTS, LINKS, SECTIONS, Type, key_of, number
from coroctl.model import NodeId, Stale

HEARTBEATS_A_LEASE = 4
"""The fewest heartbeats that a lease may have."""
LONGER_LEASE_MS = 2000
"""The default of lease_ms in release 0.1, with which a heartbeat_ms of up to 500 is valid."""
_NOT_ON_A_WITNESS = (
    *("cloud_ip", "manager_conf", "service", "service_check", "standby_service"),
    *("node_check", "replica_position", "ping_target", "watchdog_device"),
)


class NodeConf(NamedTuple):
    position: int
    """The N in cmap's ``nodelist.node.N``."""
    nodeid: NodeId | None
    """None if the file gives none or 0, and corosync does not derive one from the address."""
    name: str
    addresses: tuple[str, ...]
    """The addresses by link number; empty for a link that this node does not have."""
    prio: int | None
    """None if the file gives no valid priority; a missing one counts as 1."""
    replication: bool
    suspended: bool
    votes: int
    cloud_ip_dev: str | None
    maintenance: str = ""
    witness: bool = False
    """The node only votes: it has neither the virtual IP nor the service, and runs no VMs."""
    stale: Stale = Stale.OFF
    suspended_reason: str = ""

    @property
    def address(self) -> str:
        """Return the address of the first link that the node has."""
        return next((address for address in self.addresses if address), "")


class QuorumConf(NamedTuple):
    provider: str
    expected_votes: int | None
    two_node: bool
    wait_for_all: bool
    device: str
    """The model of the quorum device; empty if there is none."""
    device_votes: int | None


class ListenerConf(NamedTuple):
    """The corolistener section with defaults filled in. Field names end in their units."""

    present: bool
    cloud_ip: str | None
    cloud_ip_dev: str
    cloud_mask: int
    manager_conf: str | None
    service: str | None
    service_start_s: int
    service_stop_s: int
    service_kill_ms: int
    service_restarts: int
    service_check: str | None
    service_check_interval_ms: int
    service_check_timeout_ms: int | None
    service_check_fall: int | None
    service_probe: bool
    standby_service: str | None
    standby_stop_s: int
    start_order: str
    node_check: str | None
    node_check_interval_ms: int
    node_check_timeout_ms: int
    node_check_fall: int | None
    node_check_rise: int
    node_check_passes: str
    replica_position: str | None
    replica_sync: int
    single_copy_after_s: int
    lease_ms: int
    heartbeat_ms: int
    start_holdoff_ms: int | None
    """None: the length of a promise plus 1000 ms."""
    failback: bool
    failback_delay_s: int
    fencing: str
    takeover_waits: bool
    fence_conf: str
    watchdog_device: str | None
    watchdog_s: int
    on_clean_stop: str
    migration_uri: str | None
    """None: VMs are moved by stopping and starting them."""
    migration_s: int
    vm_stop_s: int
    port: int
    keyfile: str
    lock_dir: str
    ping_target: str | None
    former_replica_sync: int = 0
    lost_nodes: str | None = None
    accepted_differences: str | None = None
    highest_nodeid: int = 0
    busy_disk: str = "kill"


class Cluster(NamedTuple):
    cluster_name: str
    config_version: int
    transport: str
    nodes: tuple[NodeConf, ...]
    quorum: QuorumConf
    ihttpd_ports: tuple[int, ...]
    listener: ListenerConf

    @property
    def votes(self) -> int:
        return sum(node.votes for node in self.nodes)

    @property
    def majority(self) -> int:
        """The number of votes that may decide for the cluster; does not depend on expected_votes or two_node."""
        return self.votes // 2 + 1

    @property
    def hosts(self) -> tuple[NodeConf, ...]:
        """The nodes that are not witnesses."""
        return tuple(node for node in self.nodes if not node.witness)

    @property
    def lost(self) -> frozenset[NodeId]:
        """The IDs of the nodes that `serve-alone` has removed. No node may have one of them again."""
        words = (self.listener.lost_nodes or "").replace(",", " ").split()
        return frozenset(NodeId(found) for word in words if (found := number(word)))

    @property
    def highest_nodeid(self) -> int:
        """Return the highest ID that a node has, or has had according to this file."""
        return max((self.listener.highest_nodeid, *self.lost, *(node.nodeid or 0 for node in self.nodes)))

    @property
    def is_replicated_everywhere(self) -> bool:
        """Whether every host has `replication: on`."""
        return all(host.replication for host in self.hosts)

    @property
    def has_two_synchronous_copies(self) -> bool:
        copies = sum(node.replication for node in self.nodes)
        return bool(self.listener.replica_position) and (copies, self.listener.replica_sync) == (2, 1)

    def is_witness(self, nodeid: NodeId | None) -> bool:
        return any(node.witness and node.nodeid == nodeid for node in self.nodes)

    def listener_of(self, nodeid: NodeId) -> ListenerConf:
        """Return the settings that apply to a node. A witness has no virtual IP, no service and no checks."""
        unused: dict[str, Any] = dict.fromkeys(_NOT_ON_A_WITNESS)
        return self.listener._replace(**unused) if self.is_witness(nodeid) else self.listener


def unit_names(service: str) -> tuple[str, ...]:
    """Return the units that the key ``service`` lists, with commas or blanks between them."""
    return tuple(service.replace(",", " ").split())


def read_cluster(document: Document) -> Cluster:
    """Return the typed values of a parsed file."""
    keys = stored(document)
    present = bool(document.sections("corolistener"))
    return Cluster(
        cluster_name=_text(keys, "totem.cluster_name") or "",
        config_version=_whole(keys.get("totem.config_version")) or 0,
        transport=_text(keys, "totem.transport") or "knet",
        nodes=_nodes(keys),
        quorum=_quorum(keys),
        ihttpd_ports=_ihttpd_ports(keys),
        listener=_listener(keys, present=present),
    )


def _nodes(keys: Mapping[str, str | int]) -> tuple[NodeConf, ...]:
    rows: dict[int, dict[str, str | int]] = {}
    for path, value in keys.items():
        parts = path.split(".", 3)
        if parts[:2] == ["nodelist", "node"] and len(parts) == 4 and parts[2].isdecimal():
            rows.setdefault(int(parts[2]), {})[parts[3]] = value
    nodes = (_node(position, rows[position]) for position in sorted(rows))
    return tuple(node for node in nodes if node.address)


def _node(position: int, row: Mapping[str, str | int]) -> NodeConf:
    addresses = [_text(row, f"ring{link}_addr") or "" for link in range(LINKS)]
    while addresses and not addresses[-1]:
        addresses.pop()
    nodeid = _whole(row.get("nodeid"))
    votes = _whole(row.get("quorum_votes"))
    return NodeConf(
        position=position,
        nodeid=NodeId(nodeid) if nodeid else None,
        name=_text(row, "name") or "",
        addresses=tuple(addresses),
        prio=_in_range("nodelist.node", "prio", _text(row, "prio")),
        replication=_text(row, "replication") == "on",
        suspended=_text(row, "suspended") == "on",
        suspended_reason=from_value(_text(row, "suspended_reason") or ""),
        votes=1 if votes is None else votes,
        cloud_ip_dev=_text(row, "cloud_ip_dev") or None,
        maintenance=_text(row, "maintenance") or "",
        witness=_text(row, "witness") == "on",
        stale=next((one for one in Stale if one.value == _text(row, "stale")), Stale.OFF),
    )


def _quorum(keys: Mapping[str, str | int]) -> QuorumConf:
    return QuorumConf(
        provider=_text(keys, "quorum.provider") or "",
        expected_votes=_whole(keys.get("quorum.expected_votes")),
        two_node=bool(_whole(keys.get("quorum.two_node"))),
        wait_for_all=bool(_whole(keys.get("quorum.wait_for_all"))),
        device=_text(keys, "quorum.device.model") or "",
        device_votes=_whole(keys.get("quorum.device.votes")),
    )


def _ihttpd_ports(keys: Mapping[str, str | int]) -> tuple[int, ...]:
    """Return the valid ports among the first ``count`` ones."""
    count = _in_range("ihttpd", "count", _text(keys, "ihttpd.count")) or 0
    ports = (_in_range("ihttpd", f"port{number}", _text(keys, f"ihttpd.port{number}")) for number in range(count))
    return tuple(port for port in ports if port is not None)[:IHTTPD_PORTS]


def _listener(keys: Mapping[str, str | int], *, present: bool) -> ListenerConf:
    values = {key: _setting(key, _text(keys, f"corolistener.{key}")) for key in ListenerConf._fields[1:]}
    return _with_timing_defaults(ListenerConf(present, **values), keys)


def _with_timing_defaults(listener: ListenerConf, keys: Mapping[str, str | int]) -> ListenerConf:
    """Adapt the default of lease_ms or heartbeat_ms to the other key, if a lease would have too few heartbeats."""
    if listener.heartbeat_ms * HEARTBEATS_A_LEASE <= listener.lease_ms:
        return listener
    if "corolistener.lease_ms" not in keys:
        return listener._replace(lease_ms=LONGER_LEASE_MS)
    if "corolistener.heartbeat_ms" not in keys:
        shortest = SECTIONS["corolistener"]["heartbeat_ms"].low
        return listener._replace(heartbeat_ms=max(listener.lease_ms // (HEARTBEATS_A_LEASE + 1), shortest))
    return listener


def _setting(key: str, value: str | None) -> Any:
    """Return the value of a corolistener key, or its default if the value is missing or makes no sense.

    A key with the choice ``off`` becomes a bool.
    """
    known = SECTIONS["corolistener"][key]
    if known.type is Type.NUMBER:
        found = _in_range("corolistener", key, value)
        return int(known.default) if found is None and known.default else found
    word = value or known.default
    if known.type is not Type.WORD:
        return word
    word = word if word in known.choices else known.default
    return word != "off" if "off" in known.choices else word


def _text(keys: Mapping[str, str | int], path: str) -> str | None:
    value = keys.get(path)
    return None if value is None else str(value)


def _whole(value: str | int | None) -> int | None:
    """Return the value if corosync stores it as a number, else None."""
    return value if isinstance(value, int) else None


def _in_range(section: str, key: str, value: str | None) -> int | None:
    known = key_of(section, key)
    found = number(value) if value is not None else None
    if known is None or found is None or not known.low <= found <= known.high:
        return None
    return found


class Identity(NamedTuple):
    """Two files are the same configuration only if both fields are equal."""

    config_version: int
    """0 if the file gives none; corosync then does not check versions."""
    sha256: str

    def __str__(self) -> str:
        return f"{self.config_version}:{self.sha256[:12]}"


def identity(source: bytes | Document) -> Identity:
    """Return the identity of a file. Raises ConfigError if corosync could not parse the file."""
    document = source if isinstance(source, Document) else Document.parse(source)
    data = source if isinstance(source, bytes) else document.render()
    from hashlib import sha256

    return Identity(read_cluster(document).config_version, sha256(data).hexdigest())
