"""Says at regular intervals how far a long run has come, on standard error: standard output has only its results."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

EVERY_S = 30.0

Reached = Callable[[str], object]
"""Is told how far a run has come. It is cheap, and may be called for every step."""


def unreported(_text: str) -> None:
    """Take the progress of a run that nobody watches."""


@contextmanager
def reported(name: str) -> Iterator[Reached]:
    """Yield a function whose latest text is printed every EVERY_S seconds, however long a single step takes."""
    begun, latest, ended = time.monotonic(), "starting", threading.Event()

    def reached(text: str) -> None:
        nonlocal latest
        latest = text

    def report() -> None:
        while not ended.wait(EVERY_S):
            print(f"{name}, after {time.monotonic() - begun:.0f} s: {latest}", file=sys.stderr, flush=True)

    thread = threading.Thread(target=report, name="progress", daemon=True)
    thread.start()
    try:
        yield reached
    finally:
        ended.set()
        thread.join()
