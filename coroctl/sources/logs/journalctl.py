"""The way to one node's journal. `journal.OwnJournalctl` runs it here, and `remote.logs.RemoteJournalctl` over ssh."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Sequence


class Follower(Protocol):
    def read(self, timeout_s: float) -> bytes | None:
        """Return new output, which is empty if none came in time; None after the end."""

    def close(self) -> None: ...


class Journalctl(Protocol):
    def read(self, arguments: Sequence[str]) -> bytes: ...

    def follow(self, arguments: Sequence[str], cursor: str, most: int = 0) -> Follower:
        """Follow the entries after the cursor, or all without one. The caller needs only `most` lines, if given."""

    def service_units(self) -> list[str]:
        """Return the service's members on that node: the units to which corolistener has given its drop-in."""


def following(cursor: str) -> list[str]:
    return ["--follow", "--no-tail", *([f"--after-cursor={cursor}"] if cursor else [])]


class WholeLines:
    """Reads a follower, and holds an incomplete line back."""

    def __init__(self, follower: Follower) -> None:
        self._follower = follower
        self._rest = b""

    def read(self, timeout_s: float) -> bytes:
        """Raises OSError after the end."""
        data = self._follower.read(timeout_s)
        if data is None:
            raise OSError("journalctl has ended")
        whole, line_end, self._rest = (self._rest + data).rpartition(b"\n")
        return whole + line_end

    def close(self) -> None:
        self._follower.close()
