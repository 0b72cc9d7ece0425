"""The forecast's promises about VMs hold after two faults that are never repaired (tests/schedules/pairs.py)."""

from __future__ import annotations

import pytest

from tests.schedules.pairs import BETTER, MASTER, STANDBYS, VM_SETUPS, WORSE, Failure, first_vm_failures, vm_outcomes

COMMON = ("service@standbys", "node-check@standbys", "disk-full@master", "disk-full@worse", "daemon-stopped@better")


def rows():
    for setup in VM_SETUPS:
        for first in first_vm_failures(setup):
            tier = pytest.mark.slow if str(first) in COMMON else pytest.mark.long(piece="searches")
            yield pytest.param(setup, first, marks=tier, id=f"{setup}-{first}")


def find_wrong(setup, first):
    return {str(second): outcome.wrong for second, outcome in vm_outcomes(setup, first).items() if outcome.wrong}


@pytest.mark.parametrize(("setup", "first"), list(rows()))
def test_a_vm_runs_wherever_the_forecast_promised_it(setup, first):
    assert find_wrong(setup, first) == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "first", "lost"),
    [
        ("agent", Failure("service", STANDBYS), MASTER),
        ("watchdog", Failure("service", STANDBYS), MASTER),
        ("witness", Failure("node-check", STANDBYS), MASTER),
        ("five", Failure("disk-full", WORSE), BETTER),
    ],
)
def test_a_recovery_is_promised_without_the_service_and_beside_a_full_disk(setup, first, lost):
    outcome = vm_outcomes(setup, first)[Failure("power", lost)]
    assert (outcome.recovered, outcome.wrong) == (1, [])


@pytest.mark.slow
def test_turns_that_interrupt_the_fencing_are_found(monkeypatch):
    monkeypatch.setattr("coroctl.decision.vm_leader.keeps_lease", lambda *_: False)
    assert "power@master" in find_wrong("watchdog", Failure("service", STANDBYS))


@pytest.mark.slow
def test_a_forecast_that_overlooks_a_full_disk_is_found(monkeypatch):
    monkeypatch.setattr("coroctl.analysis.forecast.simulation.node.can_store_inventory", lambda *_: True)
    assert "power@better" in find_wrong("agent", Failure("disk-full", MASTER))
