"""Moves the duty to archive WAL with the primary's role. docs/internals/postgresql-rules.md has the argument.

A standby marks each segment as archived when it receives it. A new primary therefore queues again, for PostgreSQL's own
archiver, whatever its predecessor is not known to have archived.
"""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files, server, timelines, upstream, wal
from coroctl.recipes.postgresql.archiving import archive_record, lookup, unarchived
from coroctl.recipes.postgresql.archiving.archive_record import Record
from coroctl.recipes.postgresql.instance import Instance, PostgresError

if TYPE_CHECKING:
    from pathlib import Path

_ARCHIVER = """\
SELECT current_setting('archive_mode'), last_failed_wal, archived_count, failed_count,
    (pg_control_init()).bytes_per_wal_segment FROM pg_stat_archiver
"""


class _Archiver(NamedTuple):
    mode: str = ""
    last_failed: str = ""
    archived: int = 0
    failed: int = 0
    segment_size: int = 0


class Archive:
    """The archive as a primary sees it, from its promotion until it stops."""

    def __init__(self, instance: Instance, nodeid: int) -> None:
        self._instance, self._nodeid = instance, nodeid
        self._lineage = wal.lineage(instance, wal.known_timelines(instance)[0])
        self._archiver = _Archiver()
        self._has_taken_over = False
        self._deferred: dict[str, int] = {}
        """The inherited files that the archive has refused, and how many files it had accepted by then."""

    def tend(self) -> None:
        """Bring the queue and the record up to date. Raises PostgresError or OSError; the next call makes up for it."""
        if self._archiver.mode == "off":  # Only a restart changes that.
            return
        mode, last_failed, *numbers = server.query(self._instance, _ARCHIVER).split("|")
        before, self._archiver = self._archiver, _Archiver(mode, last_failed, *map(int, numbers))
        if mode == "off":
            archive_record.write(self._instance, None)
            return
        with upstream.locked(self._instance):
            record = archive_record.read(self._instance)
            record = self._advanced(record) if record and self._has_taken_over else self._take_over(record)
            archive_record.write(self._instance, record)
            self._has_taken_over = True
        is_in_the_way = self._archiver.failed > before.failed and self._is_inherited(last_failed)
        if is_in_the_way:
            self._pass_over(last_failed, record)
        self._try_again()
        if is_in_the_way:  # This wakes the archiver, and gives it a file with which to show that the archive works.
            server.query(self._instance, "SELECT pg_reload_conf(), pg_switch_wal()")

    def _take_over(self, record: Record | None) -> Record:
        *_, parent, own = self._lineage
        if record is None or not parent.term:
            is_first_master = all(one.term in (0, own.term) for one in self._lineage) and not self._has_taken_over
            gap = "" if is_first_master else _gap(f"it is not known what was archived before timeline {own.number}")
            first = min(map(self._begin, filter(wal.is_segment, waiting(self._instance))), default=own.begin)
            until = self._floor(min(first, own.begin))
            return Record(self._nodeid, own.number, until, parent.number, gap, missing_until=until if gap else 0)
        # The record's writer may have archived WAL, and a timeline, that this node has never received.
        fork = next((one for one in self._lineage if one.number > record.timeline), own)
        until = min(record.wal_until, self._floor(fork.begin))
        history = min(record.history_until, parent.number)
        missing_until = min(record.missing_until, self._floor(fork.begin))
        taken = Record(self._nodeid, own.number, until, history, record.gap, missing_until)
        is_restart = (record.nodeid, record.timeline) == (self._nodeid, parent.number)
        # Its own marks are true, but a segment that was set aside would pass for one that was archived and removed.
        if is_restart and not self._has_set_aside(until):
            taken = self._advanced(taken)
        missing = self._queue_what_is_owed(taken)
        if missing:
            why = f"the WAL from {missing[0]} to {missing[-1]} was no longer on the new master"
            end = self._begin(missing[-1]) + self._archiver.segment_size
            return taken._replace(gap=_gap(why), missing_until=max(missing_until, end))
        return taken

    def _has_set_aside(self, from_lsn: int) -> bool:
        return any(self._begin(name) >= from_lsn for name in unarchived.names(self._instance) if wal.is_segment(name))

    def _queue_what_is_owed(self, record: Record) -> list[str]:
        """Return the segments that this node no longer has."""
        *earlier, own = self._lineage
        owed = list(map(self._name, range(record.wal_until, self._floor(own.begin), self._archiver.segment_size)))
        for timeline in earlier:
            if timeline.number > record.history_until:
                path = wal.history_file(self._instance, timeline.number)
                files.write(path, timeline.history)  # as it was before the stamp of this promotion
                owed.append(path.name)
        for name in owed:
            if (self._instance.wal / name).exists():
                self._mark(name, "done").unlink(missing_ok=True)
                self._mark(name, "ready").touch()
        if owed:
            files.sync(_marks(self._instance))
            server.reload(self._instance)  # wakes the archiver
        return [name for name in owed if not (self._instance.wal / name).exists()]

    def _advanced(self, record: Record) -> Record:
        """A primary removes only archived segments, so the first one that is there without its mark is the limit."""
        until, history = record.wal_until, record.history_until
        for name in sorted(wal.segments(self._instance), key=self._begin):
            if (begin := self._begin(name)) >= until and name == self._name(begin):
                until = begin
                if not self._mark(name, "done").exists():
                    break
                until += self._archiver.segment_size
        for number in (one.number for one in self._lineage if one.number > record.history_until):
            if not self._mark(wal.history_file(self._instance, number).name, "done").exists():
                break
            history = number
        return record._replace(wal_until=until, history_until=history)

    def _is_inherited(self, name: str) -> bool:
        return name in waiting(self._instance) and int(name[:8], 16) < self._lineage[-1].number

    def _pass_over(self, name: str, record: Record) -> None:
        """Keep a refused file from blocking all later ones: many commands refuse a file that is archived already.

        Without a mark, PostgreSQL keeps the file. It is given up if it is refused again after another was accepted.
        """
        if self._archiver.archived <= self._deferred.setdefault(name, self._archiver.archived):
            self._mark(name, "ready").unlink(missing_ok=True)
            return
        is_owed = name.endswith(".history") and int(name[:8], 16) > record.history_until
        is_owed = is_owed or (wal.is_segment(name) and self._begin(name) >= record.wal_until)
        if is_owed and not lookup.has_identical(self._instance, name):
            unarchived.copy(self._instance, name)  # Once it is marked, a checkpoint can remove the last copy.
            gap = _gap(f"the archive refuses {name}, perhaps because it has that file")
            with upstream.locked(self._instance):
                archive_record.write(self._instance, record._replace(gap=gap))
        self._mark(name, "ready").rename(self._mark(name, "done"))

    def _try_again(self) -> None:
        for name, archived in list(self._deferred.items()):
            if self._mark(name, "done").exists() or not (self._instance.wal / name).exists():
                del self._deferred[name]
            elif self._archiver.archived > archived and not self._mark(name, "ready").exists():
                self._mark(name, "ready").touch()
                server.reload(self._instance)

    def _mark(self, name: str, state: str) -> Path:
        return wal.archive_mark(self._instance, name, state)

    def _floor(self, lsn: int) -> int:
        return lsn - lsn % self._archiver.segment_size

    def _begin(self, name: str) -> int:
        return wal.segment_begin(name, self._archiver.segment_size)

    def _name(self, begin: int) -> str:
        """Return the segment that a recovery reads there."""
        size = self._archiver.segment_size
        return wal.segment_name(timelines.owner(self._lineage, begin + size).number, begin, size)


def _gap(why: str) -> str:
    """Log a gap, and return its text. It replaces an earlier one: only a backup after the last gap is of use."""
    print(f"the WAL archive may have a gap: {why}", flush=True)
    return f"{why}; the backup must begin after {time.strftime('%F %T %Z')}"


def hold_back(instance: Instance, history: Path) -> None:
    """Keep a history file from being archived with the stamp of a promotion. It is queued again without that."""
    if archive_record.read(instance):
        (_marks(instance) / f"{history.name}.ready").unlink(missing_ok=True)


def waiting(instance: Instance) -> list[str]:
    """Return the files that wait for the archiver, in the order in which it takes them."""
    names = (path.stem for path in _marks(instance).glob("*.ready"))
    return sorted(names, key=lambda name: (not name.endswith(".history"), name))


def longest_wait_s(instance: Instance) -> float:
    """Return for how long the archiver's next file has been waiting; 0 if there is none."""
    for name in waiting(instance):
        with suppress(FileNotFoundError):
            return time.time() - (_marks(instance) / f"{name}.ready").stat().st_mtime
    return 0


def leave_to_successor(instance: Instance) -> None:
    """Let the archiver end after its present file. The record does not claim the others, so they are queued again."""
    for name in waiting(instance)[1:]:
        if not name.endswith(".backup"):  # Only this node has those.
            (_marks(instance) / f"{name}.ready").unlink(missing_ok=True)


def confirm(instance: Instance, gap: str) -> None:
    """Forget the gap that the operator has seen. Raises PostgresError."""
    with upstream.locked(instance):
        if (record := archive_record.read(instance)) is None:
            raise PostgresError("this node does not archive WAL: archive_mode is off")
        if record.gap != gap:
            raise PostgresError("the archive's record has changed meanwhile: run this again")
        archive_record.write(instance, record._replace(gap=""))


def _marks(instance: Instance) -> Path:
    return instance.wal / "archive_status"
