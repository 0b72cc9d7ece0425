"""Random schedules keep every promise with the service started first, and with node_check failing at random."""

from __future__ import annotations

from random import Random

import pytest

from coroctl.decision.lease_types import FAILS_CHECK, Reason
from coroctl.sim.clock import SECOND
from tests.schedules import random_schedule, schedule
from tests.sim.seeds import batches, quick
from tests.simulator.fault_types import Fault, Kind

REASONS = sorted(reason.value for reason in (*FAILS_CHECK, Reason.CHECK_PENDING))


def with_checks(seed: int) -> schedule.Schedule:
    drawn, random = random_schedule.draw(seed), Random(seed)  # noqa: S311
    checks = (
        Fault(fault.at + random.randrange(SECOND), Kind.CHECK, random.randint(1, drawn.nodes))._replace(
            us=random.randrange(1, 5 * SECOND), extra=(random.choice(REASONS),)
        )
        for fault in drawn.faults * 2
    )
    return drawn._replace(faults=tuple(sorted((*drawn.faults, *checks), key=lambda fault: fault.at)))


@pytest.mark.parametrize("seeds", [quick(0), *batches(1, 100)])
def test_random_schedules(seeds: range) -> None:
    for seed in seeds:
        result, _ = schedule.run(with_checks(seed)._replace(service_first=True))
        assert not result.violations, f"seed {seed}: {result.violations[0]}"
