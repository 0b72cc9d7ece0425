"""Keeps a new timeline out of the archive until every later master is bound to have it.

A master that fails before that leaves the timeline's number free, and an archive has one file of each name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files, server

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.instance import Instance

SETTINGS = ("archive_command", "archive_library")
_STANDBYS = "SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0 AND flush_lsn >= '{lsn}'"


def begin(instance: Instance) -> None:
    """Pause the archive before a promotion. With an empty command, PostgreSQL keeps the files for later."""
    files.write(configuration.archive_pause(instance), "".join(f"{name} = ''\n" for name in SETTINGS))


def lasts(instance: Instance) -> bool:
    return bool(files.read(configuration.archive_pause(instance)))


class Probation:
    """From a promotion on. Its methods raise PostgresError."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._opened = ""
        """A location after the record that opens the timeline."""

    def end_if_replicated(self, sync: int) -> None:
        """Let the archiver begin once as many standbys have the timeline as a commit waits for."""
        if lasts(instance := self._instance):
            self._opened = self._opened or server.query(instance, "SELECT pg_current_wal_flush_lsn()")
            if int(server.query(instance, _STANDBYS.format(lsn=self._opened))) >= sync:
                files.write(configuration.archive_pause(instance), "")
                server.reload(instance)
