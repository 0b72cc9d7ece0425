"""Runs the stages of a tier, repeats each failed test once, and notes every outcome in the ledger."""

from __future__ import annotations

import math
import subprocess
import time
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

import pytest

from tests.runner import pytest_run
from tests.runner.checkout import Checkout
from tests.runner.ledger import BAD, FOLDER, GOOD, Entry, Ledger, Outcome, file_of
from tests.runner.nearness import nearest_first
from tests.runner.plugin import Queue
from tests.runner.summary import sum_up

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from tests.runner.pytest_run import Follower, Run
    from tests.runner.tiers import Lane, Tier

_LOOK_S = 0.2
_PROGRESS_S = 30
"""Seconds between two lines of progress."""
_PERSISTENT = 3
"""When this many tests have failed twice, something is broken, and no further test is repeated."""


class Deadlines(NamedTuple):
    queue: float = math.inf
    """Tests are stopped at this moment, so that time is left to repeat those that have failed."""
    repetitions: float = math.inf

    @classmethod
    def of_ci(cls, began: float) -> Deadlines:
        return cls(began + 72 * 60, began + 80 * 60)


class Session:
    """One run of a tier. ``options`` are further arguments for pytest."""

    def __init__(self, top: Path, tier: Tier, options: Sequence[str], clock: Callable[[], float] = time.time) -> None:
        self._top = top
        self._tier = tier
        self._options = options
        self._clock = clock
        self._began = time.time()
        """Identifies the run in the ledger."""
        self._clock_at_start = clock()
        self._progress_due_s: float = _PROGRESS_S
        self._ledger = Ledger(top / FOLDER)
        self._checkout = Checkout(top)
        self._inputs = self._checkout.inputs()
        standing = self._ledger.standing(self._inputs) if tier.resumes else {}
        self._failed_before = {test for test, outcome in standing.items() if outcome is Outcome.FAILED}
        self._settled = {test: outcome for test, outcome in standing.items() if outcome in GOOD}
        self._settled |= dict.fromkeys(self._ledger.violations(), Outcome.VIOLATED)
        self._runs: dict[Lane, Run] = {}
        self._persistent = 0

    def collect(self) -> bool:
        """Let pytest list the tests that would run, in their order. Return whether all files could be collected."""
        codes = set()
        for lane in self._tier.lanes:
            print(f"{lane.name}: {lane.about}", flush=True)
            with pytest_run.prepared(lane, self._queue(lane), self._options) as (command, _):
                codes.add(subprocess.run(command, cwd=self._top, check=False).returncode)
        return codes - {pytest.ExitCode.NO_TESTS_COLLECTED} == {pytest.ExitCode.OK}

    def run(self, deadlines: Deadlines) -> bool:
        """Run what the deadlines leave time for, and print the summary. Return whether nothing has failed."""
        self._ledger.forget_old()
        try:
            for stage in self._tier.stages:
                if not self._must_stop(deadlines.queue):
                    self._run_stage(stage, deadlines.queue)
                    self._repeat_failures(stage, deadlines.repetitions)
        finally:  # also after Ctrl-C
            green = sum_up(self._tier, self._runs, self._settled, self._ledger)
        return green

    def _queue(self, lane: Lane) -> Queue:
        texts = {file: self._checkout.text(file) for file in self._inputs if file.startswith(f"{lane.folder}/")}
        near = nearest_first(texts, self._checkout.changes()) if lane.nearest_first else []
        seconds = {test: entry.seconds for test, entry in self._ledger.last_passes().items()}
        return Queue(list(self._settled), list(lane.first), near, seconds if lane.by_file else None)

    def _run_stage(self, lanes: Sequence[Lane], deadline: float) -> None:
        with ExitStack() as stack:
            followers = []
            for lane in lanes:
                print(f"{lane.name}: {lane.about}", flush=True)
                words = (*_side_by_side(lane), *self._options)
                started = pytest_run.started(self._top, lane, self._queue(lane), words, self._keep)
                followers.append(stack.enter_context(started))
                self._runs[lane] = followers[-1].run
            self._follow(followers, deadline)

    def _repeat_failures(self, lanes: Sequence[Lane], deadline: float) -> None:
        failures = [(lane, test) for lane in lanes for test in self._runs[lane].those(Outcome.FAILED)]
        for lane, test in failures:
            if self._persistent == _PERSISTENT or self._must_stop(deadline):
                return
            run = self._runs[lane]
            if test in run.unrepeatable:
                continue
            others = [other for other in (*run.tests, *run.left_out) if other != test]
            alone = lane._replace(name="repeating alone", nice=0, quiet=False)
            words, keep = (file_of(test), *self._options), partial(self._keep_repetition, run)
            with pytest_run.started(self._top, alone, Queue(others, [], [], None), words, keep) as follower:
                self._follow([follower], deadline)
            self._persistent += run.outcomes[test] in BAD

    def _follow(self, followers: list[Follower], deadline: float) -> None:
        running = followers
        while running and not self._must_stop(deadline):
            running = [follower for follower in running if not _has_ended_after_a_look(follower)]
            self._show_progress(followers)

    def _show_progress(self, followers: list[Follower]) -> None:
        elapsed_s = self._clock() - self._clock_at_start
        if elapsed_s >= self._progress_due_s:
            self._progress_due_s = (elapsed_s // _PROGRESS_S + 1) * _PROGRESS_S
            counts = ", ".join(follower.progress for follower in followers)
            print(f"{elapsed_s / 60:5.1f} min  {counts}", flush=True)

    def _must_stop(self, deadline: float) -> bool:
        """A violation ends the run at once: nothing else matters until its cause is known."""
        return self._clock() > deadline or any(run.those(Outcome.VIOLATED) for run in self._runs.values())

    def _keep(self, run: Run, tests: list[str]) -> None:
        for test in tests:
            if run.outcomes[test] is Outcome.PASSED and test in self._failed_before:
                run.outcomes[test], run.reports[test] = Outcome.UNSTEADY, "E   it has failed in an earlier run"
        self._note(run, tests, attempt=1)

    def _keep_repetition(self, run: Run, repetition: Run, tests: list[str]) -> None:
        for test in tests:
            outcome = repetition.outcomes[test]
            if outcome is Outcome.PASSED:
                run.outcomes[test], run.seconds[test] = Outcome.UNSTEADY, repetition.seconds[test]
            elif outcome in BAD:
                run.outcomes[test], run.reports[test] = outcome, repetition.reports[test]
        self._note(run, tests, attempt=2)

    def _note(self, run: Run, tests: list[str], *, attempt: int) -> None:
        entries = []
        for test in tests:
            inputs = self._inputs.get(file_of(test), "")
            entries.append(Entry(self._began, self._tier.name, test, inputs, run.outcomes[test], run.seconds[test]))
            if run.outcomes[test] in BAD:
                self._ledger.keep_report(entries[-1], run.reports[test], attempt=attempt)
        self._ledger.note(entries)


def _has_ended_after_a_look(follower: Follower) -> bool:
    ended = follower.ends_within(_LOOK_S)
    follower.look()
    return ended


def _side_by_side(lane: Lane) -> tuple[str, ...]:
    """Return the options for pytest-xdist."""
    if lane.processes == 1:
        return ()
    spread = ("--dist=loadfile", "--no-loadscope-reorder") if lane.by_file else (f"--maxschedchunk={lane.chunk}",)
    return (f"--numprocesses={lane.processes}", *spread)
