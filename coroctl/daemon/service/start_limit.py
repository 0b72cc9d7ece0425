"""The time limit of the service's start. It counts from the last progress that the PostgreSQL recipe has reported.

The report is a time on CLOCK_MONOTONIC in the unit's status text. Other services send EXTEND_TIMEOUT_USEC, too, so
honouring that would change their limits.
"""

from __future__ import annotations

import asyncio
import re
import time
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING

from coroctl.daemon.service import systemctl

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence

_PROGRESS = re.compile(r"\bcoroctl-progress=([0-9]+\.[0-9]+)")
_SHORTEST_PAUSE_S = 0.25


def progress_at(status_text: str) -> float:
    """Return the time of the progress that a unit's status text reports, or 0."""
    found = _PROGRESS.search(status_text)
    return float(found[1]) if found else 0


@asynccontextmanager
async def start_limit(units: Callable[[], Sequence[str]], timeout_s: float) -> AsyncIterator[None]:
    """Raise TimeoutError after `timeout_s` without progress."""
    async with asyncio.timeout(timeout_s) as limit:
        extending = asyncio.create_task(_extend(limit, units, timeout_s))
        try:
            yield
        finally:
            extending.cancel()


async def _extend(limit: asyncio.Timeout, units: Callable[[], Sequence[str]], timeout_s: float) -> None:
    now = asyncio.get_running_loop().time
    while end := limit.when():
        await asyncio.sleep(max((end - now()) / 2, _SHORTEST_PAUSE_S))
        with suppress(systemctl.ServiceError):
            for unit in await systemctl.properties(units(), ("Id", "StatusText")):
                progress = progress_at(unit.get("StatusText", ""))
                if progress and (age_s := time.monotonic() - progress) >= 0 and not limit.expired():
                    limit.reschedule(end := max(end, now() - age_s + timeout_s))
