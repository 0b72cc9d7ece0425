"""Keeps the list of units that have no start under way, so that their clean-up is safe without asking systemd.

A new process in a killed unit is either its stop command or the rest of a start, such as ExecStart= after a killed
`ExecStartPre=-`. Only systemd can tell them apart, and the rest of a start must not wait for a slow systemd. So the
daemon finds out in advance where there can be none. The list is a file with three names, in this order:

1. It is created empty (`guard.ASKING`), and then systemd is asked.
2. It gets the units that were not starting, and is renamed (`guard.SETTLED`).
3. `guard.strike` kills the units, adds the IDs of their processes, and renames it (`guard.STRUCK`).

`guard.py may-start` removes all three, in that order, before it lets a start pass. A start that passed before step 1 is
in systemd's answer. A later one has removed the file, or is killed in step 3 before it can pass. And no start passes
after step 3, since the lease or the permission has ended before. Without the file, no unit counts as settled.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.daemon.service import drop_ins, guard

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.daemon.service.systemctl import Unit


class SettledUnits:
    """No method raises: on a full /run, the list is missing."""

    def __init__(self) -> None:
        self._folder = Path(guard.FOLDER)
        self._question = 0

    def ask(self) -> int:
        """Call this before systemd is asked. Return the number for `answered`; it replaces all earlier ones."""
        self._question += 1
        with suppress(OSError):
            (self._folder / guard.ASKING).write_bytes(b"")
        return self._question

    def answered(self, question: int, units: Iterable[Unit]) -> None:
        if question != self._question:
            return
        draft, settled = self._folder / guard.ASKING, self._folder / guard.SETTLED
        names = [unit.Id for unit in units if _is_settled(unit)] if guard.kills_atomically() else []
        try:
            with draft.open("r+", encoding="utf-8") as file:  # fails if a start has passed meanwhile
                file.write("\n".join(names))
            draft.replace(settled)
        except OSError:
            self._remove(guard.SETTLED)

    def permitted(self) -> None:
        """Take note that the units may run again: the next kill must strike them all."""
        self._remove(guard.STRUCK)

    def ended(self) -> None:
        """Remove the list, since its units may lose their drop-ins from now on."""
        for name in (guard.ASKING, guard.SETTLED, guard.STRUCK):
            self._remove(name)

    def _remove(self, name: str) -> None:
        with suppress(OSError):
            (self._folder / name).unlink()


def _is_settled(unit: Unit) -> bool:
    return unit.Id.endswith(".service") and unit.ActiveState != "activating" and drop_ins.is_heeded(unit)
