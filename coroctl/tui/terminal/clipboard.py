"""Copy to the clipboard of the user's terminal by an escape sequence (OSC 52), which also works over SSH.

A terminal does not say whether it has taken the text. By default tmux ignores the sequence, but sends it itself when it
is asked to. GNU screen does not know it, but passes on the content of short device control strings.
"""

from __future__ import annotations

import base64
import subprocess
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

TMUX = ("tmux", "load-buffer", "-w", "-")
ANSWER_S: Final = 2
MOST_BYTES: Final = 74_000
"""Keeps the sequence below 100,000 bytes. A terminal silently drops one that exceeds its limit."""
PIECE: Final = 200
"""Bytes in one string for GNU screen, which prints whatever exceeds its buffer."""


def fitting(text: str) -> str:
    """Return as much of the text as can be sent, in whole lines if possible."""
    data = text.encode(errors="replace")
    if len(data) > MOST_BYTES:
        data = data[: data.rfind(b"\n", 0, MOST_BYTES) + 1 or MOST_BYTES]
    return data.decode(errors="ignore")


def may_be_tmux(environment: Mapping[str, str]) -> bool:
    """Only TERM survives ssh and sudo, and tmux shares two of its values with GNU screen."""
    term = environment.get("TERM", "")
    return "STY" not in environment and (term.startswith("tmux") or term in ("screen", "screen-256color"))


def sequence(text: str, environment: Mapping[str, str]) -> str:
    """Return the sequence that makes the terminal copy the text; in both forms if the multiplexer is not known."""
    plain = f"\x1b]52;c;{base64.b64encode(text.encode()).decode()}\a"
    if "STY" not in environment and not environment.get("TERM", "").startswith("screen"):
        return plain
    wrapped = "".join(f"\x1bP{plain[at : at + PIECE]}\x1b\\" for at in range(0, len(plain), PIECE))
    return wrapped + plain if may_be_tmux(environment) else wrapped


def by_tmux(text: str) -> bool:
    """Put the text into tmux's buffer, and have tmux send it on. Returns whether tmux has taken it. Blocks."""
    try:
        subprocess.run(TMUX, input=text.encode(), capture_output=True, timeout=ANSWER_S, check=True)
    except (OSError, subprocess.SubprocessError):
        return False
    return True
