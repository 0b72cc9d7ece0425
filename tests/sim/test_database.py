"""In random schedules, a replicated database loses no acknowledged commit, and all replicas follow in the end."""

from __future__ import annotations

import pytest

from coroctl.decision.replicas.types import NO_STATUS
from coroctl.sim.clock import SECOND
from tests.schedules import schedule
from tests.schedules.database_schedule import draw_two_hosts, draw_with_database
from tests.schedules.scenario import build, parse
from tests.sim.seeds import batches, quick


def check(seeds: range, draw) -> None:
    for seed in seeds:
        drawn = draw(seed)
        result, cluster = schedule.run(drawn)
        assert not result.violations, f"{result.violations[0]}\n{drawn}"
        assert cluster.database is not None
        assert cluster.database.acknowledged or not result.expected


@pytest.mark.parametrize("seeds", [quick(0), *batches(1, 500)])
@pytest.mark.parametrize("draw", [draw_with_database, draw_two_hosts])
def test_random_schedules(draw, seeds: range) -> None:
    check(seeds, draw)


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
