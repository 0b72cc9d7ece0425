"""Run another program for its output, with a time limit."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence

from coroctl.errors import CoroctlError


class ProgramFailed(CoroctlError):
    """The program is missing, failed, or did not end in time."""


class ProgramSilent(ProgramFailed):
    """The program did not end in time."""


def output(argv: Sequence[str], timeout_s: float, *, good_codes: tuple[int, ...] = (0,)) -> str:
    """Return the program's stdout. Raises ProgramFailed with the last line of stderr, or ProgramSilent."""
    ended = run(argv, timeout_s)
    if ended.returncode not in good_codes:
        said = ended.stderr.strip().splitlines() or [f"exit code {ended.returncode}"]
        raise ProgramFailed(f"{argv[0]}: {said[-1]}")
    return ended.stdout


def run(argv: Sequence[str], timeout_s: float) -> subprocess.CompletedProcess[str]:
    """Return how the program has ended. Raises ProgramFailed if it cannot be started, or ProgramSilent."""
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}
    try:
        return subprocess.run(
            list(argv),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=max(timeout_s, 0.01),
            check=False,
            env=environment,
        )
    except FileNotFoundError:
        raise ProgramFailed(f"{argv[0]} is not installed") from None
    except OSError as error:
        raise ProgramFailed(f"{argv[0]}: {error.strerror}") from error
    except subprocess.TimeoutExpired:
        raise ProgramSilent(f"{argv[0]} did not answer in {timeout_s:.1f} s") from None
