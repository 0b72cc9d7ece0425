"""The simulated database, and which losses of commits its checker excuses."""

from __future__ import annotations

import pytest

from coroctl.decision.replicas.types import NO_STATUS
from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse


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
