"""Divides the seeds of random schedules between the soak and the long tier."""

from __future__ import annotations

import pytest

BATCH = 50
"""So many schedules take about half a minute. Batches run side by side, and a resumed run skips those that passed."""


def quick(seed, *more):
    """Return the parameter for the one seed that `make soak` runs. `more`: the test's further parameters."""
    return pytest.param(range(seed, seed + 1), *more, marks=pytest.mark.thorough, id=str(seed))


def batches(start, stop, *more, size=BATCH):
    """Return the parameters for the seeds from `start` to before `stop`, in batches that the long tier runs."""
    ranges = (range(first, min(first + size, stop)) for first in range(start, stop, size))
    return [pytest.param(one, *more, marks=pytest.mark.long(piece="seeds"), id=f"{one[0]}-{one[-1]}") for one in ranges]
