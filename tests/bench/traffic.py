"""How many heartbeats a cluster sends, and what they weigh: ``python -m tests.bench.traffic``. Its nodes are simulated.

Each heartbeat is written as the daemon writes it. Its seal and the headers of UDP and IP count, too.
"""

from __future__ import annotations

import sys
from functools import lru_cache
from hashlib import sha256
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.daemon.peers.datagrams import stamped
from coroctl.daemon.peers.encryption import HEADER_SIZE, VERSION
from coroctl.daemon.peers.wire_format import ForPeople
from coroctl.daemon.status.node_report import NodeReport
from coroctl.decision.events import Heard
from coroctl.decision.lease_types import Identity
from coroctl.model import LinkPeers
from coroctl.sim.clock import SECOND
from tests.simulator import Cluster

if TYPE_CHECKING:
    from coroctl.decision.events import Event
    from coroctl.decision.lease_types import Heartbeat
    from coroctl.model import NodeId
    from coroctl.sim.world.node import SimNode

SIZES = (3, 16, 64)
AIMS = {64: "< 180 a second"}
SETTLED_US, MEASURED_US = 7 * SECOND, 3 * SECOND
AROUND = HEADER_SIZE + 16 + 8 + 20
"""Bytes: the seal's header and tag, UDP, IPv4."""


class Row(NamedTuple):
    """A row of the table that `tests.bench` prints."""

    what: str
    value: str
    beside: str = ""
    aim: str = ""


def writable(heartbeat: Heartbeat) -> Heartbeat:
    """The same with digests as long as real ones."""
    return heartbeat._replace(advertised=_with_digests(heartbeat.advertised))


@lru_cache
def _with_digests(value: Any) -> Any:
    if isinstance(value, Identity):
        return value._replace(digest=sha256(value.digest.encode()).hexdigest())
    if hasattr(value, "_make"):
        return value._make(map(_with_digests, value))
    return tuple(map(_with_digests, value)) if isinstance(value, tuple) else value


class Weighed(Cluster):
    """A simulated cluster that counts its heartbeats and their bytes, once it has settled."""

    heartbeats = 0
    weight = 0

    def post(self, source: SimNode, node: NodeId, event: Event) -> None:
        """Count a heartbeat before it is sent."""
        if isinstance(event, Heard) and self.timeline.now >= SETTLED_US:
            self.heartbeats += 1
            for_people = ForPeople(NodeReport(links=(LinkPeers(0, tuple(self.sim_nodes)),)), tuple(self.sim_nodes))
            self.weight += AROUND + len(stamped(writable(event.heartbeat), for_people, VERSION))
        super().post(source, node, event)


def row(nodes: int) -> Row:
    """Nothing happens in the cluster, so nothing varies."""
    cluster = Weighed(1, nodes, keep_events=False)
    cluster.start()
    cluster.run(SETTLED_US + MEASURED_US)
    seconds = MEASURED_US / SECOND
    return Row(
        f"heartbeats of {nodes} simulated nodes on one link (`python -m tests.bench.traffic`)",
        f"{cluster.heartbeats / seconds / nodes:.1f} a second from each node, "
        f"{cluster.weight / cluster.heartbeats:.0f} bytes each; "
        f"{cluster.weight * 8 / seconds / 1e6:.1f} Mbit/s all together",
        "",
        AIMS.get(nodes, ""),
    )


def table() -> list[Row]:
    """One row for each size."""
    return [row(nodes) for nodes in SIZES]


if __name__ == "__main__":
    for found in table():
        print(" | ".join(found))
    sys.exit()
