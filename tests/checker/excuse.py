"""How much of a measured time a busy host excuses. Pure functions.

Time in which a node waited for a processor does not count, but only up to a second, or half of the whole if that is
more. So a test that allows 200 ms fails after 1.2 s on any host, and one that allows 2.5 s after 5 s.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING

from tests.checker.intervals import subtract

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.checker.intervals import Interval

_SECOND_US = 1_000_000


def most_excused_us(plain_us: int) -> int:
    return max(_SECOND_US, plain_us // 2)


def own_us(measured: Interval, starved: Sequence[Interval]) -> int:
    """Return the length of an interval, less what is excused because the nodes waited for a processor.

    `starved` is a union in order, as `merge` returns it. A long run on a busy host has many thousands of each.
    """
    first = bisect_right(starved, measured.start_us, key=lambda each: each.end_us)
    end = bisect_left(starved, measured.end_us, key=lambda each: each.start_us)
    running = sum(part.length_us for part in subtract([measured], starved[first:end]))
    return max(running, measured.length_us - most_excused_us(measured.length_us))
