"""Pass SIGINT, SIGTERM and SIGHUP on to the change that a command is carrying out."""

from __future__ import annotations

import os
import signal
import threading
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

    from coroctl.control.interruption import Interruption

_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@contextmanager
def forward_signals(interruption: Interruption) -> Iterator[None]:
    """Turn the signals into requests to stop. A signal that is not deferred has its usual effect."""
    numbers = _SIGNALS if threading.current_thread() is threading.main_thread() else ()  # No other may set a handler.
    # Under nohup, a hang-up must not stop the work.
    former = {number: handler for number in numbers if (handler := signal.getsignal(number)) is not signal.SIG_IGN}

    def handle_signal(number: int, _frame: FrameType | None) -> None:
        if interruption.request():
            with suppress(OSError):  # `print` is not reentrant.
                os.write(2, f"\ncoroctl: stopping; wait until {interruption.awaited}\n".encode())
        else:
            signal.signal(number, former[signal.Signals(number)])
            signal.raise_signal(number)

    try:
        for number in former:
            signal.signal(number, handle_signal)
        yield
    finally:
        for number, handler in former.items():
            signal.signal(number, handler)
