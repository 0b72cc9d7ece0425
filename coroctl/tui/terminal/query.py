"""Ask the terminal, once, for its background and for truecolor: ssh passes neither on.

`ask` sends the question before Textual is imported, which takes longer than most answers. `answer` waits for at most
WAIT_S since then. `Sieve` removes later replies, so that they are not taken for keys.
"""

from __future__ import annotations

import atexit
import os
import re
import select
import sys
import termios
import time
from typing import Final, NamedTuple

WAIT_S: Final = 0.1
QUESTION: Final = "\x1b]11;?\x1b\\\x1b[48;2;1;2;3m\x1bP$qm\x1b\\\x1b[m\x1b[c"
"""What is your background? Do you keep this colour as it is? Who are you? Every terminal answers the last one."""
_BACKGROUND: Final = re.compile("\x1b]11;rgba?:([0-9a-fA-F]+)/([0-9a-fA-F]+)/([0-9a-fA-F]+)")
_KEPT: Final = re.compile("\x1bP1\\$r[^\x1b]*48[:;]2[:;]+1[:;]2[:;]3")
_LAST: Final = re.compile("\x1b\\[\\?[\\d;]*c")
_ANSWERS: Final = re.compile(f"\x1b]11;[^\x07\x1b]*(?:\x07|\x1b\\\\)|\x1bP[01]\\$r[^\x1b]*\x1b\\\\|{_LAST.pattern}")
_BEGUN: Final = re.compile("\x1b(?:][^\x07\x1b]*|P[^\x1b]*|\\[(?:\\?[\\d;]*)?)\x1b?\\Z")


class Answer(NamedTuple):
    """The terminal's reply."""

    light: bool | None = None
    """Whether its background is light; None if it did not report it."""
    truecolor: bool = False


class _Question:
    """The question that was sent, and what has been read since."""

    def __init__(self) -> None:
        self.sent_at = 0.0
        self.before: list[object] | None = None
        self.read = ""


_question = _Question()


def ask() -> None:
    """Send the question. Until `answer` is called, the terminal does not echo."""
    if _question.sent_at or os.environ.get("TERM") == "linux":  # its background is known, and it has 16 colours
        return
    try:
        _question.before = list(termios.tcgetattr(0))
        quiet = termios.tcgetattr(0)
        quiet[3] &= ~(termios.ECHO | termios.ICANON)
        termios.tcsetattr(0, termios.TCSANOW, quiet)
    except termios.error:
        return
    atexit.register(answer)  # an unread reply would be typed into the shell
    _question.sent_at = time.monotonic()
    sys.stdout.write(QUESTION)
    sys.stdout.flush()


def answer() -> Answer:
    """Return what the terminal has answered in time. What was typed meanwhile is kept for `typed_ahead`."""
    if _question.before is None:
        return Answer()
    end = _question.sent_at + WAIT_S
    while not _LAST.search(_question.read) and select.select([0], [], [], max(end - time.monotonic(), 0))[0]:
        data = os.read(0, 4096)
        if not data:
            break
        _question.read += data.decode(errors="replace")
    _restore()
    return understood(_question.read)


def understood(text: str) -> Answer:
    """Parse the terminal's reply."""
    found = _BACKGROUND.search(text)
    shares = [int(part, 16) / (16 ** len(part) - 1) for part in found.groups()] if found else []
    light = (
        sum(share * weight for share, weight in zip(shares, (0.3, 0.59, 0.11), strict=True)) > 0.5 if shares else None
    )
    return Answer(light, _KEPT.search(text) is not None)


def _restore() -> None:
    if _question.before is not None:
        termios.tcsetattr(0, termios.TCSANOW, _question.before)  # type: ignore[arg-type]
        _question.before = None


def typed_ahead() -> str:
    """Return, once, what was read beside the answers."""
    text, _question.read = _question.read, ""
    return text


class Sieve:
    """Removes answers from what the terminal sends, also if they come in two parts."""

    def __init__(self) -> None:
        self._begun = ""

    def rest(self, text: str) -> str:
        """Return what was typed."""
        text = _ANSWERS.sub("", self._begun + text)
        begun = _BEGUN.search(text)
        self._begun = begun[0] if begun else ""
        return text[: begun.start()] if begun else text
