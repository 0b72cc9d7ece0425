"""A shared disk is mounted on one node at most (P1c), under random schedules."""

from __future__ import annotations

import pytest

from tests.schedules import schedule
from tests.schedules.fence_schedule import draw_with_disk
from tests.sim.seeds import batches, quick


@pytest.mark.parametrize("seeds", [quick(0), *batches(1, 600)])
def test_never_two_mounts(seeds):
    leases = 0
    for seed in seeds:
        result, _ = schedule.run(draw_with_disk(seed))
        assert not result.violations, seed
        leases += result.leases
    assert leases > len(seeds)
