"""Turn a snapshot into what the overview's panels show. Pure."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms.cluster import current_version
from coroctl.analysis.margin import fails_over
from coroctl.analysis.service_state import NodeService, ServiceState, service_on
from coroctl.analysis.standing import Standing, known_state, shown_role, shown_state, standing
from coroctl.analysis.takeover import alarms_of, obstacles
from coroctl.catalogue.alarms.row import Takeover
from coroctl.catalogue.reasons import why_not_master
from coroctl.catalogue.replicas import lag
from coroctl.model import Availability, NodeStatus, ReplicaHealth, Role, label
from coroctl.tui.presenters import links, resources
from coroctl.words import brief, elapsed
from coroctl_widgets import Align, Cell, Column, Dot, Note, Row, Tone

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.analysis.alarms.samples import LinkSamples
    from coroctl.model import Manager, Node, NodeId, Snapshot
    from coroctl.model import View as HostView
    from coroctl.tui.view import View

COURSE: Final = 12
"""Samples that are drawn beside a latency."""
GAUGE: Final = 8
BUSY: Final = 1.8
"""Load per processor from which on a node is marked."""
MANY: Final = 16
"""With more nodes there is a map of them."""
FEW: Final = 5
"""More nodes than these may not fit, so those with problems come first."""
NARROW: Final = 76
"""The room for the columns on a terminal that is 80 wide."""
GAP: Final = 2

_OBSTACLE_BY_KIND = {
    Takeover.HAS_FAILED: "failed as master",
    Takeover.BEHIND: "not caught up",
    Takeover.PENDING: "checking readiness",
    Takeover.DOUBTFUL: "may not be ready",
}
_OBSTACLE_BY_CODE = {
    "not-current": "configuration differs",
    "DRILL_FAILED": "failed its drill",
    "UPGRADE_PENDING": "about to restart",
    **dict.fromkeys(("DIFFERS", "SETTINGS_DIFFER"), "differs from master"),
    **dict.fromkeys(("lag-unknown", "REPLICA_POSITION"), "lag unknown"),
}
_DETAILS: Final = {
    **_OBSTACLE_BY_CODE,
    **dict.fromkeys(("offline", "prio-zero", "promotion-failed"), ""),  # Another column says it.
    **dict.fromkeys(("starting", "holdoff"), "just started"),
    **dict.fromkeys(("not-current", "stale", "conflict", "CONFLICT", "MINORITY"), "config differs"),
    **dict.fromkeys(("disk", "STORE", "VOTE_DISK"), "cannot save state"),
    **dict.fromkeys(("cut-off", "CUT_OFF"), "no service network"),
    **dict.fromkeys(("no-guard", "NO_GUARD"), "guard not running"),
    **dict.fromkeys(("no-systemd", "NO_SYSTEMD"), "systemd is silent"),
    **dict.fromkeys(("check-failed", "NODE_CHECK", "UNUSABLE_CHECK"), "node_check fails"),
    **dict.fromkeys(("unreachable", "was-unreachable", "WAS_UNREACHABLE"), "was unreachable"),
    **dict.fromkeys(("has-failed", "HAS_FAILED"), "last resort"),
    **dict.fromkeys(("no-copy", "REPLICA_NO_COPY", "no-replication"), "no copy of data"),
    **dict.fromkeys(("cannot-fence", "FENCE_AGENT"), "cannot fence"),
    **dict.fromkeys(("lacks-for-vm", "NO_HYPERVISOR"), "cannot run all VMs"),
    "PROMOTION": "during promotion",
    "SERVICE": "while master",
    "DRILL_FAILED": "in its last drill",
    "LONE_COMMITS": "data has diverged",
    "BAD_UNIT": "unit cannot run",
    "NOT_ENDED": "stop not confirmed",
    "STILL_MOUNTED": "disk not released",
    "no-vote": "cannot vote yet",
    "untrusted": "state new or lost",
    "stopping": "daemon is stopping",
    "leftovers": "cleaning up",
    "backoff": "lost an election",
    "handed-over": "just handed over",
    "not-quorate": "no quorum",
    "corosync-away": "corosync not joined",
    "hears-too-few": "too few heartbeats",
    "uplink": "interface is down",
    "ping": "ping_target fails",
    "not-selected": "for node_check",
    "no-position": "lag unknown",
    "behind": "not caught up",
}
"""An obstacle in as many words as fit into the table. They are read after the Service column."""
_DETAILS_BY_KIND: Final = {
    **_OBSTACLE_BY_KIND,
    **dict.fromkeys((Takeover.WOULD_FAIL, Takeover.GUESSED), "fails a check"),
    Takeover.DOUBTFUL: "with a warning",
}
_UNHEARD: Final = {
    "never-heard": "not seen yet",
    "not-heard": "",
    "one-way": "one-way heartbeats",
    "old-release": "release too old",
    "other-key": "uses another key",
}
_SERVICE_SIGNS: Final = {
    ServiceState.ANSWERS: ("●", Tone.GOOD),
    ServiceState.RUNNING: ("●", Tone.NORMAL),
    ServiceState.SERVING: ("●", Tone.NORMAL),
    ServiceState.ABSENT: ("●", Tone.NORMAL),
    ServiceState.NO_ANSWER: ("×", Tone.BAD),
    ServiceState.STARTING: ("▸", Tone.WARN),
    ServiceState.STOPPING: ("▸", Tone.WARN),
    ServiceState.WAITING: ("·", Tone.NORMAL),
    ServiceState.FAILED: ("×", Tone.BAD),
    ServiceState.PAUSED: ("‖", Tone.WARN),
    ServiceState.READY: (" ", Tone.NORMAL),
    ServiceState.NOT_READY: ("!", Tone.WARN),
    ServiceState.UNKNOWN: ("?", Tone.DIM),
    ServiceState.NONE: (" ", Tone.DIM),
}
_SIGNS: Final = {
    Standing.FENCED: ("○", Tone.BAD),
    Standing.OFFLINE: ("○", Tone.BAD),
    Standing.NON_MEMBER: ("○", Tone.BAD),
    Standing.UNREACHABLE: ("?", Tone.BAD),
    Standing.NO_HEARTBEAT: ("?", Tone.WARN),
    Standing.NO_QUORUM: ("‖", Tone.BAD),
    Standing.UNKNOWN: ("?", Tone.DIM),
    Standing.SUSPENDED: ("‖", Tone.WARN),
    Standing.ONLINE: ("●", Tone.NORMAL),
}
_COUNTED: Final = {Standing.NO_HEARTBEAT: "without heartbeat", Standing.NO_QUORUM: "without quorum"}
"""What follows a number of nodes, where that is not the state's own word."""
ROLES: Final = {
    None: Cell("-", Tone.DIM),
    Role.MASTER: Cell("★ master", Tone.HOLD),
    Role.SLAVE: Cell("slave"),
    Role.SUSPENDED: Cell("‖ suspended", Tone.WARN),
}
_WORKS: Final = ("online", "active", "idle")
"""The states that cluster managers report for a healthy node."""
_HERE: Final = Cell("local", Tone.DIM)
"""In place of the latency: the node that the console runs on."""
_ORIGIN: Final = Cell("origin", Tone.DIM)
"""The same over ssh: the node from which the latencies are measured."""
_NO_VMS: Final[Mapping[NodeId, int]] = {}


def columns(snapshot: Snapshot | None) -> tuple[Column, ...]:
    """Return the node table's columns. Those for names and addresses are as wide as their contents."""
    nodes = snapshot.nodes if snapshot else ()
    names = min(max([6, *(len(label(node)) for node in nodes)]), 40)
    addresses = min(max([10, *(len(node.address) for node in nodes)]), 39)
    manager = _manager(snapshot)
    runs = resources.title(manager) if manager else "VMs"
    roles = [len(ROLES[shown_role(snapshot, node)].text) for node in nodes if snapshot]
    has_roles = snapshot is None or snapshot.is_for_corolistener
    role = max([8, *roles]) if has_roles else 0
    states = [len(node_state(snapshot, node).text) for node in nodes if snapshot]
    services = [len(_service(service_on(snapshot, node)).text) for node in nodes if snapshot]
    first = (
        Column("name", "Name", min(names, 24), Align.NAME, grow=1, most=names),
        Column("role", manager.name, 13) if manager else Column("role", "Role", role),
        Column("status", "State", max([9, *states])),
        Column("service", "Service", max([10, *services]) if has_roles else 0),
        Column("lag", "Lag", 8 if any(node.replica for node in nodes) else 0, Align.RIGHT, drop=1),
    )
    priority = Column("prio", "Prio", max([4, *(len(str(node.prio or 0)) for node in nodes)]), Align.RIGHT)
    room = NARROW - sum(column.width + GAP for column in (*first, priority) if column.width)
    return (
        *first,
        Column("vms", runs, max(len(runs), 4), Align.RIGHT, drop=1 if manager else 5),
        priority if has_roles else priority._replace(width=0),
        Column("links", "Links", 5, Align.RIGHT, drop=3),
        Column("latency", "Latency", 7, drop=4),
        Column("course", "", COURSE, drop=7),
        Column("load", "Load", GAUGE + len(" 100%"), drop=6),
        Column("address", "Address", addresses, drop=9),
        Column("config", "Config", 8, Align.RIGHT, drop=8),
        Column("why", "Details", min(max(room, 18), 21), grow=4, drop=1),
    )


def _manager(snapshot: Snapshot | None) -> Manager | None:
    """Return the cluster manager whose node states are shown because no corolistener reports roles."""
    return snapshot.manager if snapshot and snapshot.mastership is None else None


def rows(view: View, vms: Mapping[NodeId, int] = _NO_VMS) -> list[Row]:
    """Return a row per node, with its ID as the key. `vms`: the number of VMs on each node."""
    snapshot = view.snapshot
    current = current_version(snapshot)
    nodes = snapshot.nodes
    if len(nodes) > FEW:
        nodes = tuple(sorted(nodes, key=lambda node: _urgency(snapshot, node)))
    can_fail_over = snapshot.master is not None and fails_over(snapshot)
    linked = links.node_cells(snapshot)
    return [
        Row(str(node.nodeid), _cells(node, view, can_fail_over, current, vms, linked[node.nodeid])) for node in nodes
    ]


def _urgency(snapshot: Snapshot, node: Node) -> tuple[int, bool]:
    manager = _manager(snapshot)
    is_ordinary = manager.condition_of(node.nodeid) in _WORKS if manager else node.role is not Role.MASTER
    is_broken = _service(service_on(snapshot, node)).tone in (Tone.BAD, Tone.WARN)
    return list(Standing).index(standing(snapshot, node)), is_ordinary and not is_broken


def _is_notable(snapshot: Snapshot, node: Node) -> bool:
    return _sign(snapshot, node)[1] is not Tone.GOOD


def _cells(
    node: Node, view: View, can_fail_over: bool, current: int | None, vms: Mapping[NodeId, int], linked: Cell
) -> tuple[Cell, ...]:
    snapshot = view.snapshot
    service = service_on(snapshot, node)
    summary = (node_role(snapshot, node), node_state(snapshot, node), _service(service))
    trouble = next((tone for tone in (Tone.BAD, Tone.WARN) if any(cell.tone is tone for cell in summary)), None)
    is_doubted = service.state is ServiceState.READY and service.obstacle is not None
    return (
        Cell(label(node), trouble or (Tone.STRONG if node.role is Role.MASTER else Tone.NORMAL)),
        *summary,
        replica_lag(node),
        Cell(str(vms.get(node.nodeid, 0)) if vms and node.status is NodeStatus.JOINED else "-"),
        Cell("-", Tone.DIM) if node.prio is None else Cell(str(node.prio)),
        linked,
        *(
            (_ORIGIN if snapshot.views else _HERE, Cell(""))
            if node.nodeid == snapshot.local
            else _latency(node, view.samples)
        ),
        _load(node),
        Cell(node.address or "-", Tone.DIM),
        _config(node, snapshot, current),
        Cell(_details(node, view, service, can_fail_over), trouble or (Tone.WARN if is_doubted else Tone.DIM)),
    )


def _service(service: NodeService) -> Cell:
    sign, tone = _SERVICE_SIGNS[service.state]
    is_intended = service.obstacle is not None and service.obstacle.kind is Takeover.EXCLUDED
    return Cell(f"  {service.state.value}") if is_intended else Cell(f"{sign} {service.state.value}", tone)


def node_state(snapshot: Snapshot, node: Node) -> Cell:
    state = shown_state(snapshot, node)
    sign, tone = _SIGNS[state]
    return Cell(f"{sign} {state.value}", tone)


def node_role(snapshot: Snapshot, node: Node) -> Cell:
    manager = _manager(snapshot)
    state = manager.condition_of(node.nodeid) if manager else ""
    return Cell(state, Tone.NORMAL if state in _WORKS else Tone.WARN) if state else _role(snapshot, node)


def _role(snapshot: Snapshot, node: Node) -> Cell:
    role = shown_role(snapshot, node)
    return Cell("witness", Tone.DIM) if node.witness and role is not Role.SUSPENDED else ROLES[role]


def replica_lag(node: Node) -> Cell:
    replica = node.replica
    if replica is None:
        return Cell("")
    if replica.awaited or replica.state in (ReplicaHealth.NO_COPY, ReplicaHealth.NOT_FOLLOWING):
        return Cell(lag(replica), Tone.BAD, rank=float("inf"))
    if replica.state is ReplicaHealth.PRIMARY or replica.lag_bytes is None:
        return Cell(lag(replica), Tone.DIM, rank=-1)
    return Cell(lag(replica), Tone.WARN if replica.lag_bytes else Tone.NORMAL, rank=replica.lag_bytes)


def _latency(node: Node, samples: LinkSamples) -> tuple[Cell, Cell]:
    """Return the latency of the fastest link that works, and its graph; for an offline node, of its first link."""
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


def _details(node: Node, view: View, service: NodeService, can_fail_over: bool) -> str:
    """Return a few words that add to the node's role, state and service, and repeat none of them."""
    snapshot = view.snapshot
    state = standing(snapshot, node)
    if node.fenced_at is not None:
        return f"at {brief(node.fenced_at, view.now)}"
    if (own := snapshot.view_of(node.nodeid)) and own.availability is not Availability.ANSWERED:
        return over_ssh(own)
    if state is Standing.NON_MEMBER:
        return "its host responds"
    if node.role is None:
        return _of_unheard(snapshot, node)
    if node.role is Role.MASTER:
        return _of_master(view, service)
    if node.storage_fenced:
        return "storage fenced"
    if node.suspended or shown_role(snapshot, node) is Role.SUSPENDED:
        return _of_suspended(snapshot, node)
    return "" if state is Standing.NO_QUORUM else _of_slave(snapshot, node, service, can_fail_over)


def _of_unheard(snapshot: Snapshot, node: Node) -> str:
    if node.heard_ms is not None and node.heard_ms >= 1000:
        return f"seen {elapsed(node.heard_ms / 1000, exact=node.heard_ms < 60_000)} ago"
    return _UNHEARD.get(node.cause.code if node.cause else "", why_not_master(snapshot, node))


def _of_master(view: View, service: NodeService) -> str:
    mastership = view.snapshot.mastership
    if mastership is not None and (pause := mastership.pause) is not None:
        return "monitoring paused" if pause.problem else f"by {pause.by}"
    if mastership is None or mastership.since is None:
        return ""
    # After "failed" or "stopping", "since" would be read as the time of that.
    word = "promoted" if _service(service).tone in (Tone.BAD, Tone.WARN) else "since"
    return f"{word} {brief(mastership.since, view.now)}"


def _of_suspended(snapshot: Snapshot, node: Node) -> str:
    if node.maintenance and node.maintenance.is_closed:
        return node.suspended_reason or "in maintenance"
    return node.suspended_reason or ("by an operator" if shown_role(snapshot, node) is Role.SUSPENDED else "suspended")


def _of_slave(snapshot: Snapshot, node: Node, service: NodeService, can_fail_over: bool) -> str:
    if "LONE_COMMITS" in alarms_of(snapshot, node):
        return _DETAILS["LONE_COMMITS"]
    if snapshot.mastership is not None and snapshot.mastership.switchover_waits_for == node.nodeid:
        return "master once caught up"
    if (obstacle := service.obstacle) is not None:
        return _DETAILS.get(obstacle.code, _DETAILS_BY_KIND.get(obstacle.kind, obstacle.text))
    if service.state is ServiceState.READY and snapshot.master is not None and not can_fail_over:
        return "only if promoted"
    return why_not_master(snapshot, node) if service.state is ServiceState.UNKNOWN else ""


def readiness(standby: Node, snapshot: Snapshot, can_fail_over: bool) -> str:
    found = obstacles(snapshot, standby)
    if any(obstacle.code == "LONE_COMMITS" for obstacle in found):
        return "data has diverged"
    if snapshot.mastership is not None and snapshot.mastership.switchover_waits_for == standby.nodeid:
        return "master once caught up"
    if found:
        return _OBSTACLE_BY_CODE.get(found[0].code) or _OBSTACLE_BY_KIND.get(found[0].kind, "not ready")
    return "ready to take over" if can_fail_over else "can be promoted"


def over_ssh(own: HostView) -> str:
    """Return why a host's corosync cannot be read."""
    from coroctl.analysis.alarms.views import unread

    return unread(own)


def _config(node: Node, snapshot: Snapshot, current: int | None) -> Cell:
    """Return the version of the loaded configuration.

    ``v7``; ``v6 old`` or ``v8 new`` beside most other nodes; ``v7>8 !`` if the node's file has another version.
    """
    version = node.config_version
    if version is None:
        return Cell("-", Tone.DIM)
    own = snapshot if node.nodeid == snapshot.local else snapshot.view_of(node.nodeid)
    file = own.configuration.version if own and own.configuration else None
    if file is not None and file != version:
        return Cell(f"v{version}>{file} !", Tone.WARN)
    if node.status is NodeStatus.JOINED and current is not None and version != current:
        return Cell(f"v{version} {'old' if version < current else 'new'}", Tone.WARN)
    return Cell(f"v{version}", Tone.DIM)


def count(snapshot: Snapshot, width: int = 200) -> tuple[Note, ...]:
    """Return the end of the node table's title: a change in progress, or the number of nodes in each state."""
    told = snapshot.mastership
    if told is not None and told.change:
        return (Note(f"in progress: {told.change}", Tone.WARN),)
    if snapshot.availability is not Availability.ANSWERED or not snapshot.nodes:
        return ()
    manager = _manager(snapshot)
    counts = Counter(known_state(snapshot, node) for node in snapshot.nodes)
    while manager and manager.facts and len(manager.summary) > width - 16 - 13 * len(counts):
        manager = manager._replace(facts=manager.facts[:-1])
    before = (Note(f"{manager.summary}   ", Tone.DIM),) if manager and manager.facts else ()
    if set(counts) == {Standing.ONLINE}:
        online = len(snapshot.nodes)
        return (*before, Note(f"all {online} online" if online > 1 else "1 online", Tone.DIM))
    parts = [Note(f"{counts[one]} {_COUNTED.get(one, one.value)}", _SIGNS[one][1]) for one in Standing if counts[one]]
    return (*before, *tuple(one for part in parts for one in (Note(", ", Tone.DIM), part))[1:])


def dots(snapshot: Snapshot) -> tuple[Dot, ...]:
    """Return the map of many nodes."""
    return tuple(Dot(label(node), *_sign(snapshot, node), told=_is_notable(snapshot, node)) for node in snapshot.nodes)


def _sign(snapshot: Snapshot, node: Node) -> tuple[str, Tone]:
    if (state := known_state(snapshot, node)) is not Standing.ONLINE:
        return _SIGNS[state]
    sign, tone = _SERVICE_SIGNS[service_on(snapshot, node).state]
    if tone is Tone.BAD:
        return sign, tone
    return ("★", Tone.HOLD) if node.role is Role.MASTER else ("●", Tone.GOOD)


def answer_lines(snapshot: Snapshot) -> int:
    """Return the height that the answers want, with their title: the same for every row."""
    if not snapshot.nodes:
        return 0
    if snapshot.manager:
        return 7
    return 6 if snapshot.is_for_corolistener else 5


def nothing(snapshot: Snapshot) -> str:
    """Return the reason why the table has no nodes."""
    return "corosync reports no nodes" if snapshot.availability is Availability.ANSWERED else snapshot.reason
