"""One run of pytest for the soak: starts it, follows its steps, prints the progress, and stops it when told to."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from coroctl.lab import lifecycle
from tests.soak.plugin import LEFT_OUT, STEPS

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import BinaryIO

    from tests.soak.ledger import Ledger

_LOOK_S = 0.2
_QUIET_S = 60
"""After so long without a line, the tests that are running are named."""
_STOP_S = 60


@dataclass
class Run:
    """What has become of the tests of one run."""

    tests: list[str] = field(default_factory=list)
    """Those that were to run."""
    passed_before: int = 0
    outcomes: dict[str, str] = field(default_factory=dict)
    """passed, skipped, failed or violated; the soak makes a failed test unsteady if it passes alone."""
    reports: dict[str, str] = field(default_factory=dict)
    stopped: bool = False
    trouble: str = ""
    """Why tests could not be run."""

    def those(self, *outcomes: str) -> list[str]:
        return [test for test, outcome in self.outcomes.items() if outcome in outcomes]

    @property
    def unreached(self) -> list[str]:
        return [test for test in self.tests if test not in self.outcomes]


def run_pytest(top: Path, words: Sequence[str], ledger: Ledger, must_stop: Callable[[Run], bool]) -> Run:
    """Run pytest with these arguments, without the tests that have passed, until it ends or ``must_stop`` says so."""
    with tempfile.TemporaryDirectory(prefix="coroctl-soak-") as scratch:
        folder = Path(scratch)
        (folder / LEFT_OUT).write_text(json.dumps(ledger.passed()))
        command = [sys.executable, "-m", "pytest", "-p", "tests.soak.plugin", f"--soak={folder}", *words]
        with (folder / STEPS).open("w+b") as steps, (folder / "output").open("w") as output:
            follower = _Follower(steps, ledger)
            process = subprocess.Popen(command, cwd=top, stdin=subprocess.DEVNULL, stdout=output, process_group=0)
            try:
                while not _ends_within(process, _LOOK_S) and not must_stop(follower.run):
                    follower.look()
            finally:
                follower.look()
                follower.run.stopped = process.poll() is None
                if follower.run.stopped:
                    _stop(process)
                follower.look(only_violations=follower.run.stopped)
        run = follower.run
        if not run.stopped and not run.trouble and not _is_explained(run, process.returncode):
            last_words = (folder / "output").read_text(errors="replace")[-6000:]
            run.trouble = f"pytest ended with code {process.returncode}\n{last_words}"
        return run


def _is_explained(run: Run, code: int) -> bool:
    """Return whether every test has ended, and their outcomes account for pytest's exit code."""
    if run.those("failed", "violated"):
        return not run.unreached and code == pytest.ExitCode.TESTS_FAILED
    return not run.unreached and code in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)


def _ends_within(process: subprocess.Popen[bytes], seconds: float) -> bool:
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None


def _stop(process: subprocess.Popen[bytes]) -> None:
    """Interrupt pytest as Ctrl-C does, and remove the labs that it leaves."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGINT)
        _ends_within(process, _STOP_S)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    if os.geteuid() == 0 and lifecycle.plans():
        lifecycle.gc()


class _Follower:
    def __init__(self, steps: BinaryIO, ledger: Ledger) -> None:
        self.run = Run()
        self._steps = steps
        self._ledger = ledger
        self._rest = b""
        self._running: dict[str, float] = {}
        self._violated: set[str] = set()
        self._spoke = time.monotonic()

    def look(self, *, only_violations: bool = False) -> None:
        """Take the new steps. After an interruption, other failures say nothing about the tests."""
        *lines, self._rest = (self._rest + self._steps.read()).split(b"\n")
        for step in map(json.loads, lines):
            if step["step"] == "violated" or not only_violations:
                self._take(step)
        now = time.monotonic()
        if now - self._spoke > _QUIET_S:
            for test, began in self._running.items():
                self._say("running", now - began, test)

    def _take(self, step: dict[str, Any]) -> None:
        if step["step"] == "collected":
            if not self.run.tests and step["tests"]:  # each of pytest's processes reports the same
                print(f"{len(step['tests'])} to run, {step['passed_before']} have passed before", flush=True)
            self.run.tests, self.run.passed_before = step["tests"], step["passed_before"]
            self.run.trouble = "\n".join(f"cannot collect {error}" for error in step["errors"])
        elif step["step"] == "violated":
            self._violated.add(step["test"])
            self.run.outcomes[step["test"]], self.run.reports[step["test"]] = "violated", step["report"]
            self._ledger.keep_failure(step["test"], step["report"])
        elif step["step"] == "began":
            self._running[step["test"]] = time.monotonic()
        else:
            self._end(step["test"], step["outcome"], step["seconds"], step["report"])

    def _end(self, test: str, outcome: str, seconds: float, report: str) -> None:
        del self._running[test]
        outcome = "violated" if test in self._violated else outcome
        self.run.outcomes[test], self.run.reports[test] = outcome, report
        if outcome == "passed":
            self._ledger.note_passed(test)
        if outcome in ("passed", "skipped"):
            self._say(outcome, seconds, test)
        else:
            self._say(outcome.upper(), seconds, f"{test}\n    see {self._ledger.keep_failure(test, report)}")

    def _say(self, what: str, seconds: float, test: str) -> None:
        self._spoke = time.monotonic()
        count = f"{len(self.run.outcomes)}/{len(self.run.tests)}"
        print(f"{count:>9} {what:<8} {seconds:4.0f} s  {test}", flush=True)
