"""Measures how often the soak's schedules move the lease for each second of CPU, beside unaimed schedules alone.

The two take turns in one process, so that the ratio does not depend on the host or its load.
"""

from __future__ import annotations

from tests.bench.traffic import Row
from tests.schedules.seeds import UNAIMED_EVERY, moves_per_s, outcome

SEEDS = range(40)


def table() -> list[Row]:
    pairs = [(outcome(seed), outcome(seed * UNAIMED_EVERY)) for seed in SEEDS]
    soak, unaimed = map(moves_per_s, zip(*pairs, strict=True))
    return [
        Row(
            f"moves of the lease per second of CPU, in {len(SEEDS)} schedules of the soak",
            f"{soak:.1f}, which is {soak / unaimed:.1f} times as many",
            f"{unaimed:.1f} with faults at random times and nodes",
        )
    ]
