"""Keeps the service's members held back while their units change, and logs what is wrong with them.

Nothing in here ends the daemon: what fails is tried again, and meanwhile the node goes on voting.
"""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING

from coroctl.daemon.service import drop_ins, systemctl
from coroctl.daemon.service.systemctl import ServiceError

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.daemon.service.service_set import ServiceSet

LOOK_S = 1.0
"""Seconds between two looks for a daemon-reload, which cost one stat(2)."""
AGAIN_S = 5.0
ANYWAY_S = 60.0
"""Seconds after which the members are examined without a daemon-reload: somebody may have mounted one by hand."""


class UnitKeeper:
    def __init__(self, present: Callable[[], tuple[ServiceSet | None, float]], warn: Callable[[str], None]) -> None:
        """`present` returns the service that is in use, and the seconds that it has to stop."""
        self._present = present
        self._warn = warn
        self._warned: set[str] = set()
        self._needs_reload = False

    async def look(self, *, tidy: bool) -> bool:
        """Hold the members back, and with `tidy` stop those that must not run here. Return False if that has failed."""
        (service, stop_s), failure = self._present(), []
        try:
            if service is None:
                await self._free_all()
            else:
                await service.hold_back()
                if tidy:
                    await service.tidy(stop_s)
        except ServiceError as error:
            failure = [str(error)]
        texts = [*failure, *(problem.text for problem in (service.problems() if service else ()))]
        for text in texts:
            if text not in self._warned:
                self._warn(text)
        self._warned = set(texts)
        return not failure

    async def keep(self) -> None:
        """Look again after each daemon-reload, for each new service, and now and then. This never returns."""
        known, due = None, 0.0
        while True:
            await asyncio.sleep(LOOK_S)
            service, _ = self._present()
            if service is not known or (service is not None and service.is_stale) or time.monotonic() >= due:
                known = service
                if await self.look(tidy=True):
                    due = time.monotonic() + ANYWAY_S
                else:
                    due = 0.0
                    await asyncio.sleep(AGAIN_S)

    async def _free_all(self) -> None:
        self._needs_reload |= drop_ins.write(())
        if self._needs_reload:
            await systemctl.reload()
            self._needs_reload = False
