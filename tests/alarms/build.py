"""A cluster that is well, for each test to break."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.alarms import Alarm, Kind, all_alarms
from coroctl.catalogue.alarms.short import HEADLINE_CELLS, STEP_CELLS
from coroctl.model import (
    Availability,
    Configuration,
    Lease,
    Link,
    LinkPeers,
    Mastership,
    Node,
    NodeId,
    NodeStatus,
    Quorum,
    Reachability,
    Role,
    Snapshot,
    Source,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

ONE, TWO, THREE = NodeId(1), NodeId(2), NodeId(3)
ALL = (ONE, TWO, THREE)
NOW = 1_700_000_000.0


def link(number: int, to: NodeId, latency_us: int = 300) -> Link:
    return Link(number, f"10.{number}.0.1", f"10.{number}.0.{to}", True, True, 1446, latency_us, 1, 0)


def node(nodeid: NodeId) -> Node:
    return Node(
        nodeid,
        f"n{nodeid}",
        f"10.0.0.{nodeid}",
        NodeStatus.JOINED,
        Role.MASTER if nodeid == ONE else Role.SLAVE,
        prio=100 // nodeid,
        votes=1,
        addresses=(f"10.0.0.{nodeid}", f"10.1.0.{nodeid}"),
        config_version=7,
        links=() if nodeid == ONE else (link(0, nodeid), link(1, nodeid)),
        reason="" if nodeid == ONE else "node 1 holds the lease",
        heard_ms=0 if nodeid == ONE else 80,
        current=True,
        skew_ms=None if nodeid == ONE else 2,
        eligible=True,
        hears=tuple(Reachability(other, 90) for other in ALL if other != nodeid),
    )


SERVED = Mastership(
    ONE, NOW - 60, Lease(ONE, 4, 2000, 150, 1850), "10.0.0.100/32", "vmbr0", "m.service", "nftables",
    (), (), "", (), 0, 0, (),
)  # fmt: skip
WELL = Snapshot(
    Source.COROSYNC,
    Availability.ANSWERED,
    "VMmanager",
    tuple(node(one) for one in ALL),
    True,
    local=ONE,
    transport="knet",
    quorum=Quorum(3, 2, 3, 3, ("Quorate",), "1.a", "corosync_votequorum"),
    configuration=Configuration("/etc/corosync/corosync.conf", 7, 7, "ab" * 32),
    mastership=SERVED,
    pauses=(),
)


def changed(nodeid: NodeId, snapshot: Snapshot = WELL, **how: object) -> Snapshot:
    """The cluster with one node that is otherwise."""
    nodes = tuple(one._replace(**how) if one.nodeid == nodeid else one for one in snapshot.nodes)  # type: ignore[arg-type]
    return snapshot._replace(nodes=nodes)


def with_reachability(rows: Mapping[NodeId, tuple[NodeId, ...] | None], snapshot: Snapshot = WELL) -> Snapshot:
    """The cluster where those nodes hear just these; None: it is not told."""
    for nodeid, heard in rows.items():
        received = None if heard is None else tuple(Reachability(other, 90) for other in heard)
        snapshot = changed(nodeid, snapshot, hears=received)
    return snapshot


def reporting(
    *down: tuple[int, int, int], local: NodeId = ONE, silent: tuple[int, ...] = (), size: int = 3
) -> Snapshot:
    """The cluster as `local` sees it. All but the `silent` report their links. `down`: two nodes, a link."""
    every = [NodeId(one) for one in range(1, size + 1)]

    def one(own: NodeId) -> Node:
        others = [other for other in every if other != own]
        lost = [tuple(to for to in others if (*sorted((own, to)), number) in down) for number in (0, 1)]
        told = tuple(LinkPeers(n, tuple(to for to in others if to not in lost[n]), lost[n]) for n in (0, 1))
        links = tuple(link(n, own)._replace(local=f"10.{n}.0.{local}", connected=local not in lost[n]) for n in (0, 1))
        hears = tuple(Reachability(other, 90) for other in others)
        return node(own)._replace(
            links=() if own == local else links, own_links=None if own in silent else told, hears=hears
        )

    return WELL._replace(local=local, nodes=tuple(map(one, every)))


def found(snapshot: Snapshot, kind: Kind) -> list[Alarm]:
    """Its alarms of a kind."""
    return [alarm for alarm in all_alarms(snapshot, NOW) if alarm.kind is kind]


def too_long(snapshot: Snapshot) -> list[str]:
    """The headlines and next steps that would not fit the band if the nodes had names of 12 characters."""
    nodes = tuple(member._replace(name=f"fra1-node-{member.nodeid:02}") for member in snapshot.nodes)
    every = all_alarms(snapshot._replace(nodes=nodes), NOW)
    headlines = [alarm.headline for alarm in every if len(alarm.headline) > HEADLINE_CELLS]
    return headlines + [alarm.step for alarm in every if len(alarm.step) > STEP_CELLS]


def only(snapshot: Snapshot, kind: Kind) -> Alarm:
    """The one alarm of that kind."""
    [alarm] = found(snapshot, kind)
    return alarm
