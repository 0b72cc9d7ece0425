"""Hands recovered data from ``coroctl postgresql adopt`` to the service. Every promotion imports this module."""

from __future__ import annotations

import json
import time
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files, server, timelines, upstream, wal
from coroctl.recipes.postgresql.archiving import archive_record
from coroctl.recipes.postgresql.following import own_files
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from collections.abc import Iterator

_VALID_S = 600


def mark(restored: Instance) -> Path:
    """While this file exists, only `adopt` has run a server on the data, and so none of its WAL is archived.

    It holds the time of the last recovered transaction, which a second start of the server no longer knows.
    """
    return restored.data / "coroctl-recovery"


@contextmanager
def made(instance: Instance, restored: Instance) -> Iterator[None]:
    """Offer the data. Afterwards, the service has either moved it or will never do so."""
    files.write(_file(instance), json.dumps([str(restored.data), time.monotonic() + _VALID_S]))
    with files.locked(_lock(instance)):
        try:
            yield
        finally:
            with upstream.locked(instance):
                files.remove(_file(instance))


def is_made(instance: Instance) -> bool:
    return _file(instance).exists() and files.is_locked(_lock(instance))


def check_timeline(instance: Instance, restored: Instance) -> None:
    """Raise PostgresError unless the recovery has opened a timeline that the cluster has not used."""
    if (number := wal.known_timelines(restored)[0]) <= wal.known_timelines(instance)[0]:
        raise PostgresError(
            f"the recovery has opened timeline {number}, which the cluster has used, too: "
            "the master has changed or restarted since, or its archive is behind; restore the backup again"
        )


def take(instance: Instance, term: int) -> None:
    """As the confirmed master, put offered data in place. Hold `upstream.locked`; the server must be down."""
    if not is_made(instance):
        return
    text = files.read(_file(instance))
    files.remove(_file(instance))
    folder, valid_until = json.loads(text)
    restored = instance._replace(data=Path(folder))
    try:
        _check(instance, restored, term, valid_until)
        _prepare(instance, restored, term)
    except (PostgresError, OSError) as error:  # The cluster goes on with the data that it has.
        print(f"{folder} is not adopted: {error}", flush=True)
        return
    files.write(upstream.incomplete(instance), f"the adoption of {folder} was interrupted")
    aside = files.exchange(instance.data, restored.data)
    files.remove(upstream.incomplete(instance))
    print(f"adopted {folder}; the former data is in {aside}", flush=True)


def _check(instance: Instance, restored: Instance, term: int, valid_until: float) -> None:
    if time.monotonic() > valid_until:
        raise PostgresError(f"the switchover took more than {_VALID_S} s")
    if wal.tip(instance).term >= term:
        raise PostgresError(f"term {term} has begun with the former data")
    if server.processes(instance) or server.processes(restored):
        raise PostgresError("a PostgreSQL server is still running")
    check_timeline(instance, restored)


def _prepare(instance: Instance, restored: Instance, term: int) -> None:
    """Make the data look as if this master had opened its timeline, and had archived nothing of it yet."""
    mark(restored).unlink()
    tip = wal.tip(restored)
    number, begin = tip.timeline.number, tip.timeline.begin
    own_files.copy_into(instance, restored.data)
    files.write(configuration.overrides(restored.data), files.read(configuration.overrides(instance.data)))
    files.write(wal.history_file(restored, number), timelines.as_restored(tip.lineage, term))
    begin -= begin % int(restored.control_data()["Bytes per WAL segment"])
    record = archive_record.read(instance)
    record = record and record._replace(nodeid=0, timeline=number, wal_until=begin, history_until=number - 1)
    archive_record.write(restored, record)


def _file(instance: Instance) -> Path:
    return instance.runtime / "offer"


def _lock(instance: Instance) -> Path:
    return instance.runtime / "offer.lock"
