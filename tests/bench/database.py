"""The recipe postgresql-replicated beside Patroni, with a busy database on disk; a part of ``make bench``.

One lab runs at a time. tests/bench/README.md describes the method. A round that goes wrong is reported and not
repeated, and the next one gets a new lab. Patroni with its default timing takes part only in the power cut and the
network pause; ``--only pause,power`` measures just those.
"""

from __future__ import annotations

import shutil
import signal
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, NamedTuple

from coroctl.errors import LabError
from coroctl.lab.host import processes
from coroctl.lab.host.run import run, until
from tests.bench import busy_database, contenders, longest_pause
from tests.bench.busy_database import WAIT_S
from tests.bench.database_sides import COROCTL, DEFAULT_PATRONI, TUNED_PATRONI
from tests.checker.application import COMMITS, DIRECT, Application
from tests.lab.corolistener.replicated import backups

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.bench.contenders import Answer, Running
    from tests.bench.database_sides import Side
    from tests.lab.lab import Lab

HEAD = (
    "Measurement",
    COROCTL.name,
    TUNED_PATRONI.name,
    "Ratio",
    "Target",
    DEFAULT_PATRONI.name,
    "Ratio",
    "Lost rows",
    "Copied in full",
)
PAUSE = "longest network pause without a lost session"
WAL_MB = 2048
RATE = 10
"""Transactions a second of each client."""
_PAUSE_AIM_S = 3
_BEYOND_PAUSE_S = 4
"""A power cut may cost this much more than the tolerated pause."""
_MISSED = " (**missed**)"
_DISK = "/var/tmp"
_ROOM_PER_WAL = 16
_CALM_S = 2
"""The shortest wait before a fault. Several rounds spread their waits over the side's period."""
_COMMITS_AFTER = 150
_STARTED = "SELECT pg_postmaster_start_time()"


class Fault(NamedTuple):
    name: str
    strike: Callable[[Lab, str, Side], None]
    aim: float | None = 1.0
    """The highest ratio to the tuned Patroni that meets the target; None if there is no target."""


@dataclass
class Round:
    """What a round has not got to is None."""

    fault: Fault
    pause_s: float
    downtime_s: float | None = None
    lost: int | None = None
    copied: str | None = None


class Results(NamedTuple):
    rounds: list[Round]
    pause_s: float | None
    """The longest network pause that was survived; None if it was not measured."""

    def of(self, fault: Fault) -> list[Round]:
        return [played for played in self.rounds if played.fault is fault]


def _server(lab: Lab, name: str) -> list[int]:
    """Return the processes of PostgreSQL, without the program that manages it."""
    found = []
    for pid in sorted(processes.inside(init)) if (init := lab.init_pid(name)) else ():
        with suppress(OSError):
            if Path(f"/proc/{pid}/comm").read_text() == "postgres\n":
                found.append(pid)
    return found


SWITCHOVER = Fault("switchover", lambda lab, old, side: side.switch_over(lab, old), aim=None)
HANG = Fault("primary hangs", lambda lab, old, _: processes.send(_server(lab, old), signal.SIGSTOP))
POWER_CUT = Fault("power cut", lambda lab, old, _: lab.kill(old), 0.4)
FAULTS = (
    POWER_CUT,
    SWITCHOVER,
    Fault("primary crashes", lambda lab, old, _: processes.send(_server(lab, old), signal.SIGKILL)),
    HANG,
)


class Bench:
    """One side's lab under pgbench. It ends with `stack`."""

    def __init__(self, stack: ExitStack, side: Side, wal_mb: int) -> None:
        self._side, self._wal_mb = side, wal_mb
        self._running = one = _bring_up_on_disk(stack, side)
        self._lab = one.lab
        side.configure(one.lab, wal_mb)
        contenders.make_whole(one)
        # PgBouncer cannot find Patroni's primary without a further proxy.
        self._application = Application(one.client, one.addresses, [DIRECT], RATE)
        self._application.create_tables()
        with contenders.probing(one) as answers:
            busy_database.create_table(one.lab, contenders.wait_server(answers, ""), wal_mb)
        stack.enter_context(self._application)

    def longest_pause_s(self, rounds: int) -> float:
        return longest_pause.measure_pause(self._running, rounds, self._side.first_pause_s, self._side.period_s)

    def play(self, one: Round) -> None:
        """Fill in the results, and print each at once."""
        before = self._data_directories()
        started = {name: backups.sql(self._lab, name, _STARTED) for name in self._lab.names}
        answers = self._answers_around(one)
        old, new = answers[0].node, answers[-1].node
        one.downtime_s = max(later.at - earlier.at for earlier, later in pairwise(answers))
        self._say(one, f"{one.downtime_s:.2f} s without commits, from {old} to {new}")
        if new != old and backups.sql(self._lab, new, _STARTED) != started[new]:
            self._say(one, "the promotion was NOT in place")
        if new != old and one.fault is HANG:  # Patroni leaves a hung server behind.
            self._lab.kill(old)
        try:
            contenders.make_whole(self._running)
        finally:
            one.lost = self._lost(new, answers)
            self._say(one, f"{one.lost} acknowledged rows lost")
        copied = [name for name, made in self._data_directories().items() if made != before[name]]
        one.copied = " and ".join("the former master" if name == old else "a standby" for name in copied) or "none"
        self._say(one, f"all nodes follow; copied in full: {one.copied}")

    def _answers_around(self, one: Round) -> list[Answer]:
        """Cause the fault. Return the commits of one more client, which reconnects at once, from the last before it."""
        with contenders.probing(self._running) as answers:
            old = contenders.wait_server(answers, "")
            self._side.prepare(self._lab, old)
            self._say(one, f"writing {self._wal_mb} MB of WAL on {old}")
            busy_database.write(self._lab, old, self._wal_mb)
            self._side.contender.is_whole(self._lab)
            time.sleep(one.pause_s)
            self._say(one, busy_database.verified(self._lab, self._wal_mb))
            if {answer.node for answer in answers} != {old}:
                raise LabError(f"the primary has left {old} before the fault")
            del answers[:-1]
            one.fault.strike(self._lab, old, self._side)
            if one.fault is SWITCHOVER:
                contenders.wait_server(answers, old)
            struck = len(answers)
            until(lambda: len(answers) > struck + _COMMITS_AFTER, WAIT_S, "commits")
        return answers

    def _lost(self, primary: str, answers: list[Answer]) -> int:
        """Count the rows that the primary lacks: the client's, and those of pgbench's runs since the last count."""
        runs = self._application.runs[:]
        del self._application.runs[: len(runs)]
        stored = dict(line.split("|") for line in backups.sql(self._lab, primary, COMMITS).split())
        rows = {answer.row for answer in answers} - set(backups.sql(self._lab, primary, "TABLE numbers").split())
        return len(rows) + sum(max(one.commits - int(stored.get(one.name, 0)), 0) for one in runs)

    def _data_directories(self) -> dict[str, str]:
        """Return the inode and the time of creation of each. A rewind keeps them, and a copy does not."""
        stat = f"stat -c '%i %w' /var/lib/{self._side.data}"
        return {name: self._lab.run(name, "sh", "-c", stat) for name in self._lab.names}

    def _say(self, one: Round, text: str) -> None:
        contenders.say(f"{self._side.name}: {one.fault.name}: {text}")


def _bring_up_on_disk(stack: ExitStack, side: Side) -> Running:
    storage = stack.enter_context(TemporaryDirectory(prefix="coroctl-bench-", dir=_DISK))
    for name in ("node1", "node2", "node3"):
        Path(storage, name, Path(side.data).parts[0]).mkdir(parents=True)
    wanted = replace(side.contender.wanted, storage=storage)
    running = contenders.bring_up(stack, 0, side.contender._replace(wanted=wanted))
    if len(list(Path(storage).glob(f"*/{side.data}/pg_wal"))) != len(running.lab.names):
        raise LabError(f"the databases are not in {storage}")
    return running


def table(rounds: int = 1, wal_mb: int = WAL_MB, only: str = "") -> list[tuple[str, ...]]:
    words = only.lower().split(",")
    faults = [fault for fault in FAULTS if any(word in fault.name for word in words)]
    with_pause = any(word in PAUSE for word in words)
    if not faults and not with_pause:
        raise LabError(f"no row contains {only!r}: {'; '.join((PAUSE, *(fault.name for fault in FAULTS)))}")
    _check_disk(_ROOM_PER_WAL * wal_mb + 4096)
    ours = measure(COROCTL, faults, rounds, wal_mb, with_pause=with_pause)
    tuned = measure(TUNED_PATRONI, faults, rounds, wal_mb, with_pause=with_pause)
    power_cuts = [fault for fault in faults if fault is POWER_CUT]
    default = measure(DEFAULT_PATRONI, power_cuts, rounds, wal_mb, with_pause=with_pause)
    pauses_s = (ours.pause_s, tuned.pause_s, default.pause_s)
    rows = [pause_row(*pauses_s)] if with_pause else []
    rows += [row(fault, ours.of(fault), tuned.of(fault), default.of(fault), ours.pause_s) for fault in faults]
    lacks_pause = with_pause and None in pauses_s
    if why := failure(ours.rounds, tuned.rounds + default.rounds) or (
        "a pause was not measured" if lacks_pause else ""
    ):
        raise LabError("\n".join((why, *(f"| {' | '.join(cells)} |" for cells in (HEAD, *rows)))))
    return rows


def failure(ours: list[Round], theirs: list[Round]) -> str:
    if any(played.lost for played in ours):
        return "coroctl has LOST acknowledged rows"
    return "a round has failed" if any(played.copied is None for played in (*ours, *theirs)) else ""


def _check_disk(needed_mb: int) -> None:
    if run(["stat", "-fc", "%T", _DISK]).strip() == "tmpfs" or shutil.disk_usage(_DISK).free < needed_mb << 20:
        raise LabError(f"{_DISK} must be on a disk with {needed_mb} MB free")


def measure(side: Side, faults: list[Fault], rounds: int, wal_mb: int, *, with_pause: bool) -> Results:
    planned = [Round(fault, _CALM_S + side.period_s * number / rounds) for number in range(rounds) for fault in faults]
    bench = None
    pause_s = None
    with ExitStack() as stack:
        for played in planned:
            try:
                bench = bench or Bench(stack, side, wal_mb)
                bench.play(played)
            except LabError as error:
                contenders.say(f"{side.name}: {played.fault.name}: FAILED: {error}")
                stack.close()
                bench = None
        if with_pause:
            try:
                pause_s = (bench or Bench(stack, side, wal_mb)).longest_pause_s(rounds)
            except LabError as error:
                contenders.say(f"{side.name}: network pause: FAILED: {error}")
    return Results(planned, pause_s)


def pause_row(ours_s: float | None, tuned_s: float | None, default_s: float | None) -> tuple[str, ...]:
    is_missed = ours_s is not None and ours_s < _PAUSE_AIM_S
    target = f"≥ {_PAUSE_AIM_S} s" + (_MISSED if is_missed else "")
    return (PAUSE, _format_pause(ours_s), _format_pause(tuned_s), "", target, _format_pause(default_s), "", "", "")


def _format_pause(pause_s: float | None) -> str:
    return _cell([pause_s], "{:.1f} s or more" if pause_s == longest_pause.LENGTHS_S[-1] else "{:.1f} s")


def row(
    fault: Fault, ours: list[Round], tuned: list[Round], default: list[Round], tolerated_s: float | None = None
) -> tuple[str, ...]:
    """Return the cells of a fault. The last two list the results of the sides in the order of their columns.

    `default` is empty if Patroni's defaults take no part in the fault. `tolerated_s` is coroctl's longest pause.
    """
    sides = [side for side in (ours, tuned, default) if side]
    return (
        fault.name,
        _format_downtimes(ours),
        *_compare_downtimes(ours, tuned),
        _describe_target(fault, ours, tuned, tolerated_s),
        *_compare_downtimes(ours, default),
        "; ".join(_cell([played.lost for played in side]) for side in sides),
        "; ".join(_cell([played.copied for played in side]) for side in sides),
    )


def _compare_downtimes(ours: list[Round], theirs: list[Round]) -> tuple[str, str]:
    """Return the cells for their downtimes and for the ratio."""
    return (_format_downtimes(theirs), _cell([_compute_ratio(ours, theirs)], "{:.2f}")) if theirs else ("", "")


def _describe_target(fault: Fault, ours: list[Round], tuned: list[Round], tolerated_s: float | None) -> str:
    if fault.aim is None:
        return ""
    ratio = _compute_ratio(ours, tuned)
    target = f"≤ {fault.aim:.2f}" + (_MISSED if ratio and ratio > fault.aim else "")
    downtime_s = _compute_median(ours)
    if fault is POWER_CUT and tolerated_s is not None and downtime_s is not None:
        limit_s = tolerated_s + _BEYOND_PAUSE_S
        target += f", and ≤ {limit_s:.1f} s" + (_MISSED if downtime_s > limit_s else "")
    return target


def _compute_ratio(ours: list[Round], theirs: list[Round]) -> float | None:
    ours_s = _compute_median(ours)
    theirs_s = _compute_median(theirs)
    return None if ours_s is None or theirs_s is None else round(ours_s / theirs_s, 2)


def _compute_median(rounds: list[Round]) -> float | None:
    downtimes_s = [played.downtime_s for played in rounds]
    return None if None in downtimes_s else median(downtimes_s)


def _format_downtimes(rounds: list[Round]) -> str:
    return _cell([played.downtime_s for played in rounds], "{:.2f} s")


def _cell(values: list[object], form: str = "{}") -> str:
    return ", ".join("**unknown**" if value is None else form.format(value) for value in values)
