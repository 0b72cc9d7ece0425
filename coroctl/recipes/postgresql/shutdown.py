"""Shuts the primary down without keeping its successor waiting."""

from __future__ import annotations

import signal
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import server
from coroctl.recipes.postgresql.archiving import archive
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.cluster import Watch
    from coroctl.recipes.postgresql.server import Server

_BACKLOG_S, _LAST_FILE_S = 1.0, 10.0
"""How long a shutdown waits for all files to be archived, and then for the one that is under way."""


def prepare(instance: Instance) -> None:
    """Do most of the shutdown's writing while clients are still served."""
    with suppress(PostgresError):
        server.query(instance, "SET statement_timeout = '30s';\nCHECKPOINT;")


def without_backlog(instance: Instance, watch: Watch, postmaster: Server) -> None:
    """Shut the server down. It would keep the clients waiting until all WAL is archived; the successor does that."""

    def has_ended() -> bool:
        return not postmaster.is_running

    def only_archives() -> bool:
        """The shutdown checkpoint is written, and the standbys have it."""
        sends = any(": walsender" in title for title in server.processes(instance).values())
        return not sends and instance.control_data()["Database cluster state"] == "shut down"

    postmaster.send(signal.SIGINT)
    watch.until(has_ended, _BACKLOG_S)
    watch.until(lambda: has_ended() or only_archives(), float("inf"), every_s=0.2)
    if not has_ended():
        archive.leave_to_successor(instance)
        watch.until(has_ended, _LAST_FILE_S)
        postmaster.send(signal.SIGQUIT)
