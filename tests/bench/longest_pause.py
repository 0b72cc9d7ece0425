"""Finds the longest network pause that a database's session survives; for the part `database` of ``make bench``."""

from __future__ import annotations

import time
from bisect import bisect_left
from typing import TYPE_CHECKING

from tests.bench import contenders
from tests.checker.network_pause import session_survives

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.bench.contenders import Running

LENGTHS_S = tuple(halves / 2 for halves in range(1, 32))
"""A bisection tries five of them."""
_TRIALS = 4
_PERIOD_S = 5
"""The trials of one length begin at moments that are spread over the time between two of Patroni's checks."""


def longest(survives: Callable[[float], bool]) -> float:
    """Return the longest of LENGTHS_S that is survived; 0 if none is."""
    count = bisect_left(LENGTHS_S, True, key=lambda seconds: not survives(seconds))
    return LENGTHS_S[count - 1] if count else 0


def measured(running: Running, rounds: int) -> float:
    """Return the longest pause that every trial survives. They cut off the primary and all nodes in turn."""
    count = _TRIALS * rounds
    began = time.monotonic()

    def survives(seconds: float) -> bool:
        return all(
            _trial(running, seconds, began + _PERIOD_S * number / count, of_all=number % 2 == 1)
            for number in range(count)
        )

    return longest(survives)


def _trial(running: Running, seconds: float, phase_at: float, *, of_all: bool) -> bool:
    """Pause the network a whole number of periods after `phase_at`."""
    lab = running.lab
    contenders.make_whole(running)
    with contenders.probing(running) as answers:
        primary = contenders.wait_server(answers, "")
    address = lab.plan.cloud_ip if running.contender.virtual_ip else lab.plan.node(primary).addresses[0]
    time.sleep((phase_at - time.monotonic()) % _PERIOD_S)
    survived = session_survives(lab, running.client.session(address), lab.names if of_all else [primary], seconds)
    outcome = "survived" if survived else "was LOST"
    whom = "all nodes" if of_all else primary
    contenders.say(f"{running.contender.name}: a pause of {seconds:g} s for {whom}: the session {outcome}")
    return survived
