"""The commands of the simulator that take minutes."""

from __future__ import annotations

import pytest

from tests.sim.command_line import simulate


@pytest.mark.long(piece="searches")
def test_a_scenario_fails_without_each_rule(capfd):
    code, output = simulate(capfd, "mutate")
    assert code == 0, output


@pytest.mark.long(piece="seeds")
def test_failovers_are_timed(capfd):
    code, output = simulate(capfd, "takeover")
    assert code == 0, output
