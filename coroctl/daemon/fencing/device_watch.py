"""Asks the fence devices of the other online nodes for their status: hourly, and when there is a reason to."""

from __future__ import annotations

import asyncio
import random
from typing import TYPE_CHECKING

from coroctl.daemon.fencing.fence_conf import Power, status

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from coroctl.daemon.fencing.fence_conf import Device
    from coroctl.model import NodeId

LOOK_S = 2.0
EVERY_S = 3600.0
AGAIN_S = 300.0
"""Seconds until a failing device is asked again. Some lock an account after a few wrong passwords in a short time."""
RETRY_S = (2.0, 6.0)
"""A failure counts if it recurs after a random pause: a device with one session may have served another node."""
PATIENCE_S = 20.0


class DeviceWatch:
    def __init__(
        self,
        devices: Callable[[], Mapping[NodeId, Device]],
        warn: Callable[[NodeId, str], None],
        ask: Callable[[NodeId, Device], Awaitable[tuple[Power, str]]] = status,
    ) -> None:
        """`devices` returns those of the nodes that are running."""
        self._devices, self._warn, self._ask = devices, warn, ask
        self._faults: dict[NodeId, str] = {}

    def faults(self) -> dict[NodeId, str]:
        """Return the nodes that this one could not fence, and why."""
        return {node: why for node, why in sorted(self._faults.items()) if why and node in self._devices()}

    async def watch(self, occasion: Callable[[], object]) -> None:
        """Ask one device at a time, for ever. All are asked when the value of `occasion` changes."""
        loop = asyncio.get_running_loop()
        asked: dict[NodeId, tuple[object, float]] = {}
        while True:
            await asyncio.sleep(LOOK_S)
            for node in sorted({*self._devices(), *asked}):
                if (device := self._devices().get(node)) is None:
                    asked.pop(node, None)
                    self._faults.pop(node, None)
                    continue
                question = device, occasion()
                if node not in asked or asked[node][0] != question or loop.time() >= asked[node][1]:
                    await self._examine(node, device)
                    asked[node] = question, loop.time() + (AGAIN_S if self._faults.get(node) else EVERY_S)

    async def _examine(self, node: NodeId, device: Device) -> None:
        why = await self._fault(node, device)
        if why and not self._faults.get(node):
            await asyncio.sleep(random.SystemRandom().uniform(*RETRY_S))
            why = await self._fault(node, device) if node in self._devices() else ""
        self._found(node, why)

    async def _fault(self, node: NodeId, device: Device) -> str:
        slow = self._faults.get(node) or f"{device.agent.name} has not answered within {PATIENCE_S:g} s"
        timer = asyncio.get_running_loop().call_later(PATIENCE_S, self._found, node, slow)
        try:
            power, words = await self._ask(node, device)
        finally:
            timer.cancel()
        off = "its storage port is reported as closed" if device.storage else "reported off: is that its outlet?"
        return {Power.ON: "", Power.OFF: f"it is running, but {off}"}.get(power, words)

    def _found(self, node: NodeId, why: str) -> None:
        if why and not self._faults.get(node) and node in self._devices():
            self._warn(node, why)
        self._faults[node] = why
