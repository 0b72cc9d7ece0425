"""For what promises an answer in time."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, TypeVar

from tests.checker.excuse import most_excused_us

if TYPE_CHECKING:
    from collections.abc import Callable

T = TypeVar("T")

_ATTEMPTS = 5


def quickly(seconds: float, ask: Callable[[], T]) -> T:
    """Return an answer that has come within that time. A busy host may delay a few, as far as excuse.py allows."""
    took = []
    for _ in range(_ATTEMPTS):
        began = time.monotonic()
        answer = ask()
        took.append(time.monotonic() - began)
        if took[-1] < seconds:
            return answer
        if took[-1] - most_excused_us(round(took[-1] * 1e6)) / 1e6 >= seconds:
            break
    raise AssertionError(f"no answer within {seconds:g} s: it took {', '.join(f'{one:.1f}' for one in took)} s")
