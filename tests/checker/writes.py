"""Finds by file sizes what the lab's VMs write: when, where, and how far they have counted."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.lab.vms import guest_firmware, vms
from tests.checker.records import Wrote

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.lab.plan import Plan
    from tests.checker.records import Record


class Writes:
    """Records what VMs write. Call `look` regularly. What is there at the first look was written before."""

    def __init__(self, plan: Plan, emit: Callable[[Record], None]) -> None:
        self._folders = {node.name: vms.writes(plan, node) for node in plan.nodes} if plan.machines else {}
        self._emit = emit
        self._sizes: dict[str, int] = {}
        self._since = 0

    def look(self, now_us: Callable[[], int]) -> None:
        """Record every file that has grown."""
        began = now_us()
        for node, folder in self._folders.items():
            with os.scandir(folder) as entries:
                for entry in entries:
                    size = entry.stat().st_size
                    if size != self._sizes.get(entry.path, 0):
                        self._sizes[entry.path] = size
                        if self._since and (count := counted(Path(entry.path))):
                            self._emit(Wrote(now_us(), self._since, node, entry.name, count))
        self._since = began


def counted(file: Path) -> int:
    """Return how far the VM had counted that wrote to a file last; 0 if none has."""
    with contextlib.suppress(FileNotFoundError), file.open("rb") as text:
        text.seek(max(text.seek(0, os.SEEK_END) - 3 * guest_firmware.LINE, 0))
        # A VM that was killed or moved has left the start of a line, and one that arrives begins with the rest.
        ended = text.read().rpartition(b"\n")[0].split()
        return int(ended[-1][1 - guest_firmware.LINE :], 16) if ended else 0
    return 0
