"""Runs commands and tests on Debian 13, each time on a fresh system on which this checkout's .deb is installed."""

from __future__ import annotations

import os
import shutil
import subprocess
from contextlib import ExitStack
from typing import IO, TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.interpreter import command
from coroctl.lab import installation
from coroctl.lab.host.run import attempt
from tests import violation_exit
from tests.debian13 import bootstrap, plugin
from tests.debian13.bootstrap import TOP, VENV, WHEELS
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

_CHECKOUT = "/srv/coroctl"
_PACKAGE_S = 1200

_INSTALL = f"""\
cp -a /mnt {_CHECKOUT}
cd {_CHECKOUT}
ln -sfn {VENV} .venv
said=$(apt install -y ./dist/coroctl_*.deb 2>&1 </dev/null) || {{ echo "$said" >&2; exit 1; }}
exec "$@"
"""

_PYTEST = (
    *("env", f"PYTHONPATH={_CHECKOUT}:{_CHECKOUT}/bindings:{_CHECKOUT}/widgets"),
    *("PIP_NO_INDEX=1", f"PIP_FIND_LINKS={WHEELS}"),
    *(f"{VENV}/bin/python", "-m", "pytest", "-v", "-p", plugin.__name__, "-p", violation_exit.__name__),
)


def build_packages(copy: Path) -> None:
    """Build the packages as `make packages` does, in a copy of this checkout, so that its dist/ stays as it is."""
    shutil.copytree(TOP, copy, ignore=shutil.ignore_patterns(".git", ".venv", "dist", ".*_cache", "__pycache__"))
    (copy / ".venv").symlink_to(TOP / ".venv")
    built = attempt([str(copy / "scripts/package")], timeout_s=_PACKAGE_S)
    if built.returncode:
        raise LabError(f"scripts/package failed:\n{built.stderr}")


def run(built: Path, words: Sequence[str], *, output: IO[str] | None = None) -> int:
    """Run a command in a copy of the folder of `build_packages`, and return its exit code.

    Whatever it has started ends with it, or with this process.
    """
    root = bootstrap.root()
    with ExitStack() as stack:
        stack.callback(os.close, installation.hold(root))
        theirs, ours = os.pipe()
        with open(theirs, "rb"), open(ours, "wb"):  # noqa: PTH123 - file descriptors
            arguments = (str(theirs), str(root), str(built), "sh", "-ec", _INSTALL, "sh", *words)
            keeper = subprocess.Popen(
                command("tests.debian13.keeper", *arguments),
                pass_fds=[theirs],
                stdout=output,
                stderr=output,
                start_new_session=True,  # A signal for the caller's process group must leave it time to clean up.
            )
            stack.callback(keeper.wait)
            return keeper.wait()


def run_tests(built: Path, log: Path, *arguments: str) -> None:
    """Run pytest there, and print what it printed. Fail unless tests ran and all of them passed."""
    with log.open("w") as output:
        try:
            code = run(built, [*_PYTEST, *arguments], output=output)
        finally:
            print(log.read_text(errors="replace"))
    must_hold(code != violation_exit.VIOLATED, "a safety violation on Debian 13; see the output of pytest there")
    assert code != plugin.SKIPPED, "a test was skipped on Debian 13"
    assert code == 0, f"pytest on Debian 13 ended with exit code {code}"
