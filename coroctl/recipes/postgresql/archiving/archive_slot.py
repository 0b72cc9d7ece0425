"""A temporary replication slot on a standby's own server, which keeps the WAL that the archive is not known to have.

The slot lives as long as the session that has created it, so it never outlasts the standby service.
"""

from __future__ import annotations

import os
import subprocess
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import server
from coroctl.recipes.postgresql.instance import PSQL, TOOL_ENVIRONMENT, Instance, PostgresError
from coroctl.recipes.postgresql.timelines import format_lsn

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.archiving.archive_record import Record

NAME = "coroctl_archive"
_MAY_CREATE = """\
current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots) > 1
    AND current_setting('max_slot_wal_keep_size') <> '-1'"""
"""The last slot is left for backups, and one without a limit could fill the disk."""
_ADVANCE = """\
SET idle_session_timeout = 0;
SELECT pg_create_physical_replication_slot('{name}', true, true)
WHERE {may_create} AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{name}');
SELECT pg_replication_slot_advance(slot_name, '{lsn}') FROM pg_replication_slots
WHERE slot_name = '{name}' AND restart_lsn < least('{lsn}', pg_last_wal_replay_lsn());
"""
_IS_DUE = """\
SELECT coalesce((SELECT restart_lsn >= '{lsn}'::pg_lsn + (pg_control_init()).bytes_per_wal_segment
    FROM pg_replication_slots WHERE slot_name = '{name}'), {may_create})
"""


class ArchiveSlot:
    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._session: subprocess.Popen[bytes] | None = None

    def advance(self, record: Record) -> None:
        """Ask the server to keep the WAL from the record's location on. This never waits, and may fail silently."""
        statements = _ADVANCE.format(name=NAME, may_create=_MAY_CREATE, lsn=format_lsn(record.wal_until))
        try:
            if not self._session or self._session.poll() is not None:
                self.drop()
                self._session = self._connect()
            assert self._session.stdin
            os.write(self._session.stdin.fileno(), statements.encode())
        except (PostgresError, OSError):  # The server is down, or has not read the earlier statements.
            self.drop()

    def is_due(self, record: Record) -> bool:
        """Return True if a slot can be had, but is not known to cover the record's location yet."""
        with suppress(PostgresError, OSError):
            question = _IS_DUE.format(name=NAME, may_create=_MAY_CREATE, lsn=format_lsn(record.wal_until))
            return server.query(self._instance, question) != "f"
        return True

    def drop(self) -> None:
        if self._session:
            with self._session:
                self._session.kill()
            self._session = None

    def _connect(self) -> subprocess.Popen[bytes]:
        target = f"--dbname=dbname=postgres application_name={NAME} {server.SESSION}"
        command = self._instance.command("psql", *PSQL, *server.socket_options(self._instance), target)
        nowhere = subprocess.DEVNULL
        session = subprocess.Popen(command, env=TOOL_ENVIRONMENT, stdin=subprocess.PIPE, stdout=nowhere, stderr=nowhere)
        assert session.stdin
        os.set_blocking(session.stdin.fileno(), False)
        return session
