"""Keep the process alive until work that must not be cut off, such as a drill or a handover, has been wound up."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_running: dict[threading.Event, Callable[[], bool]] = {}


@contextmanager
def work(stop: Callable[[], bool]) -> Iterator[None]:
    """Make `wind_up` call `stop` and, if that returns True, wait for the end of this block."""
    ended = threading.Event()
    _running[ended] = stop
    try:
        yield
    finally:
        del _running[ended]
        ended.set()


def stop() -> list[threading.Event]:
    """Ask all work to stop. Return the end of each piece that must be waited for."""
    return [ended for ended, ask in _running.copy().items() if ask()]


def wind_up() -> None:
    """Stop all work, and block until the process may end."""
    for ended in stop():
        ended.wait()
