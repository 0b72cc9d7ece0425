"""Schedules that mix all features keep every promise while nodes lose the service network, or ping_target."""

from __future__ import annotations

from random import Random

import pytest

from coroctl.sim.clock import SECOND
from tests.safety import must_hold
from tests.schedules import schedule
from tests.schedules.mixed_schedule import draw_mixed, hosts
from tests.sim.seeds import batches, quick
from tests.simulator.fault_types import Fault, Kind


@pytest.mark.parametrize("seeds", [quick(1), *batches(2, 100, size=25)])
def test_random_schedules(seeds):
    for seed in seeds:
        drawn, random = draw_mixed(seed), Random(seed)  # noqa: S311
        cuts = [
            Fault(
                one.at,
                random.choice((Kind.CUT_OFF, Kind.PING)),
                random.choice(hosts(drawn)),
                random.randrange(1, 5 * SECOND),
            )
            for one in drawn.faults
        ]
        drawn = drawn._replace(faults=tuple(sorted((*drawn.faults, *cuts), key=lambda fault: fault.at)))
        result, _ = schedule.run(drawn)
        must_hold(not result.violations, f"seed {seed}: {result.violations[:1]}\n{drawn}")
