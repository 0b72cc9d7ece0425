"""Runs `node_check` on this node again and again, and reports when the result has changed for good (services.md).

An unchanged result is no event, so it costs the core and the heartbeats nothing.

After a start of the daemon, a standby cannot become master before its first success. A master keeps its role unless the
check fails.

Without `node_check_fall`, the pause between runs is halved while a new result is being confirmed.
"""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.programs.left_behind import LeftBehind
from coroctl.daemon.service.checks import Check, Outcome, Result
from coroctl.daemon.system.clock import now_us
from coroctl.decision.events import NodeChecked
from coroctl.decision.lease_types import Reason

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.conf.cluster import ListenerConf
    from coroctl.daemon.system.worker_thread import Tasks
    from coroctl.decision.events import Event

FALL = 3
"""Failures in a row after which a node fails the check, without `node_check_fall`."""
RISE = 2
"""Successes in a row after which it passes again. The number doubles each time that it fails within FLAPPING_S."""
HIGHEST_RISE = 32
FLAPPING_S = 60.0


class Verdict(NamedTuple):
    """The result that counts, and the latest results that contradict it."""

    reason: Reason | None = Reason.CHECK_PENDING
    against: int = 0
    succeeded: bool = False
    """Whether those results are successes."""
    flaps: int = 0
    """How often in a row the node has failed again within FLAPPING_S."""
    passed_at: float | None = None
    """When the node last began to pass after it had failed."""

    def after(self, reason: Reason | None, now: float, fall: int = FALL, rise: int = RISE) -> Verdict:
        """Return the verdict after one more run of the check. `reason` is None for a success."""
        if reason is self.reason:
            return self._replace(against=0)
        succeeded = reason is None
        against = self.against + 1 if succeeded is self.succeeded else 1
        needed = 1 if self.reason is Reason.CHECK_PENDING else min(rise << self.flaps, HIGHEST_RISE)
        if against < (needed if succeeded else fall):
            return self._replace(against=against, succeeded=succeeded)
        if succeeded:
            return Verdict(None, flaps=self.flaps, passed_at=None if self.reason is Reason.CHECK_PENDING else now)
        if self.reason not in (None, Reason.CHECK_PENDING):  # it fails in another way now
            return Verdict(reason, flaps=self.flaps)
        flaps = self.passed_at is not None and now - self.passed_at < FLAPPING_S
        return Verdict(reason, flaps=self.flaps + 1 if flaps else 0)


class Wanted(NamedTuple):
    check: str = ""
    interval_s: float = 0
    timeout_s: float = 0
    selects: bool = False
    """`node_check_passes: one`: the answer "no" is normal for a standby."""
    fall: int | None = None
    rise: int = RISE

    @staticmethod
    def of(listener: ListenerConf) -> Wanted:
        if not listener.node_check:
            return Wanted()
        times = (listener.node_check_interval_ms / 1000, listener.node_check_timeout_ms / 1000)
        counts = (listener.node_check_fall, listener.node_check_rise)
        return Wanted(listener.node_check, *times, listener.node_check_passes == "one", *counts)

    def pause_s(self, took_s: float, *, confirming: bool) -> float:
        """Return the time until the next run. With `fall`, runs begin at a fixed rate, as keepalived's do."""
        if self.fall:
            return max(self.interval_s - took_s, 0)
        return self.interval_s / 2 if confirming else self.interval_s


class NodeCheck:
    def __init__(self, tasks: Tasks, post_event: Callable[[Event], None], changed: Callable[[str], None]) -> None:
        """`changed` gets the error with which the check has begun to fail, or "" when it no longer does."""
        self._tasks = tasks
        self._post_event = post_event
        self._changed = changed
        self._wanted = Wanted()
        self._task: asyncio.Task[None] | None = None
        self._verdict = Verdict(None)
        self.left_behind = LeftBehind()
        self.error = ""
        """The latest error, while the node fails the check."""
        self.failing_s = 0.0
        """How long ago the first of the runs began that have failed in a row."""
        self.failing_since = 0
        """If the latest run has failed: when the last one passed, on the daemon's clock. Otherwise 0."""
        self.is_unusable = False
        """True if that error says nothing about the node's health: the check itself cannot be run."""
        self.owes_success = False
        """True from `run_again` until a later run has passed."""

    def configure(self, wanted: Wanted) -> None:
        """Use other settings. The verdict of the former check counts until the new one has contradicted it."""
        if wanted == self._wanted:
            return
        if self._task is not None:
            self._task.cancel()
        if wanted.check != self._wanted.check:
            self.left_behind = LeftBehind()
        if not wanted.check or not self._wanted.check:
            self.error, self.failing_since = "", 0
            self.owes_success = False
            self._conclude(Verdict() if wanted.check else Verdict(None))
        self._wanted = wanted
        self._task = self._tasks.begin(self._repeat(wanted)) if wanted.check else None

    def run_again(self) -> None:
        """Begin a run now, since the host may have changed. The verdict stands until it is contradicted."""
        if self._task is not None:
            self._task.cancel()
            self.owes_success = True
            self._task = self._tasks.begin(self._repeat(self._wanted))

    @property
    def reason(self) -> Reason | None:
        """The result that counts."""
        return self._verdict.reason

    def begin_anew(self) -> None:
        """Forget the failures so far. The node passes until it has failed as often as the settings allow."""
        if self._task is None:
            return
        self._task.cancel()
        if self.reason is Reason.CHECK_FAILED and not self.failing_since:
            self._changed("")
        self.error = ""
        self._conclude(Verdict(None))
        self._task = self._tasks.begin(self._repeat(self._wanted))

    async def _repeat(self, wanted: Wanted) -> None:
        check = Check("node_check", wanted.check, self.left_behind, anyhow=True)
        first_failure: float | None = None
        passed_at = self.failing_since or now_us()
        while True:
            begun = time.monotonic()
            result = await check.run(wanted.timeout_s)
            first_failure = None if result.outcome is Outcome.YES else first_failure or begun
            if result.outcome is Outcome.YES:
                self.owes_success = False
            passed_at = passed_at if first_failure else now_us()
            self.failing_since = passed_at if first_failure else 0
            self.failing_s = time.monotonic() - first_failure if first_failure else 0.0
            former = self._verdict.reason
            verdict = self._verdict.after(_reason(result, wanted), time.monotonic(), wanted.fall or FALL, wanted.rise)
            has_failed = verdict.reason not in (None, Reason.CHECK_PENDING)
            self.error = (result.text or self.error) if has_failed else ""
            if result.text:
                self.is_unusable = result.outcome is Outcome.UNUSABLE
            if (verdict.reason is Reason.CHECK_FAILED) != (former is Reason.CHECK_FAILED):
                self._changed("" if former is Reason.CHECK_FAILED else self.error)
            self._conclude(verdict)
            await asyncio.sleep(wanted.pause_s(time.monotonic() - begun, confirming=verdict.against > 0))

    def _conclude(self, verdict: Verdict) -> None:
        former, self._verdict = self._verdict, verdict
        if verdict.reason is not former.reason:
            self._post_event(NodeChecked(verdict.reason))


def _reason(result: Result, wanted: Wanted) -> Reason | None:
    if result.outcome is Outcome.YES:
        return None
    return Reason.NOT_SELECTED if wanted.selects and result.outcome is Outcome.NO else Reason.CHECK_FAILED
