"""Keeps the service's members held back while their units change, and logs what is wrong with them.

Nothing in here ends the daemon: what fails is tried again, and meanwhile the node goes on voting.
"""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING

from coroctl.daemon.service import drop_ins, systemctl
from coroctl.daemon.service.systemctl import ServiceError
from coroctl.daemon.service.unit_checks import Fault

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.daemon.service.service_set import ServiceSet
    from coroctl.decision.lease_types import LeaseId

LOOK_S = 1.0
"""Seconds between two looks for a daemon-reload, which cost one stat(2)."""
AGAIN_S = 5.0
ANYWAY_S = 60.0
"""Seconds after which the members are examined without a daemon-reload: somebody may have mounted one by hand."""


class UnitKeeper:
    """A master keeps its units until the role moves. So a former member stays held back until another lease serves."""

    def __init__(self, present: Callable[[], tuple[ServiceSet | None, float]], warn: Callable[[str], None]) -> None:
        """`present` returns the service that is in use, and the seconds that it has to stop."""
        self._present = present
        self._warn = warn
        self._warned: set[str] = set()
        self._needs_reload = False
        self._lease_id: LeaseId | None = None
        self._has_moved = False

    def serves(self, lease_id: LeaseId | None) -> None:
        """Take note of the lease whose holder serves, on whichever node."""
        if lease_id is not None:
            self._has_moved |= self._lease_id not in (None, lease_id)
            self._lease_id = lease_id

    async def look(self, *, tidy: bool) -> bool:
        """Hold the members back, and with `tidy` stop those that must not run here. Return False if that has failed."""
        (service, stop_s), failure = self._present(), []
        free_others, self._has_moved = self._has_moved, False
        try:
            if service is None:
                await self._hold_nothing(free_others=free_others)
            else:
                await service.hold_back(free_others=free_others)
                if tidy:
                    await service.tidy(stop_s)
        except ServiceError as error:
            failure = [str(error)]
        problems = (one.text for one in (service.problems() if service else ()) if one.fault is not Fault.STILL_MOUNTED)
        texts = [*failure, *problems]
        for text in texts:
            if text not in self._warned:
                self._warn(text)
        self._warned = set(texts)
        return not failure

    async def keep(self) -> None:
        """Look again after each daemon-reload and each move, for each new service, and now and then, for ever."""
        known, due = None, 0.0
        while True:
            await asyncio.sleep(LOOK_S)
            service, _ = self._present()
            is_stale = service is not known or (service is not None and service.is_stale)
            if is_stale or self._has_moved or time.monotonic() >= due:
                known = service
                if await self.look(tidy=True):
                    due = time.monotonic() + ANYWAY_S
                else:
                    due = 0.0
                    await asyncio.sleep(AGAIN_S)

    async def _hold_nothing(self, *, free_others: bool) -> None:
        self._needs_reload |= drop_ins.write((), free_others=free_others)
        if self._needs_reload:
            await systemctl.reload()
            self._needs_reload = False
