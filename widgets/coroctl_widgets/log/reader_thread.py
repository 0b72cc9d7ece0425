"""The thread that reads a log, so that a hanging disk blocks neither the screen nor the program's exit."""

from __future__ import annotations

import threading
from queue import SimpleQueue
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


class Reader:
    """Runs jobs one after the other, on a thread of its own."""

    def __init__(self) -> None:
        self._jobs: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._work, name="reads a log", daemon=True)
        self._thread.start()

    def do(self, job: Callable[[], object]) -> None:
        """Run a job after all earlier ones. An exception in a job is a bug, and is reported like that of any thread."""
        self._jobs.put(job)

    def end(self, seconds: float) -> None:
        """End the thread after the jobs that it already has, and wait for that, but at most this long."""
        self._jobs.put(None)
        self._thread.join(seconds)

    def _work(self) -> None:
        while (job := self._jobs.get()) is not None:
            job()
