"""Show text in the user's pager, as git and systemctl do."""

from __future__ import annotations

import math
import os
import shutil
import signal
import subprocess
import sys

_CANNOT_RUN = (126, 127)
"""The shell's exit codes for a program that is not executable, or not there."""


def may_style() -> bool:
    """Return whether `show` can take bold text. Of the pagers, only less is known to pass it on."""
    program = _command().partition(" ")[0].rpartition("/")[2]
    return _is_terminal() and not os.environ.get("NO_COLOR") and program in {"", "less"}


def show(text: str) -> None:
    """Show the text in the pager, and wait until that is closed. Print it if there is none."""
    command = _command()
    if not command or _page(command, text) in _CANNOT_RUN:
        print(text, end="", flush=True)


def show_if_long(text: str) -> None:
    """Like `show`, but print a text that fits the screen, whatever the pager would do with it."""
    columns, rows = shutil.get_terminal_size()
    if sum(max(math.ceil(len(line) / columns), 1) for line in text.splitlines()) < rows:
        print(text, end="", flush=True)
    else:
        show(text)


def _is_terminal() -> bool:
    return sys.stdout is not None and sys.stdout.isatty() and os.environ.get("TERM", "") not in {"", "dumb"}


def _command() -> str:
    """Return the pager as a shell command, or "" for none."""
    command = os.environ.get("PAGER", "less" if shutil.which("less") else "").strip()
    return command if _is_terminal() and command != "cat" else ""


def _page(command: str, text: str) -> int:
    # R passes styles on, F quits if the text fits the screen, and X leaves the text there, to be copied.
    environment = {**os.environ, "LESS": f"-R {os.environ.get('LESS', '-FX')}"}
    if sys.stdout.encoding == "utf-8":
        environment.setdefault("LESSCHARSET", "utf-8")
    if os.environ.get("SUDO_USER"):  # Permission to read a text as root is no permission to open a shell.
        environment["LESSSECURE"] = "1"
    data = text.encode(sys.stdout.encoding, "backslashreplace")
    # Ctrl-C is the pager's: it ends a search. If coroctl ended, the shell and the pager would share the terminal.
    former = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        words = ["/bin/sh", "-c", f"trap : INT; {command}"]
        return subprocess.run(words, input=data, env=environment, check=False).returncode
    finally:
        signal.signal(signal.SIGINT, former)
