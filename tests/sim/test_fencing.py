"""Fencing and recovery under random schedules: agents that fail, lie and hang, watchdogs, late thaws, dying masters."""

from __future__ import annotations

import pytest

from coroctl.decision.vms.types import NodeFailed
from tests.schedules import schedule
from tests.schedules.fence_schedule import draw_fenced, draw_halted


def broken(seeds: range) -> tuple[list[str], int]:
    """Promises that random schedules break, and how many nodes failed in them."""
    found, failed = [], 0
    for seed in seeds:
        result, cluster = schedule.run(draw_fenced(seed)._replace(check_liveness=False))
        found += [f"seed {seed}: {violation}" for violation in result.violations]
        made = cluster.checker.vms.made.values()
        failed += sum(isinstance(one.operation.change, NodeFailed) for one in made)
    return found, failed


@pytest.mark.thorough
def test_random_schedules_with_fencing() -> None:
    found, failed = broken(range(13, 17))
    assert found == []
    assert failed >= 1


@pytest.mark.thorough
def test_a_takeover_that_waits_for_the_fence_has_no_second_speaker_beside_it() -> None:
    for seed in (0, 8, 13):
        drawn = draw_halted(seed)
        _, unfenced = schedule.run(drawn._replace(takeover_waits=False, check_liveness=False))
        assert unfenced.checker.logged
        result, cluster = schedule.run(drawn)
        assert not result.violations
        assert not cluster.checker.logged


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_many_takeovers_that_wait_for_the_fence() -> None:
    for seed in range(30, 600):
        assert not schedule.run(draw_halted(seed))[0].violations, seed


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_many_random_schedules_with_fencing() -> None:
    found, failed = broken(range(3, 1500))
    assert found == []
    assert failed >= 40
