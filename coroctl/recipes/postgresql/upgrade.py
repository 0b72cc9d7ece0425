"""Notices that a package has replaced the server's program, and prepares the restart that corolistener then does."""

from __future__ import annotations

import fcntl
import os
import re
import struct
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, report, server, upstream
from coroctl.recipes.postgresql.health import findings, trial_start
from coroctl.recipes.postgresql.health.inspection import Kind
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.words import listed

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.cluster import Master

DPKG = Path("/var/lib/dpkg")
_LOCKS = ("lock-frontend", "lock")
"""apt holds the first throughout, also between its calls of dpkg."""
_FLOCK = struct.Struct("hhqqi4x")
_UNFINISHED = re.compile(r"^(\S+) (?:half-installed|unpacked|half-configured)$", re.MULTILINE)
_CHECKPOINT = "SET statement_timeout = '60s';\nCHECKPOINT;\n"
_ROUNDS = 2
_QUICK_S = 1.0
_REPLAY_S = 10.0
_LOOK_S = 0.1


class Dpkg:
    """The package manager. Create this as root, who alone may open its locks."""

    def __init__(self, folder: Path = DPKG) -> None:
        self._folder = folder
        self._locks = [os.open(folder / name, os.O_RDONLY) for name in _LOCKS if os.access(folder / name, os.R_OK)]

    def require_finished(self) -> None:
        """Raise PostgresError while the server's programs, libraries and extensions may be of different versions."""
        if any(map(_is_held, self._locks)):
            raise PostgresError("waiting for apt or dpkg to finish")
        if not (self._folder / "status").exists():
            return
        fields = "--showformat=${Package} ${db:Status-Status}\n"
        command = ("/usr/bin/dpkg-query", f"--admindir={self._folder}", "--show", fields, "postgresql*", "libpq*")
        answer = subprocess.run(command, capture_output=True, text=True, check=False)
        if answer.returncode > 1:  # 1 means that a pattern matches no package.
            raise PostgresError(f"dpkg-query fails: {' '.join(answer.stderr.split())}")
        if unfinished := _UNFINISHED.findall(answer.stdout):
            remedy = "run dpkg --configure -a, or reinstall"
            raise PostgresError(f"dpkg has not finished with {listed(unfinished, 3)}: {remedy}")


def _is_held(lock: int) -> bool:
    """Ask without taking the lock, which would make a package manager fail."""
    wanted = _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
    kind: int = _FLOCK.unpack(fcntl.fcntl(lock, fcntl.F_GETLK, wanted))[0]
    return kind != fcntl.F_UNLCK


def is_pending(instance: Instance) -> bool:
    """Return True if the server runs another program than a start would. It may then fail to load any library."""
    if report.is_rebuilding(instance):  # That ends with a new server, and a restart would throw away hours of copying.
        return False
    pid = server.pid_file(instance).pid
    with suppress(OSError):  # No server runs, or the package was removed.
        is_replaced = not Path(f"/proc/{pid}/exe").samefile(instance.programs / "postgres")
        return is_replaced and pid in server.processes(instance)
    return False


def prepare_restart(instance: Instance, dpkg: Dpkg) -> None:
    """Return if a restart can begin now, and will be short. Otherwise raise PostgresError."""
    dpkg.require_finished()
    # The inspection also knows of errors in pg_hba.conf, but it needs a session.
    if why := trial_start.objection(instance) or findings.current(instance).get(Kind.WOULD_NOT_START):
        raise PostgresError(f"a new server would not start: {why}")
    known = cluster.read(instance)
    if known.master and not known.is_master:  # A primary does its checkpoints as it stops.
        _shorten_replay(instance, known.master)
    dpkg.require_finished()


def _shorten_replay(instance: Instance, master: Master) -> None:
    """Make a restartpoint: a standby replays from there before it connects, and commits may be waiting for it.

    A second round covers what was written during a slow first one. A failure only makes the restart slower.
    """
    for _ in range(_ROUNDS):
        began = time.monotonic()
        with suppress(PostgresError):
            if server.receivers(instance):
                lsn = upstream.query(instance, master, f"{_CHECKPOINT}SELECT pg_current_wal_flush_lsn()")
                _await_replay(instance, lsn)
        with suppress(PostgresError):
            server.query(instance, _CHECKPOINT)
        if time.monotonic() - began < _QUICK_S:
            return


def _await_replay(instance: Instance, lsn: str) -> None:
    end = time.monotonic() + _REPLAY_S
    while server.query(instance, f"SELECT pg_last_wal_replay_lsn() >= '{lsn}'") != "t" and time.monotonic() < end:
        time.sleep(_LOOK_S)
