"""Quiet faults on the standby of PostgreSQL on a shared disk, with a fence agent."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lab.readiness import faults, set_ups, trial

if TYPE_CHECKING:
    from tests.lab.readiness.pair import Pair

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(900)]

SET_UP = set_ups.DATABASE


@pytest.mark.parametrize("fault", faults.of(SET_UP))
def test_a_fault_has_its_expected_outcome(pair: Pair, fault: faults.Fault) -> None:
    trial.try_fault(pair, fault)


@faults.LONG
def test_without_a_fault_the_drill_and_the_failover_work(pair: Pair) -> None:
    trial.try_no_fault(pair)
