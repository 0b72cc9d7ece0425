"""Keeps a standby's readers from holding up its replay while the cluster waits for that."""

from __future__ import annotations

import re
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, replay, server, wal
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.words import plain

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.recipes.postgresql.source import Source

_LOOK_S = 0.2
_STREAMED_TIMELINE = "SELECT received_tli FROM pg_stat_wal_receiver WHERE status = 'streaming'"
_STANDBYS = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'"
_REPLAY = """\
SELECT pid, pg_last_wal_replay_lsn(), CASE WHEN pg_is_wal_replay_paused() THEN 'pause'
    WHEN wait_event_type IN ('Lock', 'BufferPin') THEN wait_event_type ELSE wait_event END
FROM pg_stat_activity WHERE backend_type = 'startup'
"""
_IN_THE_WAY = {
    "Lock": "pid IN (SELECT held.pid FROM pg_locks held JOIN pg_locks wanted USING (database, relation)"
    " WHERE held.granted AND NOT wanted.granted AND wanted.pid = {startup})",
    "BufferPin": "pid IN (SELECT pid FROM pg_locks"
    " WHERE relation = coalesce(pg_filenode_relation(0, {file}), relation))",
    "RecoveryConflictSnapshot": "age(backend_xmin) >= age('{horizon}'::xid) OR {horizon} = 0 AND backend_xmin <> 0",
    "RecoveryConflictTablespace": "xact_start IS NOT NULL",
}
"""For each kind of conflict, the sessions that the replay waits for. What is not known is 0, and excludes nobody."""
_END = """\
SELECT format('session %s of %I in the database %I', pid, usename, datname), pg_terminate_backend(pid)
FROM pg_stat_activity
WHERE pg_last_wal_replay_lsn() = '{lsn}' AND pid NOT IN (pg_backend_pid(), {startup}) AND {database} IN (0, datid)
    AND usename IS NOT NULL AND datname IS NOT NULL AND
"""
_IN_RECORD = {
    "database": r"\brel:? \d+/(\d+)/",
    "file": r"\brel:? \d+/\d+/(\d+)",
    "horizon": r"(?:latestRemovedXid|cutoff xid|snapshotConflictHorizon):? (?:\d+:)?(\d+)",
}


def wait_streaming(source: Source, sync: int, timeout_s: float) -> bool:
    """Return whether this standby streams the master's timeline in time. It must replay all its WAL before it can."""
    instance, watch, end = source.instance, source.watch, time.monotonic() + timeout_s

    def commits_wait() -> bool:
        return int(source.query(_STANDBYS)) < sync

    while time.monotonic() < end and not watch.until(lambda: cluster.read(instance).master != source.master, _LOOK_S):
        if server.pid_file(instance).status != "ready":
            continue
        with suppress(PostgresError):
            if server.query(instance, _STREAMED_TIMELINE) == str(wal.known_timelines(instance)[0]):
                return True
            make_way(instance, f"commits on {source.master.name} wait for this standby", commits_wait)
    return False


def make_way(instance: Instance, why: str, is_due: Callable[[], bool] = lambda: True) -> None:
    """Resume a paused replay, or end the sessions that it waits for now. Call this for as long as `why` holds.

    Lowering max_standby_streaming_delay would not do: a replay that waits does not reload its settings.
    """
    with suppress(PostgresError, OSError):  # The server is not open yet, or no longer in recovery.
        startup, lsn, wait = (server.query(instance, _REPLAY) or "||").split("|")
        if wait == "pause" and is_due():
            server.query(instance, "SELECT pg_wal_replay_resume()")
            print(f"resumed the paused WAL replay: {why}", flush=True)
        elif wait in _IN_THE_WAY and is_due():
            record = _next_record(instance, int(startup), lsn)
            name = server.query(instance, f"SELECT datname FROM pg_database WHERE oid = {record['database']}")  # noqa: S608
            statement = f"{_END} ({_IN_THE_WAY[wait]})".format(startup=startup, lsn=lsn, **record)
            for row in server.query(instance, statement, name or "postgres").splitlines():
                print(f"ended {plain(row.rpartition('|')[0])}, which held up the WAL replay: {why}", flush=True)


def _next_record(instance: Instance, startup: int, lsn: str) -> dict[str, int]:
    """Return what the record at which the replay waits is about. No view shows that."""
    timelines = (int(path.name[:8], 16) for path in replay.open_files(startup) if wal.is_segment(path.name))
    text, where = "", (f"--path={instance.wal}", f"--timeline={max(timelines, default=1)}", f"--start={lsn}")
    with suppress(PostgresError):
        text = instance.run("pg_waldump", *where, "--limit=1")
    return {name: int(found[1]) if (found := re.search(pattern, text)) else 0 for name, pattern in _IN_RECORD.items()}
