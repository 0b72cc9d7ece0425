"""Replaces data that can neither stream nor be rewound by a new copy of the master's.

The caller has entered the master's term, and has disconnected the walreceiver.
"""

from __future__ import annotations

import shutil
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import cluster, files, lone_commits, upstream, wal
from coroctl.recipes.postgresql.following import own_files
from coroctl.recipes.postgresql.health import room
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.words import size

if TYPE_CHECKING:
    from pathlib import Path

    from coroctl.recipes.postgresql.following.source import Source
    from coroctl.recipes.postgresql.server import Server

_SIZE = "SELECT sum(pg_database_size(oid)) FROM pg_database"


def request(instance: Instance) -> Path:
    """An operator creates this file to ask for a new copy."""
    return instance.state / "rebuild"


def preview(instance: Instance) -> str:
    """Log in to the master, and say what a request would do. Raises PostgresError if no copy could be made now."""
    master = cluster.read(instance).master
    if master is None:
        raise PostgresError("this node knows of no master, so the copy would wait for one")
    needed = int(upstream.query(instance, master, _SIZE))
    _require_room(instance, needed)
    free = shutil.disk_usage(instance.state).free
    space = f"needs at least {size(needed)}, and {size(free)} are free"
    return f"Would copy the database from {master.name}, and set {instance.data} aside. The copy {space}."


def copy(source: Source, postmaster: Server) -> Path | None:
    """Replace the data by a copy of the master's, and leave the server down. Return where the former data is now.

    The former data stays in place until the copy is complete. So does the node's position, except after a restore.
    """
    instance, master = source.instance, source.master
    _yield_to_restored(source)
    draft = instance.state / "copy"
    shutil.rmtree(draft, ignore_errors=True)
    _require_room(instance, int(source.query(_SIZE)))
    slot = () if source.describe().free_slots else ("--no-slot",)
    try:
        source.run("pg_basebackup", "--dbname", f"--pgdata={draft}", "--checkpoint=fast", "--no-manifest", "-w", *slot)
        wal.check_term(instance._replace(data=draft), master.term)
        postmaster.stop()
        postmaster.check_alone()
        own_files.copy_into(instance, draft)
        with upstream.locked(instance):
            upstream.require_term(instance, master.term)
            files.write(upstream.incomplete(instance), f"the copy from {master.name} is not complete")
            aside = files.exchange(instance.data, draft)
            if request(instance).exists():
                lone_commits.forget(instance)
            files.remove(request(instance))
            files.remove(upstream.incomplete(instance))
    finally:
        shutil.rmtree(draft, ignore_errors=True)
    return aside


def _require_room(instance: Instance, needed: int) -> None:
    if why := room.why_no_room(instance, needed):
        raise PostgresError(f"the disk is too full for a copy: {why}")


def _yield_to_restored(source: Source) -> None:
    """Give up the position of data that a restored backup has replaced, so that no failover brings it back."""
    instance, master = source.instance, source.master
    restored = [one for one in source.describe().lineage if one.is_restored]
    if not restored:
        return
    with upstream.locked(instance):
        upstream.require_term(instance, master.term)
        with suppress(PostgresError):  # Damaged data has no position anyway.
            if not upstream.incomplete(instance).exists() and wal.tip(instance).term < restored[-1].term:
                files.write(upstream.incomplete(instance), f"the restored database of {master.name} is not copied yet")
