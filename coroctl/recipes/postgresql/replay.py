"""Tells whether the server's recovery advances. It reads /proc, since a server in recovery may accept no connection."""

from __future__ import annotations

import re
import threading
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import server

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from coroctl.recipes.postgresql.instance import Instance

_LOOK_S = 0.5
_DISK_WAIT = re.compile(r"^State:\sD.*^(voluntary_ctxt_switches:\s\d+)", re.MULTILINE | re.DOTALL)
_WRITTEN = re.compile(r"wchar: \d+")


class Progress:
    """Recovery advances if it opens another file, gets an answer from the disk, or has its checkpoint written.

    Processor time and the bytes read would not do: a server that waits for WAL reads its last record again and again.
    """

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._seen: set[str] = set()
        self._advanced_at = time.monotonic()

    def stalled_s(self) -> float:
        """Return for how long recovery has stood still; 0 if it has advanced since the last call."""
        now, known = time.monotonic(), len(self._seen)
        with suppress(OSError):  # A process has just ended.
            self._seen.update(self._signs())
        if len(self._seen) > known:
            self._advanced_at = now
        return now - self._advanced_at

    def _signs(self) -> Iterator[str]:
        for startup in server.processes(self._instance, "startup"):
            yield from map(str, _open_files(startup))
            yield from _DISK_WAIT.findall(Path(f"/proc/{startup}/status").read_text())
            for checkpointer in server.processes(self._instance, "checkpointer"):
                yield from _DISK_WAIT.findall(Path(f"/proc/{checkpointer}/status").read_text())
                yield from _WRITTEN.findall(Path(f"/proc/{checkpointer}/io").read_text())


@contextmanager
def reported(instance: Instance, notify: Callable[[str], None]) -> Iterator[None]:
    """Tell systemd meanwhile when recovery has last advanced. corolistener counts `service_start_s` from then."""
    progress, ended = Progress(instance), threading.Event()

    def report() -> None:
        while not ended.wait(_LOOK_S):
            if not progress.stalled_s():
                notify(f"STATUS=Replaying WAL (coroctl-progress={time.monotonic():.3f})")
        notify("STATUS=")

    reporter = threading.Thread(target=report, daemon=True)
    reporter.start()
    try:
        yield
    finally:
        ended.set()
        reporter.join()


def _open_files(pid: int) -> Iterator[Path]:
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            yield descriptor.readlink()
