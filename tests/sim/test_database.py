"""The simulated database and its client."""

from __future__ import annotations

import pytest

from coroctl.decision.replicas.types import NO_STATUS
from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse
from tests.simulator.database import Record


@pytest.mark.parametrize("options", ["", "sync=1"])
def test_writes_do_not_change_what_heartbeats_advertise(options: str) -> None:
    cluster = build(parse(f"cluster nodes=3 lease=1000 replicas=3 {options}"))
    seen = set()
    cluster.run(6 * SECOND)
    for _ in range(20):
        cluster.run(SECOND // 10)
        states = (one.state for one in cluster.sim_nodes.values())
        seen.add(tuple(state.heartbeat.advertised.replica for state in states if state and state.heartbeat.advertised))
    (statuses,) = seen
    assert [one.confirmed for one in statuses] == [bool(options), False, False]
    assert options or set(statuses) == {NO_STATUS}


@pytest.mark.parametrize(("fault", "is_owed"), [("", True), ("7 cut 2 3", False), ("7 position-fails 3", False)])
def test_with_k_0_a_new_master_owes_what_a_reachable_copy_has(fault: str, *, is_owed: bool) -> None:
    cluster = build(parse(f"cluster nodes=5 heartbeat=500 replicas=5 sync=0\n{fault}\n9 uplink 1 for=9"))
    cluster.run(8 * SECOND)
    database, only_there = cluster.database, Record(1, -1)
    assert database is not None
    assert cluster.run_until(lambda: cluster.sim_nodes[2].holds(), 5 * SECOND)
    database.copies[3].log += (only_there,)
    assert (only_there in database.within_reach(cluster.sim_nodes[2])) == is_owed
