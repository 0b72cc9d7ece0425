"""Keep the process alive until work that must not be cut off, such as a drill, has been wound up."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_running: dict[threading.Event, Callable[[], object]] = {}


@contextmanager
def work(stop: Callable[[], object]) -> Iterator[None]:
    """Make `wind_up` call `stop`, and wait for the end of this block."""
    ended = threading.Event()
    _running[ended] = stop
    try:
        yield
    finally:
        del _running[ended]
        ended.set()


def stop() -> bool:
    """Ask all work to stop. Return True if there is any."""
    found = _running.copy()
    for ask in found.values():
        ask()
    return bool(found)


def wind_up() -> None:
    """Stop all work, and block until it has ended."""
    stop()
    for ended in _running.copy():
        ended.wait()
