"""Aimed schedules keep every promise, draw every kind of fault, and can be shrunk and played as scenarios."""

from __future__ import annotations

from itertools import combinations

import pytest

from coroctl.decision.mutation_flags import NO_MUTATION
from tests.safety import must_hold
from tests.schedules import random_schedule, scenario, schedule, seeds
from tests.schedules.aimed import generator, stories
from tests.sim.seeds import batches, quick
from tests.simulator.fault_types import Kind


@pytest.mark.parametrize("some", [quick(1), *batches(2, 1500, size=20)])
def test_random_schedules(some):
    moves = 0
    for seed in filter(seeds.is_aimed, some):
        found = seeds.outcome(seed)
        must_hold(not found.violations, f"python -m coroctl.sim replay {seed}: {found.violations[:1]}")
        moves += found.moves
    assert moves > 10 * len(some)


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_the_soak_draws_every_kind_of_fault(monkeypatch):
    """To save time, rare stories are more likely here, and the clusters have most features."""
    for table in ("STORIES", "UPHEAVALS"):
        rows = [(story, weight**0.4, applies) for story, weight, applies in getattr(stories, table)]
        monkeypatch.setattr(stories, table, rows)
    missing = set(Kind) - {Kind.SERVES, Kind.REPAIR}  # Only their scenarios spell out how unaimed schedules end.
    missing -= {fault.kind for seed in range(400) for fault in random_schedule.draw(seed * seeds.UNAIMED_EVERY).faults}
    for seed in filter(seeds.is_aimed, range(3000)):
        options = generator.options_of(seed)
        if missing and {"vms", "sync"} <= options.keys() and options.get("fencing") == "agent":
            missing -= {fault.kind for fault in generator.run(seed).begun}
    assert not missing


def test_any_three_features_meet():
    drawn = [{*options, *map("=".join, options.items())} for options in map(generator.options_of, range(1500))]
    features = ("sync=0", "witness", "vms", "fencing=agent", "shared_disk", "failback", "order")
    assert not [three for three in combinations(features, 3) if not any(one.issuperset(three) for one in drawn)]


def trace_of(cluster):
    return cluster.steps, cluster.checker.leases, cluster.summary()


@pytest.mark.thorough
def test_the_printed_scenario_is_the_same_run():
    director = generator.run(2)
    played = scenario.build(scenario.parse(scenario.text_of(director.script())))
    played.run(director.cluster.timeline.now)
    assert trace_of(played) == trace_of(director.cluster)


@pytest.mark.thorough
def test_so_is_that_of_an_unaimed_schedule():
    _, cluster = schedule.run(random_schedule.draw(0))
    played = scenario.build(scenario.parse(scenario.text_of(seeds.shrunk(0)[0])))
    played.run(cluster.timeline.now)
    assert trace_of(played) == trace_of(cluster)


@pytest.mark.slow
def test_a_broken_core_is_found_and_shrunk():
    broken = NO_MUTATION._replace(enough_positions=False)
    seed = next(seed for seed in range(100) if generator.run(seed, broken).cluster.checker.violations)
    script = scenario.parse(scenario.text_of(generator.shrunk(seed, broken)))
    assert len(script.faults) < len(generator.run(seed, broken).begun)
    assert scenario.play(script, broken)[0][0].promise == "P9"
    assert not scenario.play(script)[0]


@pytest.mark.parametrize(
    ("commands", "promised", "broken"),
    [
        ("cluster replicas=3 sync=1", True, []),
        ("cluster shared_disk=1,2,3", False, []),
        ("cluster prios=30,20,10 shared_disk=2,3", False, []),
        ("cluster replicas=3 sync=1\n6.5 position-slow 2 60000", True, ["margin"]),
    ],
)
def test_the_ending_expects_the_successor_that_the_margin_promises(commands, promised, broken):
    cluster = scenario.build(script := scenario.parse(f"cluster heartbeat=500\n{commands}\n6 ending\nend 25"))
    cluster.run(script.end)
    assert cluster.checker.has_ended
    assert (cluster.checker.promised, [one.promise for one in cluster.checker.violations]) == (promised, broken)
