"""Sets aside the WAL that will not reach the archive otherwise. docs/internals/postgresql-rules.md has the argument."""

from __future__ import annotations

import errno
import shutil
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl import words
from coroctl.recipes.postgresql import files, timelines, wal
from coroctl.recipes.postgresql.archiving import archive_record
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from pathlib import Path

    from coroctl.recipes.postgresql.archiving.archive_record import Record
    from coroctl.recipes.postgresql.kept_wal import KeptWal
    from coroctl.recipes.postgresql.timelines import Tip


def folder(instance: Instance) -> Path:
    return instance.data.with_name(f"{instance.data.name}.unarchived")


def names(instance: Instance) -> list[str]:
    """Return the files that are set aside. The draft of an interrupted copy is hidden, and does not count."""
    return sorted(path.name for path in folder(instance).glob("[0-9A-F]*"))


def rescue(instance: Instance, nodeid: int, theirs: KeptWal, masters_record: Record | None) -> None:
    """Set aside the master's history as far as it may not be archived. No walreceiver may be connected.

    Raises PostgresError or OSError; the node must then neither follow the master nor delete its data.
    """
    size = theirs.segment_size
    own_record = archive_record.read(instance)
    doubtful = [name for name in wal.segments(instance) if _is_given_up(name, theirs, masters_record)]
    doubtful = [name for name in doubtful if _is_unarchived(instance, name, size, own_record, nodeid)]
    if not doubtful:
        return
    tip = wal.tip(instance)
    redo = timelines.parse_lsn(instance.control_data()["Latest checkpoint's REDO location"])
    wanted = [name for name in doubtful if _is_in_masters_history(instance, name, tip, theirs)]
    if not wanted:
        return
    # This node replays from `redo` on, and a rewind reads only WAL that the master has, too.
    movable = {name for name in wanted if wal.segment_begin(name, size) + size <= redo and name not in theirs.names}
    _require_room(instance, wanted, movable, size)
    for name in wanted:
        if name in movable:
            _move(instance, name)
        else:
            copy(instance, name)
    files.sync(_made_folder(instance))
    print(f"the archive may lack the WAL from {wanted[0]} to {wanted[-1]}: see {folder(instance)}", flush=True)


def _require_room(instance: Instance, wanted: list[str], movable: set[str], size: int) -> None:
    """Raise PostgresError if the copies would take more than half of the free space, which the database needs, too."""
    target = _made_folder(instance)
    renamed = movable if target.stat().st_dev == instance.wal.stat().st_dev else set()
    needed = size * sum(name not in renamed and not (target / name).exists() for name in wanted)
    if needed > shutil.disk_usage(target).free // 2:
        remedy = "make room there, or replace that folder with a link to a larger disk"
        raise PostgresError(f"{words.size(needed)} of unarchived WAL must be set aside in {target}: {remedy}")


def copy(instance: Instance, name: str) -> None:
    """Set a copy of a file in pg_wal aside, unless a checkpoint has removed that."""
    source = instance.wal / name
    target = _made_folder(instance) / name
    if not target.exists():
        with suppress(FileNotFoundError):
            files.copy(source, target)
        if not source.exists():  # It may have been recycled and overwritten during the copy.
            files.remove(target)


def _is_given_up(name: str, theirs: KeptWal, record: Record | None) -> bool:
    """Return True unless the master has archived or queued the segment."""
    if record and record.timeline == theirs.lineage[-1].number and record.missing_until != archive_record.UNKNOWN:
        return wal.segment_begin(name, theirs.segment_size) < record.missing_until
    return name not in theirs.names


def _is_unarchived(instance: Instance, name: str, size: int, record: Record | None, nodeid: int) -> bool:
    """Return True if the segment was meant for the archive, and this node has not seen it get there."""
    if record is None:
        return wal.archive_mark(instance, name, "ready").exists()
    # A standby marks every segment as archived, so only the marks of the record's writer are true.
    has_archived = record.nodeid == nodeid and wal.archive_mark(instance, name, "done").exists()
    return wal.segment_begin(name, size) >= record.wal_until and not has_archived


def _is_in_masters_history(instance: Instance, name: str, tip: Tip, theirs: KeptWal) -> bool:
    """Return True if the segment is complete here, and is the one that a recovery to the master's timeline reads."""
    begin = wal.segment_begin(name, theirs.segment_size)
    end = begin + theirs.segment_size
    own = timelines.owner(tip.lineage, end)
    # WAL beyond the fork, or of another timeline with the same number, would spoil the archive.
    is_shared = own.number == int(name[:8], 16) and own.is_same(timelines.owner(theirs.lineage, end))
    is_complete = end <= tip.lsn or wal.archive_mark(instance, name, "ready").exists()
    return is_shared and is_complete and wal.has_begun(instance.wal / name)


def _move(instance: Instance, name: str) -> None:
    target = _made_folder(instance) / name
    try:
        with suppress(FileNotFoundError):  # A restartpoint has just removed it.
            (instance.wal / name).rename(target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        copy(instance, name)


def _made_folder(instance: Instance) -> Path:
    """Create the folder. If pg_wal links to another file system, the folder links there too, so that renames work."""
    path = folder(instance)
    if not path.exists():
        path.unlink(missing_ok=True)  # The operator has deleted the target of the link.
        beside_wal = instance.wal.resolve().with_name(f"{instance.wal.resolve().name}.unarchived")
        if beside_wal.parent.stat().st_dev == instance.wal.stat().st_dev != path.parent.stat().st_dev:
            with suppress(PermissionError):
                beside_wal.mkdir(0o700, exist_ok=True)
                files.sync(beside_wal.parent)
                path.symlink_to(beside_wal)
        path.mkdir(0o700, exist_ok=True)
        files.sync(path.parent)
    return path
