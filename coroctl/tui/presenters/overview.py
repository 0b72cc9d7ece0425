"""Turn a snapshot into what the overview's panels show. Pure."""

from __future__ import annotations

from collections import Counter
from enum import Enum
from typing import TYPE_CHECKING, Final

from coroctl.alarms import Severity
from coroctl.alarms.cluster import current_version
from coroctl.catalogue.replicas import lag
from coroctl.model import Availability, NodeStatus, ReplicaHealth, Role, label
from coroctl.tui.presenters import history, links
from coroctl.tui.presenters.times import lasting, moment
from coroctl_widgets import Align, Cell, Column, Dot, Note, Row, Tone

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.alarms.samples import LinkSamples
    from coroctl.model import Manager, Node, NodeId, Snapshot
    from coroctl.tui.view import View

COURSE: Final = 12
"""Samples that are drawn beside a latency."""
GAUGE: Final = 8
BUSY: Final = 1.8
"""Load per processor from which on a node is marked."""
MANY: Final = 16
"""From more nodes on there is a map of them, and the sick ones come first in the table."""

_STATUS: Final = {
    NodeStatus.JOINED: Cell("● joined"),
    NodeStatus.LEFT: Cell("○ lost", Tone.BAD),
    NodeStatus.ABSENT: Cell("- absent", Tone.WARN),
    NodeStatus.UNKNOWN: Cell("? unknown", Tone.DIM),
}
_ROLE: Final = {
    None: Cell("-", Tone.DIM),
    Role.MASTER: Cell("★ MASTER", Tone.HOLD),
    Role.SLAVE: Cell("standby"),
    Role.SUSPENDED: Cell("-", Tone.DIM),
}
_WORKS: Final = ("online", "active", "idle")
"""What cluster managers say of a node on which nothing is wrong."""
_HERE: Final = Cell("here", Tone.DIM)
"""In place of the latency: the node that the console runs on."""
_NO_VMS: Final[Mapping[NodeId, int]] = {}


def columns(snapshot: Snapshot | None) -> tuple[Column, ...]:
    """Return the node table's columns. Those for names and addresses are as wide as their contents."""
    nodes = snapshot.nodes if snapshot else ()
    names = min(max([10, *(len(label(node)) for node in nodes)]), 40)
    addresses = min(max([10, *(len(node.address) for node in nodes)]), 39)
    manager = _manager(snapshot)
    role = 8 if snapshot is None or snapshot.is_for_corolistener else 0
    return (
        Column("name", "Name", min(names, 24), Align.NAME, grow=1, most=names),
        Column("role", manager.name, 11) if manager else Column("role", "Role", role),
        Column("status", "State", 11),
        Column("lag", "Lag", 8 if any(node.replica for node in nodes) else 0, Align.RIGHT, drop=1),
        Column("vms", "VMs", 4, Align.RIGHT, drop=5),
        Column("prio", "Prio", 4, Align.RIGHT, drop=2),
        Column("links", "Links", 5, Align.RIGHT, drop=3),
        Column("latency", "Latency", 7, drop=4),
        Column("course", "", COURSE, drop=7),
        Column("load", "Load", GAUGE + len(" 100%"), drop=6),
        Column("address", "Address", addresses, drop=9),
        Column("config", "Config", 8, Align.RIGHT, drop=8),
        Column("why", "Why", 18, grow=4, drop=1),
    )


def _manager(snapshot: Snapshot | None) -> Manager | None:
    """Return the cluster manager whose word about each node is shown, since no corolistener tells a role."""
    return snapshot.manager if snapshot and snapshot.mastership is None else None


def rows(view: View, vms: Mapping[NodeId, int] = _NO_VMS) -> list[Row]:
    """Return a row per node, with its ID as the key. `vms`: the number of VMs on each node."""
    snapshot = view.snapshot
    current = current_version(snapshot)
    nodes = snapshot.nodes
    if len(nodes) > MANY:
        nodes = tuple(sorted(nodes, key=lambda node: list(Standing).index(_standing(snapshot, node))))
    return [Row(str(node.nodeid), _cells(node, view, current, vms)) for node in nodes]


class Standing(Enum):
    """How a node stands, those that need attention first; the value is its sign on the map of many nodes."""

    LOST = ("○", Tone.BAD)
    SILENT = ("?", Tone.WARN)
    """It is a member, but its corolistener is not heard."""
    SUSPENDED = ("‖", Tone.WARN)
    MASTER = ("★", Tone.HOLD)
    WELL = ("●", Tone.GOOD)


def _standing(snapshot: Snapshot, node: Node) -> Standing:
    if node.status is not NodeStatus.JOINED:
        return Standing.LOST
    if node.role is None:
        return Standing.WELL if snapshot.mastership is None else Standing.SILENT
    return {Role.SUSPENDED: Standing.SUSPENDED, Role.MASTER: Standing.MASTER}.get(node.role, Standing.WELL)


def _cells(node: Node, view: View, current: int | None, vms: Mapping[NodeId, int]) -> tuple[Cell, ...]:
    snapshot = view.snapshot
    suspended = node.role is Role.SUSPENDED
    return (
        Cell(label(node), Tone.STRONG if node.role is Role.MASTER else Tone.NORMAL),
        _role(node, _manager(snapshot)),
        Cell("‖ suspended", Tone.WARN) if suspended and node.status is NodeStatus.JOINED else node_state(node),
        replica_lag(node),
        Cell(str(vms.get(node.nodeid, 0)) if vms and node.status is NodeStatus.JOINED else "-"),
        Cell("-", Tone.DIM) if node.prio is None else Cell(str(node.prio)),
        _links(node),
        *((_HERE, Cell("")) if node.nodeid == snapshot.local else _latency(node, view.samples)),
        _load(node),
        Cell(node.address or "-", Tone.DIM),
        _config(node, snapshot, current),
        Cell(_why(node, view), Tone.DIM),
    )


def node_state(node: Node) -> Cell:
    return _STATUS[node.status] if node.fenced_at is None else Cell("○ fenced", Tone.BAD)


def _role(node: Node, manager: Manager | None) -> Cell:
    state = manager.state_of(node.nodeid) if manager else ""
    return Cell(state, Tone.NORMAL if state in _WORKS else Tone.WARN) if state else _ROLE[node.role]


def replica_lag(node: Node) -> Cell:
    replica = node.replica
    if replica is None:
        return Cell("")
    if replica.awaited or replica.state in (ReplicaHealth.NO_COPY, ReplicaHealth.NOT_FOLLOWING):
        return Cell(lag(replica), Tone.BAD, rank=float("inf"))
    if replica.state is ReplicaHealth.PRIMARY or replica.lag_bytes is None:
        return Cell(lag(replica), Tone.DIM, rank=-1)
    return Cell(lag(replica), Tone.WARN if replica.lag_bytes else Tone.NORMAL, rank=replica.lag_bytes)


def _links(node: Node) -> Cell:
    if not node.links:
        return Cell("-", Tone.DIM)
    up, total = sum(link.connected for link in node.links), len(node.links)
    return Cell(f"{up}/{total}", Tone.NORMAL if up == total else Tone.WARN if up else Tone.BAD)


def _latency(node: Node, samples: LinkSamples) -> tuple[Cell, Cell]:
    """Return the latency of the fastest link that works, and its course; of a lost node that of its first link."""
    known = [(link.latency_us, link.number) for link in node.links if link.connected and link.latency_us is not None]
    number = min(known)[1] if known else min((link.number for link in node.links), default=0)
    course = Cell(links.course(samples.latencies((node.nodeid, number)), COURSE), Tone.DIM)
    if not known:
        return Cell("-", Tone.DIM), course
    return Cell(f"{links.milliseconds(min(known)[0]):>4} ms", rank=min(known)[0]), course


def _load(node: Node) -> Cell:
    """Return the load. A full bar means one process per processor."""
    if node.load is None:
        return Cell("-", Tone.DIM)
    average, cores = node.load
    share = average / cores
    filled = min(round(share * GAUGE), GAUGE)
    text = f"{'━' * filled}{'╌' * (GAUGE - filled)} {min(share, 9.99):>4.0%}"
    return Cell(text, Tone.WARN if share >= BUSY else Tone.NORMAL, rank=share)


def _why(node: Node, view: View) -> str:
    """Return why the node has its role, in a few words."""
    told = view.snapshot.mastership
    if node.fenced_at is not None:
        return f"since {moment(node.fenced_at, view.now)}"
    if node.status is not NodeStatus.JOINED and node.heard_ms is not None:
        return f"for {lasting(node.heard_ms / 1000)}"
    if node.role is Role.MASTER and told is not None and told.since is not None:
        return f"since {moment(told.since, view.now)}"
    if node.eligible and view.snapshot.master not in (None, node.nodeid):
        if node.replica is not None and node.replica.lag_bytes != 0:
            return "lag unknown" if node.replica.state is ReplicaHealth.UNKNOWN else "not caught up"
        return "can be promoted" if view.snapshot.can_lose == 0 else "ready to take over"
    return "by an operator" if node.cause and node.cause.code == "suspended" else node.reason


def _config(node: Node, snapshot: Snapshot, current: int | None) -> Cell:
    """Return the version of the loaded configuration.

    ``v7``; ``v6 old`` or ``v8 new`` beside most other nodes; ``v7>8 !`` if this node's file has another version.
    """
    version = node.config_version
    if version is None:
        return Cell("-", Tone.DIM)
    file = snapshot.configuration.version if snapshot.configuration and node.nodeid == snapshot.local else None
    if file is not None and file != version:
        return Cell(f"v{version}>{file} !", Tone.WARN)
    if node.status is NodeStatus.JOINED and current is not None and version != current:
        return Cell(f"v{version} {'old' if version < current else 'new'}", Tone.WARN)
    return Cell(f"v{version}", Tone.DIM)


def count(snapshot: Snapshot) -> tuple[Note, ...]:
    """Return the end of the node table's title: a change that is under way, or who manages and how many are well."""
    told = snapshot.mastership
    if told is not None and told.change:
        return (Note(f"under way: {told.change}", Tone.WARN),)
    if snapshot.availability is not Availability.ANSWERED or not snapshot.nodes:
        return ()
    manager = _manager(snapshot)
    before = (Note(f"{manager.summary}   ", Tone.DIM),) if manager else ()
    counts = Counter(_standing(snapshot, node) for node in snapshot.nodes)
    wrong = [one for one in (Standing.LOST, Standing.SILENT, Standing.SUSPENDED) if counts[one]]
    well = len(snapshot.nodes) - sum(counts[one] for one in wrong)
    if not wrong:
        return (*before, Note(f"all {well} are here" if well > 1 else "it is here", Tone.DIM))
    parts = [Note(f"{counts[one]} {one.name.lower()}", one.value[1]) for one in wrong]
    parts += [Note(f"{well} other{'s' * (well > 1)}", Tone.DIM)] * bool(well)
    return (*before, *tuple(one for part in parts for one in (Note(", ", Tone.DIM), part))[1:])


def dots(snapshot: Snapshot) -> tuple[Dot, ...]:
    """Return the map of many nodes."""
    known = ((label(node), _standing(snapshot, node)) for node in snapshot.nodes)
    return tuple(Dot(name, *one.value, told=one is not Standing.WELL) for name, one in known)


def more(view: View, most: int) -> list[Row]:
    """Return a line for each alarm that the band does not show, at most `most`; the last may count the others."""
    rest = view.alarms[1:]
    shown = rest if len(rest) <= most else rest[: max(most - 1, 0)]
    found = [(history.ALARM if one.severity is Severity.CRITICAL else history.WARNING, one.text) for one in shown]
    if len(shown) < len(rest) and shown:
        found.append((Cell(""), f"and {len(rest) - len(shown)} more"))
    return [Row(str(number), (Cell(""), badge, Cell(text))) for number, (badge, text) in enumerate(found)]


def attention(snapshot: Snapshot) -> int:
    """Return how many nodes need attention, with the master."""
    return sum(_standing(snapshot, node) is not Standing.WELL for node in snapshot.nodes)


def nothing(snapshot: Snapshot) -> str:
    """Return the reason why the table has no nodes."""
    return "corosync knows no nodes" if snapshot.availability is Availability.ANSWERED else snapshot.reason
