"""Runs the host's programs to their end, and waits for conditions."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Sequence
from typing import IO, TypeVar

from coroctl.errors import LabError

T = TypeVar("T")


def run(argv: Sequence[str], *, stdin: str = "", timeout_s: float = 30) -> str:
    """Run a program to its end and return its stdout. LabError if it fails or outlives ``timeout_s``."""
    result = attempt(argv, stdin=stdin, timeout_s=timeout_s)
    if result.returncode:
        reason = result.stderr.strip() or f"exit code {result.returncode}"
        raise LabError(f"{' '.join(argv[:6])}: {reason}")
    return result.stdout


def attempt(argv: Sequence[str], *, stdin: str = "", timeout_s: float = 30) -> subprocess.CompletedProcess[str]:
    """Run a program as `run` does, but return its result whatever the exit code is: the caller judges it."""
    try:
        return subprocess.run(
            list(argv), input=stdin, capture_output=True, text=True, errors="replace", timeout=timeout_s, check=False
        )
    except FileNotFoundError:
        raise LabError(f"{argv[0]} is not installed") from None
    except subprocess.TimeoutExpired:
        raise LabError(f"{' '.join(argv[:6])}: timed out after {timeout_s:g} s") from None


def detach(argv: Sequence[str], handle: int, log: IO[bytes]) -> None:
    """Start a program that goes on without the caller, and inherits a file descriptor."""
    words, nothing = ["setsid", "--fork", *argv], subprocess.DEVNULL
    subprocess.run(words, pass_fds=[handle], stdin=nothing, stdout=log, stderr=log, check=True, cwd="/")


def until(condition: Callable[[], T | None], timeout_s: float, what: str, *, every_s: float = 0.05) -> T:
    """Call ``condition`` until it returns neither None nor False; return that. LabError with ``what`` if time is up."""
    deadline = time.monotonic() + timeout_s
    while True:
        answer = condition()
        if answer is not None and answer is not False:
            return answer
        if time.monotonic() >= deadline:
            raise LabError(f"timed out after {timeout_s:g} s waiting for {what}")
        time.sleep(every_s)
