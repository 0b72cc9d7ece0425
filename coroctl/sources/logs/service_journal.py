"""Read the service's journal on one node at a bounded cost, and know its last error.

A quiet service is followed. One that logs too much is only sampled, so that nothing has to read all of an access log.
systemd's lines about the units and the error have queries of their own, so that a flood does not hide them.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from coroctl.analysis.service_runs import LAG_S, Entry, failed_run, last_error
from coroctl.sources.logs.journalctl import WholeLines
from coroctl.sources.logs.service_lines import AS_JSON, entries_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from coroctl.analysis.service_runs import UnitError
    from coroctl.sources.logs.journalctl import Journalctl

BURST: Final = 200
BURST_S: Final = 100.0
"""A service that logs BURST entries in less time is sampled."""
SAMPLE: Final = 10
SAMPLE_S: Final = 5.0
"""The time between samples. If at most SAMPLE entries have come in it, the service is followed again."""
UNITS_S: Final = 30.0
"""How often the members are looked up."""
STEPS_PER_UNIT: Final = 20
LAST_OUTPUT: Final = 200
"""The error is searched in so many entries; a stack trace may follow it."""
MOST_FIRST: Final = 2000


def share_of(lines: int) -> int:
    """Return how many of a log's newest lines may be the service's: half of a few, and a tenth of many."""
    return min((lines + 1) // 2, max(lines // 10, 50), MOST_FIRST)


class ServiceJournal:
    def __init__(self, journalctl: Journalctl, clock: Callable[[], float] = time.monotonic) -> None:
        self.units = journalctl.service_units()
        self.error: UnitError | None = None
        self._journalctl = journalctl
        self._clock = clock
        self._units_due = clock() + UNITS_S
        self._cursor = ""
        self._newest = 0.0
        """The time of the entry at the cursor."""
        self._follower: WholeLines | None = None
        self._followed = 0
        self._followed_since = 0.0
        self._sample_due: float | None = None
        self._error_due: float | None = None
        self._steps: dict[str, Entry] = {}
        """systemd's newest entries about the units, by their cursors."""

    def first(self, count: int) -> list[Entry]:
        """Return the newest entries, and find the error."""
        if not self.units:
            return []
        self._steps = self._read(f"--lines={STEPS_PER_UNIT * len(self.units)}", *_of_systemd(self.units))
        found = self._read(f"--lines={count + 1}", *_all_of(self.units))
        entries = self._taken(found)
        self._find_error()
        return [_gap(entries[0]), *entries[1:]] if 0 < count < len(entries) else entries[:count]

    def more(self) -> list[Entry]:
        """Return new entries without waiting for any, and keep `error` current."""
        now = self._clock()
        if now >= self._units_due:
            self._look_up_units(now)
        if not self.units:
            return []
        if self._sample_due is None:
            entries = self._follow(now)
        else:
            entries = self._sample(now) if now >= self._sample_due else []
        if self._error_due is not None and now >= self._error_due:
            self._error_due = None
            self._find_error()
        if self._error_due is None and any(entry.step is not None for entry in entries):
            self._error_due = now + LAG_S
        return entries

    def close(self) -> None:
        if self._follower is not None:
            self._follower.close()
            self._follower = None

    def _look_up_units(self, now: float) -> None:
        self._units_due = now + UNITS_S
        if (units := self._journalctl.service_units()) != self.units:
            self.close()
            self.units = units
            self.error = None
            self._steps = {}
            self.first(0)

    def _follow(self, now: float) -> list[Entry]:
        if self._follower is None:
            self._follower = WholeLines(self._journalctl.follow([*AS_JSON, *_all_of(self.units)], self._cursor, BURST))
            self._followed = 0
            self._followed_since = now
        lines = self._follower.read(0).splitlines()[: BURST - self._followed]
        self._followed += len(lines)
        if self._followed == BURST:
            self.close()
            if now - self._followed_since < BURST_S:
                self._sample_due = now + SAMPLE_S
        return self._taken(entries_of(b"\n".join(lines), self.units))

    def _sample(self, now: float) -> list[Entry]:
        found = self._read(f"--lines={SAMPLE + 1}", *_all_of(self.units))
        if self._cursor in found or not found:
            self._sample_due = None
            return []
        self._sample_due = now + SAMPLE_S
        since = f"--since=@{self._newest:.6f}"
        steps = self._read_newest(STEPS_PER_UNIT * len(self.units), since, *_of_systemd(self.units))
        oldest = next(iter(found.values()))
        missed = {cursor: step for cursor, step in steps.items() if self._newest < step.at < oldest.at}
        return [*self._taken(missed), _gap(oldest), *self._taken(found)]

    def _taken(self, found: dict[str, Entry]) -> list[Entry]:
        """Return the entries, and note that they have been read."""
        for cursor, entry in found.items():
            self._cursor = cursor
            self._newest = entry.at
            if entry.step is not None:
                self._steps[cursor] = entry
        if found:
            by_time = sorted(self._steps.items(), key=lambda item: item[1].at)
            self._steps = dict(by_time[-STEPS_PER_UNIT * len(self.units) :])
        return list(found.values())

    def _find_error(self) -> None:
        entries = list(self._steps.values())
        if run := failed_run(entries):
            period = f"--since=@{run.since:.6f}", f"--until=@{run.until:.6f}"
            found = self._read_newest(LAST_OUTPUT, *period, *_all_of([run.failure.unit]))
            entries += [entry for entry in found.values() if entry.step is None]
        self.error = last_error(entries)

    def _read_newest(self, count: int, *arguments: str) -> dict[str, Entry]:
        """With --since, only --reverse makes --lines count from the end."""
        return dict(reversed(self._read("--reverse", f"--lines={count}", *arguments).items()))

    def _read(self, *arguments: str) -> dict[str, Entry]:
        return entries_of(self._journalctl.read([*AS_JSON, *arguments]), self.units)


def _of_systemd(units: Sequence[str]) -> list[str]:
    return ["_PID=1", *(f"UNIT={unit}" for unit in units)]


def _all_of(units: Sequence[str]) -> list[str]:
    """It is not PID 1 that reports a missing program, but its child, which may have ended before journald looks."""
    return [*(f"_SYSTEMD_UNIT={unit}" for unit in units), "+", "_UID=0", *(f"UNIT={unit}" for unit in units)]


def _gap(entry: Entry) -> Entry:
    return Entry(entry.at, entry.unit, f"(earlier lines omitted; see journalctl -u {entry.unit})")
