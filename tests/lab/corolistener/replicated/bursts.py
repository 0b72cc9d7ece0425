"""The WAL of a busy database on a small scale: bursts beyond what is usually kept, and spread checkpoints."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tests.lab.lab import Lab

KEPT_MB = 16
SETTINGS = {
    "wal_keep_size": f"{KEPT_MB}MB",
    "min_wal_size": "32MB",
    "max_wal_size": "64MB",
    "checkpoint_timeout": "30s",
}
"""The limit of the kept WAL is the default: more than a gigabyte on a lab's disk, which the tests stay far below."""

# Each step changes pages, without which a checkpoint would end at once, and leaves the checkpointer time to begin.
_STEP = """\
INSERT INTO ballast SELECT 'x' FROM generate_series(1, 200);
DO $$ BEGIN PERFORM pg_logical_emit_message(true, '', repeat(repeat('x', 8192), 1024)), pg_sleep(0.05); END $$;
SELECT div(checkpoint_lsn - redo_lsn, 1048576) FROM pg_control_checkpoint()"""
_PREPARE = """\
SET synchronous_commit = local;
CREATE TABLE IF NOT EXISTS ballast (filler character(1000))"""
_STEPS = 12
_PSQL = ("runuser", "-u", "postgres", "--", "psql", "-XqAt", "--set=ON_ERROR_STOP=1", "lab")
_DISCONNECTED = 2


def write(lab: Lab, master: str) -> list[int]:
    """Write 100 MB of WAL without waiting for a standby, or less if the master fails.

    Return the megabytes between the redo location and the record of the checkpoints that were seen meanwhile.
    """
    commands = (f"--command={one}" for one in (_PREPARE, *[_STEP] * _STEPS))
    done = lab.ask(master, *_PSQL, *commands, timeout_s=180)
    assert done.returncode in (0, _DISCONNECTED) or "read-only transaction" in done.stderr, done.stderr
    return list(map(int, done.stdout.split()))
