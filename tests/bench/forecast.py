"""How long a forecast takes for 16 nodes and 500 VMs. It needs no cluster."""

from __future__ import annotations

import time

from coroctl.analysis.forecast.simulation.engine import forecast
from coroctl.analysis.forecast.values import Question
from coroctl.analysis.vms import VmList, VmView
from coroctl.model import (
    Availability,
    FailoverSettings,
    Lease,
    Mastership,
    Node,
    NodeId,
    NodeStatus,
    Quorum,
    Role,
    Snapshot,
    Source,
)

NODES, VMS = 16, 500
ROUNDS = 3


def large(fencing: str = "agent") -> tuple[Snapshot, VmList]:
    """Return a healthy cluster with corosync's default timeouts. Node 1 is its master."""
    ids = [NodeId(number) for number in range(1, NODES + 1)]
    nodes = tuple(
        Node(node, f"node{node}", "", NodeStatus.JOINED, Role.SLAVE if node > 1 else Role.MASTER, 100 - node, 1)
        for node in ids
    )
    watchdog_ms = 60_000 if fencing == "watchdog" else 0
    nodes = tuple(
        one._replace(replication=True, watchdog_ms=watchdog_ms, free_mib=40_000 + 700 * one.nodeid) for one in nodes
    )
    lease, settings = Lease(ids[0], 7, 1000, 0, 1000), FailoverSettings(fencing=fencing)
    snapshot = Snapshot(Source.DAEMON, Availability.ANSWERED, "large", nodes, quorate=True, local=ids[1])._replace(
        quorum=Quorum(NODES, NODES // 2 + 1, NODES, NODES, ("Quorate",), ""),
        mastership=Mastership(ids[0], None, lease, "10.0.0.100/32", "eth0", "vmmgr.service", settings=settings),
    )
    owners = [ids[number % NODES] for number in range(VMS)]
    vms = tuple(
        VmView(f"vm{number:03}", node, "running", "running", node, 1024 << number % 3, None, (), None, False, None)
        for number, node in enumerate(owners)
    )
    return snapshot, VmList(vms, known=True)


def table() -> list[tuple[str, str, str, str]]:
    """Return the rows that `tests.bench` prints."""
    cases = (("the master", "agent", 1), ("a standby", "agent", 5), ("the master, with a 60 s watchdog", "watchdog", 1))
    rows = []
    for what, fencing, node in cases:
        snapshot, vms = large(fencing)
        took = []
        for _ in range(ROUNDS):
            begin = time.process_time()
            found = forecast(snapshot, vms, Question(lost=(NodeId(node),)))
            took.append(time.process_time() - begin)
        last_s = max(move.after_s or 0 for move in found.moves)
        assert all(move.target for move in found.moves)
        measured = f"forecast for {NODES} nodes and {VMS} VMs, loss of {what}, processor time"
        rows.append((measured, f"{min(took):.2f} s", f"{last_s:.0f} s are simulated", "under 1 s"))
    return rows
