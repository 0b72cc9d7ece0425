"""Finds a real service on a node by what the kernel shows, whatever its units are and whatever systemd says of them.

Nothing stays open between two looks: an open file of the node would keep its mounts alive after a power-off.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.lab import node
from coroctl.lab.services import shared_disk

if TYPE_CHECKING:
    from coroctl.lab.plan import NodePlan, Plan
    from coroctl.lab.services.catalog import Service


class RealService:
    """The service on one node. Call `look` regularly."""

    def __init__(self, plan: Plan, each: NodePlan, service: Service) -> None:
        self._plan = plan
        self._node = each
        self._program = f"/{service.program}"
        device = shared_disk.device(plan).stat().st_rdev
        self._device = f" {os.major(device)}:{os.minor(device)} ".encode()
        self._host = Path("/proc").stat().st_dev
        self._init: int | None = None
        self.look()

    def look(self) -> None:
        """Find the node's first process anew if the node was off."""
        if self._init is None or not Path(f"/proc/{self._init}/root").exists():
            self._init = node.init_pid(self._plan, self._node)

    def processes(self) -> int:
        """Return how many processes of the node run the server's program, in any control group or container."""
        try:
            proc = os.open(f"/proc/{self._init}/root/proc", os.O_RDONLY | os.O_DIRECTORY)
        except OSError:
            return 0
        try:
            if os.fstat(proc).st_dev == self._host:  # the node has no root of its own yet
                return 0
            pids = filter(str.isdigit, os.listdir(proc))  # noqa: PTH208 - a file descriptor
            return sum(_program(proc, pid).endswith(self._program) for pid in pids)
        finally:
            os.close(proc)

    def mounted(self) -> bool:
        """Return whether the node has the shared disk mounted, at any place."""
        with contextlib.suppress(OSError):
            return self._device in Path(f"/proc/{self._init}/mountinfo").read_bytes()
        return False


def _program(proc: int, pid: str) -> str:
    """Return the path of a process's executable; "" if the process has ended."""
    try:
        return os.readlink(f"{pid}/exe", dir_fd=proc)
    except OSError:
        return ""
