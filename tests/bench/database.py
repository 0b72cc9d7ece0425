"""The recipe postgresql-replicated beside Patroni, with a busy database on disk; a part of ``make bench``.

One lab runs at a time. docs/reference/numbers.md describes the method. A round that goes wrong is reported and not
repeated, and the next one gets a new lab.
"""

from __future__ import annotations

import json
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
from tests.bench import busy_database, contenders, longest_pause, set_ups
from tests.bench.busy_database import WAIT_S
from tests.checker.application import COMMITS, DIRECT, Application
from tests.lab.corolistener.replicated import backups

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.bench.contenders import Answer, Running
    from tests.bench.set_ups import Contender
    from tests.lab.lab import Lab

HEAD = ("Measurement", "coroctl", "Patroni", "Ratio", "Target", "Lost rows", "Copied in full")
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
_CALM_S, _PERIOD_S = 2, 5
"""The pause before a fault. Several rounds spread it over the time between two of Patroni's checks."""
_COMMITS_AFTER = 150
_STARTED = "SELECT pg_postmaster_start_time()"
_PATRONICTL = ("patronictl", "-c", "/etc/coroctl-patroni")
_ETCD = "/etc/coroctl-patroni/etcd"
_ETCDCTL = ("etcdctl", f"--cacert={_ETCD}.crt", f"--cert={_ETCD}.crt", f"--key={_ETCD}.key")


class Side(NamedTuple):
    name: str
    contender: Contender
    data: str
    """The data directory, as a pattern below /var/lib."""
    configure: Callable[[Lab, int], None]
    switch_over: Callable[[Lab, str], None]
    prepare: Callable[[Lab, str], None] = lambda _lab, _primary: None
    """Makes the cluster ready for a fault of that primary."""


class Fault(NamedTuple):
    name: str
    strike: Callable[[Lab, str, Side], None]
    aim: float = 1.0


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


def _configure_ours(lab: Lab, wal_mb: int) -> None:
    set_ups.add_keys(lab, {"service_restarts": 100})  # Every round is to meet what a first failure does.
    backups.configure(lab, {**busy_database.settings(wal_mb), "ssl": "off"})  # Patroni's server has no TLS either.


def _configure_patroni(lab: Lab, wal_mb: int) -> None:
    """Patroni's rewind depends on wal_keep_size, so it gets enough of that. If a rewind fails, it may copy."""
    _use_local_etcd(lab)
    backups.install_script(lab)
    first = lab.names[0]
    settings = {**backups.SETTINGS, **busy_database.settings(wal_mb), "wal_keep_size": f"{wal_mb * 5 // 4 + 512}MB"}
    options = [f"--pg={name}={value}" for name, value in settings.items()]
    may_copy = "--set=postgresql.remove_data_directory_on_rewind_failure=true"
    lab.run(first, *_PATRONICTL, "edit-config", "--force", may_copy, *options)

    def is_pending() -> bool:
        members = lab.run(first, "curl", "-s", "http://127.0.0.1:8008/cluster")
        return members.count('"pending_restart"') == len(lab.names)

    until(is_pending, 60, "Patroni to load the settings", every_s=1)
    for role in ("master", "replica"):
        scope = backups.sql(lab, first, "SHOW cluster_name")
        lab.run(first, *_PATRONICTL, "restart", scope, f"--role={role}", "--force", timeout_s=180)
        set_ups.PATRONI.is_whole(lab)


def _use_local_etcd(lab: Lab) -> None:
    """Patroni would choose a member at random, and wait for it if that is on the failed node."""
    for node in lab.plan.nodes:
        edit = f"s/^  hosts: .*/  hosts: {node.addresses[0]}:2479\\n  use_proxies: true/"
        lab.run(node.name, "sed", "-i", edit, "/etc/coroctl-patroni/patroni.yml")
    replicas_first = sorted(lab.names, key=lambda name: backups.sql(lab, name, "SELECT pg_is_in_recovery()") == "f")
    for verb, names in (("stop", replicas_first), ("start", reversed(replicas_first))):
        for name in names:
            lab.run(name, "systemctl", verb, "coroctl-patroni", timeout_s=180)
    set_ups.PATRONI.is_whole(lab)


def _prepare_patroni(lab: Lab, primary: str) -> None:
    """Keep etcd's leader away from the primary: if it fails, too, its successor renews the dead primary's lock."""
    urls = {node.name: f"https://{node.addresses[0]}:2479" for node in lab.plan.nodes}
    etcdctl = (*_ETCDCTL, f"--endpoints={','.join(urls.values())}")
    members = json.loads(lab.run(primary, *etcdctl, "endpoint", "status", "--write-out=json"))
    others = [one["Status"]["header"]["member_id"] for one in members if one["Endpoint"] != urls[primary]]
    lab.run(primary, *etcdctl, "move-leader", f"{others[0]:x}")


def _promote(lab: Lab, old: str) -> None:
    new = next(name for name in lab.names if name != old)
    lab.run(new, "coroctl", "promote", new, "--yes", timeout_s=WAIT_S)


def _switch_patroni(lab: Lab, old: str) -> None:
    new = backups.sql(lab, old, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'")
    lab.run(new, *_PATRONICTL, "switchover", f"--master={old}", f"--candidate={new}", "--force", timeout_s=WAIT_S)


def _server(lab: Lab, name: str) -> list[int]:
    """Return the processes of PostgreSQL, without the program that manages it."""
    found = []
    for pid in sorted(processes.inside(init)) if (init := lab.init_pid(name)) else ():
        with suppress(OSError):
            if Path(f"/proc/{pid}/comm").read_text() == "postgres\n":
                found.append(pid)
    return found


SIDES = (
    Side("coroctl", set_ups.POSTGRESQL, "postgresql/*/main", _configure_ours, _promote),
    Side("Patroni", set_ups.PATRONI, "coroctl-patroni/data", _configure_patroni, _switch_patroni, _prepare_patroni),
)
SWITCHOVER = Fault("switchover", lambda lab, old, side: side.switch_over(lab, old))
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
        return longest_pause.measured(self._running, rounds)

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
    ours, theirs = (measure(side, faults, rounds, wal_mb, with_pause=with_pause) for side in SIDES)
    rows = [pause_row(ours.pause_s, theirs.pause_s)] if with_pause else []
    rows += [row(fault, ours.of(fault), theirs.of(fault), tolerated_s=ours.pause_s) for fault in faults]
    lacks_pause = with_pause and None in (ours.pause_s, theirs.pause_s)
    if why := failure(ours.rounds, theirs.rounds) or ("a pause was not measured" if lacks_pause else ""):
        raise LabError("\n".join((why, *(f"| {' | '.join(one)} |" for one in (HEAD, *rows)))))
    return rows


def failure(ours: list[Round], theirs: list[Round]) -> str:
    if any(one.lost for one in ours):
        return "coroctl has LOST acknowledged rows"
    return "a round has failed" if any(one.copied is None for one in (*ours, *theirs)) else ""


def _check_disk(needed_mb: int) -> None:
    if run(["stat", "-fc", "%T", _DISK]).strip() == "tmpfs" or shutil.disk_usage(_DISK).free < needed_mb << 20:
        raise LabError(f"{_DISK} must be on a disk with {needed_mb} MB free")


def measure(side: Side, faults: list[Fault], rounds: int, wal_mb: int, *, with_pause: bool) -> Results:
    planned = [Round(fault, _CALM_S + _PERIOD_S * number / rounds) for number in range(rounds) for fault in faults]
    bench = None
    pause_s = None
    with ExitStack() as stack:
        for one in planned:
            try:
                bench = bench or Bench(stack, side, wal_mb)
                bench.play(one)
            except LabError as error:
                contenders.say(f"{side.name}: {one.fault.name}: FAILED: {error}")
                stack.close()
                bench = None
        if with_pause:
            try:
                pause_s = (bench or Bench(stack, side, wal_mb)).longest_pause_s(rounds)
            except LabError as error:
                contenders.say(f"{side.name}: network pause: FAILED: {error}")
    return Results(planned, pause_s)


def pause_row(ours_s: float | None, theirs_s: float | None) -> tuple[str, ...]:
    cells = (
        _cell([pause_s], "{:.1f} s or more" if pause_s == longest_pause.LENGTHS_S[-1] else "{:.1f} s")
        for pause_s in (ours_s, theirs_s)
    )
    is_missed = ours_s is not None and ours_s < _PAUSE_AIM_S
    return (PAUSE, *cells, "", f"≥ {_PAUSE_AIM_S} s" + (_MISSED if is_missed else ""), "", "")


def row(fault: Fault, *sides: list[Round], tolerated_s: float | None = None) -> tuple[str, ...]:
    """The last two cells have coroctl's results, and then Patroni's. `tolerated_s` is coroctl's longest pause."""
    ours, theirs = ([one.downtime_s for one in side] for side in sides)
    ratio = None if None in (*ours, *theirs) else round(median(ours) / median(theirs), 2)
    target = f"≤ {fault.aim:.2f}" + (_MISSED if ratio and ratio > fault.aim else "")
    if fault is POWER_CUT and tolerated_s is not None and None not in ours:
        limit_s = tolerated_s + _BEYOND_PAUSE_S
        target += f", and ≤ {limit_s:.1f} s" + (_MISSED if median(ours) > limit_s else "")
    lost = "; ".join(_cell([one.lost for one in side]) for side in sides)
    copied = "; ".join(_cell([one.copied for one in side]) for side in sides)
    return (
        fault.name,
        _cell(ours, "{:.2f} s"),
        _cell(theirs, "{:.2f} s"),
        _cell([ratio], "{:.2f}"),
        target,
        lost,
        copied,
    )


def _cell(values: list[object], form: str = "{}") -> str:
    return ", ".join("**unknown**" if value is None else form.format(value) for value in values)
