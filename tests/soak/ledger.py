"""What the soak keeps about one state of the checkout, in .soak/: the tests that have passed, and why others failed."""

from __future__ import annotations

import hashlib
import re
import subprocess
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path


def commit(top: Path) -> str:
    """Return the commit that is checked out; "" outside a repository."""
    return _git(top, "rev-parse", "HEAD").decode().strip()


def state(top: Path) -> str:
    """Return a name for the files as they are: the commit, and a digest of what is not committed.

    Outside a repository the name is new each time, so that nothing counts as passed.
    """
    head = commit(top)
    if not head:
        return f"unknown-{time.time_ns()}"
    changes = _git(top, "diff", "--binary", "--no-ext-diff", "HEAD")
    for name in filter(None, _git(top, "ls-files", "-z", "--others", "--exclude-standard").split(b"\0")):
        file = top / name.decode(errors="surrogateescape")
        changes += name + (file.read_bytes() if file.is_file() else b"")
    return head[:12] + (f"-{hashlib.sha256(changes).hexdigest()[:8]}" if changes else "")


def _git(top: Path, *words: str) -> bytes:
    try:
        answer = subprocess.run(["git", *words], cwd=top, capture_output=True, check=False)
    except FileNotFoundError:
        return b""
    return b"" if answer.returncode else answer.stdout


class Ledger:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "failures").mkdir(parents=True, exist_ok=True)
        self._passed = folder / "passed"
        self._passed.touch()

    def passed(self) -> list[str]:
        return self._passed.read_text().splitlines()

    def note_passed(self, test: str) -> None:
        with self._passed.open("a") as file:
            file.write(f"{test}\n")

    def keep_failure(self, test: str, report: str) -> Path:
        """Add a report to those of the test, and return their file."""
        file = self.folder / "failures" / f"{re.sub(r'[^A-Za-z0-9_.]+', '-', test.removeprefix('tests/'))[-200:]}.txt"
        with file.open("a", errors="replace") as kept:
            kept.write(f"======== {test}, {time.strftime('%F %T')}\n{report}\n")
        return file
