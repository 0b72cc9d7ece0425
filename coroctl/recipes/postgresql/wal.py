"""Reads pg_wal. The files alone count, so a running, a stopped and a crashed server with the same WAL look the same."""

from __future__ import annotations

import os
import re
import struct
import subprocess
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files, timelines
from coroctl.recipes.postgresql.instance import TOOL_ENVIRONMENT, Instance, PostgresError, failure
from coroctl.recipes.postgresql.timelines import Lineage, Tip

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

_SEGMENT = re.compile(r"[0-9A-F]{24}")
_PAGE_HEADER = struct.Struct("=8xQ")
"""The start of a page, as far as the page's own WAL location."""
_LAST_GOOD = re.compile(r"error in WAL record at ([0-9A-F]+/[0-9A-F]+):")
_LISTED = re.compile(r"\blsn: ([0-9A-F]+/[0-9A-F]+),")
_LEAD_IN = 1 << 20
"""The size of the smallest segments."""
_NO_RECORD = "could not find a valid record after"


class _Segment(NamedTuple):
    path: Path
    begin: int
    end: int


def segment_begin(name: str, size: int) -> int:
    return (int(name[8:16], 16) << 32) + int(name[16:24], 16) * size


def segment_name(timeline: int, lsn: int, size: int) -> str:
    return f"{timeline:08X}{lsn >> 32:08X}{(lsn & 0xFFFFFFFF) // size:08X}"


def is_segment(name: str) -> bool:
    return bool(_SEGMENT.fullmatch(name))


def segments(instance: Instance) -> list[str]:
    """Return the names of the segment files, also of those that are only prepared for future WAL."""
    return sorted(filter(is_segment, (path.name for path in instance.wal.iterdir())))


def next_segment(instance: Instance) -> Path | None:
    """Return the file that follows the last one with WAL in it."""
    for name in reversed(segments(instance)):
        if last := _written(instance.wal / name):
            return instance.wal / segment_name(int(name[:8], 16), last.end, last.end - last.begin)
    return None


def has_begun(segment: Path) -> bool:
    return _written(segment) is not None


def history_file(instance: Instance, number: int) -> Path:
    return instance.wal / f"{number:08X}.history"


def archive_mark(instance: Instance, name: str, state: str) -> Path:
    """Return the file that says that a WAL file is "ready" for the archiver, or "done"."""
    return instance.wal / f"archive_status/{name}.{state}"


def known_timelines(instance: Instance) -> list[int]:
    """Return the numbers of the timelines that have a history here, newest first. Timeline 1 needs none."""
    names = instance.wal.glob(f"{'[0-9A-F]' * 8}.history")
    return sorted({1, *(int(path.stem, 16) for path in names)}, reverse=True)


def lineage(instance: Instance, number: int) -> Lineage:
    return timelines.lineage(number, files.read(history_file(instance, number)))


def tip(instance: Instance) -> Tip:
    """Return the last complete record, and make sure that it is on disk. Raises PostgresError.

    A history file alone counts for nothing: a replica receives it before it has caught up with that timeline.
    """
    if not instance.wal.is_dir():
        raise PostgresError(f"{instance.wal} is missing; `coroctl postgresql rebuild` copies the master's database")
    names = segments(instance)
    for number in known_timelines(instance):
        own = [instance.wal / name for name in names if int(name[:8], 16) == number]
        found = lineage(instance, number)
        for run in _runs(own):
            if (lsn := _last_record(instance, run, found[-1].begin)) is not None:
                return Tip(found, lsn)
    raise PostgresError(f"{instance.wal} has no valid WAL; `coroctl postgresql rebuild` copies the master's database")


def check_term(instance: Instance, term: int) -> None:
    if (found := tip(instance).term) != term:
        raise PostgresError(f"the WAL in {instance.data} ends in term {found}, not in term {term}")


def forget_later_timelines(instance: Instance, last: Tip) -> None:
    """Remove the history of timelines that this node has no record of. The server must be down.

    The next master may never have heard of them, and use their numbers again.
    """
    for number in known_timelines(instance):
        if number > last.timeline.number:
            files.remove(history_file(instance, number))


def restore_first_segments(instance: Instance) -> None:
    """Put back the first segment of each former timeline, if a promotion has renamed it to .partial for the archive.

    That happens if the timeline has ended within it. A walsender needs it for the end of the timeline before.
    """
    for partial in instance.wal.glob("*.partial"):
        path, mark = partial.with_suffix(""), instance.wal / f"archive_status/{partial.stem}.done"
        with suppress(FileNotFoundError):  # a checkpoint has just removed it
            if not _may_be_asked_for(instance, path.name, partial.stat().st_size):
                continue
            if not mark.exists():  # The archive must not take it for a whole segment.
                files.write(mark, "")
            if not path.exists():
                files.copy(partial, path)


def _may_be_asked_for(instance: Instance, name: str, size: int) -> bool:
    """Return True if the segment is the first of a former timeline, and WAL of that age is still kept."""
    former = lineage(instance, known_timelines(instance)[0])[1:-1]
    is_first = size > 0 and any(name == segment_name(one.number, one.begin, size) for one in former)
    return is_first and any(other[8:] == name[8:] for other in segments(instance))


def _runs(paths: list[Path]) -> Iterator[list[_Segment]]:
    """Yield the segments that follow each other without a gap, the last ones first.

    Recycled and preallocated files do not count, but one kind cannot be recognized here: at a timeline switch, a piece
    of the old timeline's unfinished last record can be recycled under its own segment number. No record begins in it.
    """
    run: list[_Segment] = []
    for path in reversed(paths):
        segment = _written(path)
        if run and not (segment and segment.end == run[0].begin):
            yield run
            run = []
        if segment:
            run.insert(0, segment)
    yield run


def _written(path: Path) -> _Segment | None:
    try:
        with path.open("rb", buffering=0) as stream:
            header, size = stream.read(_PAGE_HEADER.size), os.fstat(stream.fileno()).st_size
    except FileNotFoundError:  # a checkpoint has just recycled it
        return None
    begin = segment_begin(path.name, size)
    return _Segment(path, begin, begin + size) if header and header[8:] == _PAGE_HEADER.pack(begin)[8:] else None


def _last_record(instance: Instance, run: list[_Segment], begin: int) -> int | None:
    """Return the last record at or after `begin` that recovery would reach.

    PostgreSQL flushes a segment before it writes to the next one, so a power cut can leave holes only in the last. The
    scan starts a little before that one, and further back if it finds no complete record.
    """
    run = [segment for segment in run if segment.end > begin]
    if not run:
        return None
    files.sync(run[-1].path)
    starts = [(segment, segment.end - _LEAD_IN) for segment in reversed(run[:-1])]
    for first, lsn in (*starts, (run[0], run[0].begin)):
        files.sync(first.path)
        start = timelines.format_lsn(max(lsn, begin))
        span = (f"--path={instance.wal}", f"--start={start}", first.path.name, run[-1].path.name)
        complaint = _dump(instance, "--quiet", *span)[1]
        if found := _LAST_GOOD.search(complaint):
            return timelines.parse_lsn(found[1])
        # WAL that fills the last segment ends without an error, and only the listing names its last record.
        if not complaint and (found := _LISTED.search(_dump(instance, *span)[0])):
            return timelines.parse_lsn(found[1])
        if _NO_RECORD not in complaint:
            raise failure("pg_waldump", complaint)
    return None


def _dump(instance: Instance, *arguments: str) -> tuple[str, str]:
    """Run pg_waldump. Return its last line of output, and its error message if it failed."""
    command, pipe = instance.command("pg_waldump", *arguments), subprocess.PIPE
    with subprocess.Popen(command, env=TOOL_ENVIRONMENT, stdout=pipe, stderr=pipe, text=True, errors="replace") as tool:
        assert tool.stdout
        assert tool.stderr
        last, complaint = "".join(deque(tool.stdout, maxlen=1)), tool.stderr.read()
    return last, (complaint or "pg_waldump was terminated") if tool.returncode else ""
