"""Restore the terminal however the console ends, and do other things that Textual leaves to the application.

Textual 8.2 does not handle SIGTERM and SIGHUP, its input thread spins when the terminal has gone, and its event loop
blocks while the terminal does not read. What must work even then runs on a thread of its own or in a signal handler.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import select
import signal
import sys
import termios
import threading
from typing import TYPE_CHECKING, Final

from coroctl.tui.terminal import query, unfinished

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

GRACE_S: Final = 2.0
"""Seconds that an orderly exit may take after a signal; then the process ends at once."""
SLOW_FPS: Final = "15"
"""Maximum of frames per second over SSH; Textual's default is 60."""
RESTORE_TITLE: Final = "\x1b[23;2t"
LEAVE: Final = b"\x1b[?1000l\x1b[?1003l\x1b[?1006l\x1b[?2004l\x1b[?1049l\x1b[?25h" + RESTORE_TITLE.encode()
"""Switch off mouse and bracketed paste, leave the alternate screen, show the cursor, give the window its title back."""
_WAITING: Final = b"coroctl: stopping; wait until the switchover has ended\r\n"


def is_terminal() -> bool:
    """Return True if input and output are a terminal that can do more than print."""
    return sys.stdin.isatty() and sys.stdout.isatty() and os.environ.get("TERM", "dumb") not in ("", "dumb")


def suit_the_line() -> None:
    """Lower the frame rate over SSH, unless the user has set one, and ask the terminal for its colours.

    Call this before Textual is imported: then it reads the variable, and the answer comes meanwhile.
    """
    if os.environ.get("SSH_CONNECTION"):
        os.environ.setdefault("TEXTUAL_FPS", SLOW_FPS)
    if is_terminal():
        query.ask()


def settings() -> list[object] | None:
    """Return the terminal's settings, to be restored later; None if there is no terminal."""
    try:
        return list(termios.tcgetattr(0))
    except (termios.error, OSError, ValueError):
        return None


def end_on_signals(end: Callable[[int], object], before: list[object] | None) -> None:
    """On SIGTERM, SIGHUP or SIGINT, call ``end`` with the exit code. Must be called in the running loop.

    If the loop is blocked because the terminal does not read, the process still ends after GRACE_S seconds, with the
    terminal's settings restored from `before`. Only `unfinished` work keeps it alive for longer.
    """
    loop = asyncio.get_running_loop()

    def come(number: int, _frame: FrameType | None) -> None:
        code = 0 if number == signal.SIGINT else 128 + number  # SIGINT is like the key Ctrl-C.
        unfinished.stop()  # No handover may begin while the loop is on its way out.
        with contextlib.suppress(RuntimeError):  # the loop has ended already
            loop.call_soon_threadsafe(end, code)
        last = threading.Timer(GRACE_S, _end_at_once, (code, before))
        last.daemon = True
        last.start()

    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, come)


def _end_at_once(code: int, before: list[object] | None) -> None:
    """Restore the terminal as far as possible without waiting for it, and end the process."""
    with contextlib.suppress(OSError):
        os.set_blocking(1, False)
        os.write(1, LEAVE + (_WAITING if unfinished.stop() else b""))
    with contextlib.suppress(OSError, termios.error):
        os.set_blocking(1, True)
        if before is not None:
            termios.tcsetattr(0, termios.TCSANOW, before)  # type: ignore[arg-type]
    unfinished.wind_up()
    os._exit(code)


def end_with_terminal() -> None:
    """End the process as soon as the terminal hangs up: then there is no terminal to restore.

    On macOS, poll does not support terminals, so SIGHUP alone ends the process.
    """
    if sys.platform == "linux":
        threading.Thread(target=_await_hang_up, name="watches the terminal", daemon=True).start()


def _await_hang_up() -> None:
    poll = select.poll()
    poll.register(0, 0)  # poll always reports hang-up and error
    poll.poll()
    unfinished.wind_up()
    os._exit(128 + signal.SIGHUP)
