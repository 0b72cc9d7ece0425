"""A shared disk is mounted on one node at most (P1c), under random schedules."""

from __future__ import annotations

import pytest

from tests.schedules import schedule
from tests.schedules.fence_schedule import draw_with_disk


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "seeds",
    [pytest.param(range(4), marks=pytest.mark.thorough), pytest.param(range(4, 600), marks=pytest.mark.slow)],
    ids=["few", "many"],
)
def test_never_two_mounts(seeds):
    leases = 0
    for seed in seeds:
        result, _ = schedule.run(draw_with_disk(seed))
        assert not result.violations, seed
        leases += result.leases
    assert leases > len(seeds)
