"""Watch the uplink: whether the virtual IP's device has carrier, and whether ping_target answers.

The core gets an event for each change. This module runs the one ping process; `AddressWatch` reports the carrier.
"""

from __future__ import annotations

import asyncio
import os
from contextlib import aclosing, suppress
from typing import TYPE_CHECKING

from coroctl.daemon.programs import running
from coroctl.daemon.programs.child import Program
from coroctl.decision import events
from coroctl.decision.service_network import PING_SILENCE_US

if TYPE_CHECKING:
    from collections.abc import Callable

SILENCE_S = PING_SILENCE_US / 1e6
_BACK_OFF_S = (0.5, 1.0, 2.0, 5.0, 10.0)
_ANSWER = b"bytes from "


class Uplink:
    """Combine carrier and ping into `events.Uplink`, sent as soon as both are known and on every change."""

    def __init__(
        self, ping_target: str, post_event: Callable[[events.Uplink], None], grace_ms: Callable[[], int] = lambda: 0
    ) -> None:
        """`ping_target`: pinged twice a second; empty: there is none. Once it has answered, it gets `grace_ms` more."""
        self._grace_ms = grace_ms
        self._target = ping_target
        self._post_event = post_event
        self._carrier: bool | None = None
        self._ping: bool | None = None if ping_target else True
        """None: no answer has come yet, and SILENCE_S are not over."""
        self._reported: events.Uplink | None = None
        self._silence: asyncio.TimerHandle | None = None
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start to ping, if there is a target."""
        if self._target:
            self._wait_for_silence(SILENCE_S)
            self._task = asyncio.get_running_loop().create_task(self._run())

    async def stop(self) -> None:
        """End the ping process, and report no more changes."""
        if self._silence is not None:
            self._silence.cancel()
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    def carrier(self, up: bool) -> None:
        """Take the state of the device's carrier from AddressWatch."""
        self._carrier = up
        self._report_change()

    def _answers(self, answers: bool) -> None:
        self._ping = answers
        self._report_change()

    def _report_change(self) -> None:
        if self._carrier is None or self._ping is None:
            return
        now = events.Uplink(self._carrier, self._ping)
        if now != self._reported:
            self._reported = now
            self._post_event(now)

    async def _run(self) -> None:
        failures = 0
        while True:
            answered = await self._ping_on()
            failures = 0 if answered else failures + 1
            await asyncio.sleep(_BACK_OFF_S[min(failures, len(_BACK_OFF_S) - 1)])

    async def _ping_on(self) -> bool:
        """Run one ping process until it ends, as it does without a route. Return whether any answer came."""
        ping = Program(("ping", "-n", "-i", "0.5", "--", self._target), {**os.environ, "LC_ALL": "C"})
        answered = False
        with suppress(OSError):
            async with aclosing(running.lines(ping)) as lines:
                async for line in lines:
                    if _ANSWER in line:
                        answered = True
                        self._answers(True)
                        self._wait_for_silence(SILENCE_S + self._grace_ms() / 1000)
        return answered

    def _wait_for_silence(self, seconds: float) -> None:
        if self._silence is not None:
            self._silence.cancel()
        self._silence = asyncio.get_running_loop().call_later(seconds, self._answers, False)
