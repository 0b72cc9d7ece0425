"""Brings a lab's PostgreSQL into the state of a busy one: many dirty buffers, and much WAL since the last checkpoint.

pgbench would need a quarter of an hour for that, so a batch job rewrites rows of 1 kB beside it. Their table has a
quarter of the WAL's size. The first pass writes an image of each page, and the others one record for each row.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.lab.host.run import until
from tests.lab.corolistener.replicated.backups import sql

if TYPE_CHECKING:
    from tests.lab.lab import Lab

WAIT_S = 600
_ROWS_PER_MB = 96
"""Of WAL. A page has three rows, and room for their next versions."""
_CREATE = """\
CREATE TABLE documents (id integer PRIMARY KEY, body text) WITH (fillfactor = 45);
INSERT INTO documents SELECT id, repeat(md5(id::text), 32) FROM generate_series(0, {rows} - 1) id;
ANALYZE documents"""
_REWRITE = """\
DO $$ DECLARE first integer := 0; new_body text; BEGIN
    WHILE pg_current_wal_lsn() - '{since}' < {wal_mb} * 2 ^ 20 LOOP
        new_body := repeat(md5(random()::text), 32);
        UPDATE documents SET body = new_body WHERE id BETWEEN first AND first + 999;
        COMMIT;
        first := (first + 1000) % {rows};
    END LOOP;
END $$"""
_SINCE_CHECKPOINT = """\
SELECT div(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - checkpoint_lsn,
           1048576) FROM pg_control_checkpoint()"""
_UNARCHIVED = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"


def settings(wal_mb: int) -> dict[str, str]:
    """Return settings with which so much WAL causes no checkpoint, and the changed pages stay in the buffers."""
    return {
        "shared_buffers": f"{max(wal_mb // 2, 128)}MB",
        "max_wal_size": f"{max(3 * wal_mb, 2048)}MB",
        "wal_keep_size": f"{wal_mb // 2}MB",
        "checkpoint_timeout": "1h",
    }


def create_table(lab: Lab, primary: str, wal_mb: int) -> None:
    sql(lab, primary, _CREATE.format(rows=wal_mb * _ROWS_PER_MB))


def write(lab: Lab, primary: str, wal_mb: int) -> None:
    """Make a checkpoint on every node, and write so much WAL. Return when it is replayed and archived."""
    sql(lab, primary, "CHECKPOINT")
    since = _wait_replayed(lab, primary)
    for standby in set(lab.names) - {primary}:
        sql(lab, standby, "CHECKPOINT")
    sql(lab, primary, _REWRITE.format(since=since, wal_mb=wal_mb, rows=wal_mb * _ROWS_PER_MB))
    _wait_replayed(lab, primary)
    until(lambda: sql(lab, primary, _UNARCHIVED) == "0", WAIT_S, "the archive to catch up", every_s=0.5)
    lab.run(primary, "find", "/mnt/archive/", "-name", "?" * 24, "-delete")  # It is in memory.


def verified(lab: Lab, wal_mb: int) -> str:
    """Say how much WAL each node has written or replayed since its last checkpoint. LabError if it is too little."""
    found = {name: int(sql(lab, name, _SINCE_CHECKPOINT)) for name in lab.names}
    said = "WAL since the last checkpoint: " + ", ".join(f"{name} {mb} MB" for name, mb in found.items())
    if min(found.values()) < wal_mb:
        raise LabError(f"too little {said}")
    return said


def _wait_replayed(lab: Lab, primary: str) -> str:
    """Return the present end of the primary's WAL, once all standbys have replayed it."""
    end = sql(lab, primary, "SELECT pg_current_wal_lsn()")
    question = f"SELECT count(*) FROM pg_stat_replication WHERE replay_lsn >= '{end}'"  # noqa: S608
    until(lambda: int(sql(lab, primary, question)) == len(lab.names) - 1, WAIT_S, "the replay", every_s=0.5)
    return end
