"""Warnings about events, which have no end of their own: each stands until its event has not recurred for a time."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Container

    from coroctl.decision.vms.types import Notice


class PassingNotices:
    """At most one notice for each VM and subject. `changed` is called when one begins, changes or ends."""

    def __init__(self, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._notices: dict[tuple[str, str], Notice] = {}
        self._timers: dict[tuple[str, str], asyncio.TimerHandle] = {}

    def of(self, uuids: Container[str]) -> list[Notice]:
        return [notice for (uuid, _), notice in self._notices.items() if uuid in uuids]

    def stands(self, uuid: str, subject: str) -> bool:
        return (uuid, subject) in self._notices

    def renew(self, uuid: str, subject: str, notice: Notice, quiet_s: float) -> None:
        key = uuid, subject
        if key in self._timers:
            self._timers[key].cancel()
        self._timers[key] = asyncio.get_running_loop().call_later(quiet_s, self._end, key)
        if self._notices.get(key) != notice:
            self._notices[key] = notice
            self._changed()

    def close(self) -> None:
        for timer in self._timers.values():
            timer.cancel()

    def _end(self, key: tuple[str, str]) -> None:
        del self._notices[key]
        del self._timers[key]
        self._changed()
