"""Finds out whether a unit was stopped on request, or has ended by itself.

The unit's state does not tell: a stop can leave it failed, as with Java's exit code 143, and systemd forgets a unit
that is not enabled as soon as it has ended cleanly. So this reads what systemd has logged about that run.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from enum import Enum, auto

from coroctl.daemon.programs import running
from coroctl.daemon.programs.child import Program
from coroctl.daemon.service.systemctl import ENVIRONMENT, Unit

JOURNAL_S = 2.0
_AGAIN_S = 0.05


class Ending(Enum):
    STOPPED = auto()
    CRASHED = auto()
    EXITED = auto()
    UNKNOWN = auto()


_EVIDENCE = {
    b"JOB_TYPE=stop": Ending.STOPPED,
    b"MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c": Ending.CRASHED,  # SD_MESSAGE_UNIT_FAILURE_RESULT
    b"MESSAGE_ID=7ad2d189f7e94e70a38c781354912448": Ending.EXITED,  # SD_MESSAGE_UNIT_SUCCESS
}
"""In the order of precedence: a stop logs one of the others, too."""


def has_crashed(unit: Unit) -> bool:
    """Return True if the main process failed before any stop began. Such a crash need not wait for the journal.

    A start that the start limit has refused counts, too: systemd logs it under the ID of the run that was stopped.
    """
    if unit.ActiveState == "failed" and unit.Result == "start-limit-hit":
        return True
    exited_at = int(unit.ExecMainExitTimestampMonotonic or 0)
    stopping_at = int(unit.ActiveExitTimestampMonotonic or 0)
    return unit.ActiveState == "failed" and unit.RemainAfterExit == "no" and 0 < exited_at <= stopping_at


async def ending_of(invocation: str) -> Ending:
    """Return how the run with this invocation ID has ended. Wait a moment for a journal that lags behind."""
    matches = ("_PID=1", f"INVOCATION_ID={invocation}")
    words = ("journalctl", "--system", "--lines=10", "--output=export", "--output-fields=JOB_TYPE,MESSAGE_ID", *matches)
    with suppress(TimeoutError, OSError):
        async with asyncio.timeout(JOURNAL_S):
            while True:
                _, output, _ = await running.run(Program(words, ENVIRONMENT), None)
                for field, ending in _EVIDENCE.items():
                    if field in output.splitlines():
                        return ending
                await asyncio.sleep(_AGAIN_S)
    return Ending.UNKNOWN
