"""The soak begins with random schedules that no earlier run has drawn."""

from __future__ import annotations

import os
import time

import pytest

from tests.safety import must_hold
from tests.sim.command_line import simulate

MINUTES = float(os.environ.get("COROCTL_SOAK_MINUTES", "5"))


@pytest.mark.slow
@pytest.mark.timeout(MINUTES * 60 + 1800)
@pytest.mark.parametrize("minutes", [f"{MINUTES:g}"])
def test_new_random_schedules_break_no_promise(capfd, minutes):
    """A repetition would draw other schedules, so a failure is final. `coroctl.sim replay SEED` shows it again."""
    first = f"{time.time():.0f}000"
    code, output = simulate(capfd, "soak", "--minutes", minutes, "--seed", first)
    assert code >= 0, f"the simulator was killed by signal {-code}\n{output}"
    found = next((line for line in output.splitlines() if line.startswith("seed ")), f"seeds from {first}")
    must_hold(code == 0, f"{found}\n{output}")
