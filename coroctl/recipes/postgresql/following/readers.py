"""Keeps a standby's readers from holding up its replay while the cluster waits for that."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, server, wal
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.words import plain

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.following.source import Source

_LOOK_S = 0.4
_COMMITS_WAIT = """\
SELECT count(*) < {sync} AND current_setting('synchronous_standby_names') <> ''
FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'
"""
_TIMELINE_AND_OBSTACLE = """\
SELECT (SELECT received_tli FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    CASE WHEN pg_is_wal_replay_paused() THEN 'pause' WHEN EXISTS (SELECT FROM pg_stat_activity
        WHERE backend_type = 'startup' AND (wait_event_type = 'Lock' OR wait_event ~ '^(BufferPin|RecoveryConflict)'))
    THEN 'conflict' END
"""
_END_TRANSACTIONS = """\
SELECT format('session %s of %I in the database %I', pid, usename, datname), pg_terminate_backend(pid)
FROM pg_stat_activity
WHERE pid IN (SELECT pid FROM pg_locks WHERE locktype = 'virtualxid') AND pid <> pg_backend_pid()
    AND usename IS NOT NULL AND datname IS NOT NULL
"""


def wait_streaming(source: Source, sync: int, timeout_s: float) -> bool:
    """Return whether this standby streams the master's timeline in time. It must replay all its WAL before it can."""
    instance, watch, end = source.instance, source.watch, time.monotonic() + timeout_s
    while time.monotonic() < end and not watch.until(lambda: cluster.read(instance).master != source.master, _LOOK_S):
        if server.pid_file(instance).status != "ready":
            continue
        with suppress(PostgresError):
            timeline, obstacle = server.query(instance, _TIMELINE_AND_OBSTACLE).split("|")
            if timeline == str(wal.known_timelines(instance)[0]):
                return True
            if obstacle and source.query(_COMMITS_WAIT.format(sync=sync)) == "t":
                make_way(instance, f"commits on {source.master.name} wait for this standby")
    return False


def make_way(instance: Instance, why: str) -> None:
    """Resume a paused replay, or end all transactions if it waits for one. Call this for as long as `why` holds.

    Lowering max_standby_streaming_delay would not do: a replay that waits does not reload its settings.
    """
    with suppress(PostgresError, OSError):  # The server is not open yet, or no longer in recovery.
        _, obstacle = server.query(instance, _TIMELINE_AND_OBSTACLE).split("|")
        if obstacle == "pause":
            server.query(instance, "SELECT pg_wal_replay_resume()")
            print(f"resumed the paused WAL replay: {why}", flush=True)
        elif obstacle:
            for row in server.query(instance, _END_TRANSACTIONS).splitlines():
                print(f"ended {plain(row.rpartition('|')[0])}, since a reader holds up the replay: {why}", flush=True)
