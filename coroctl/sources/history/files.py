"""Read the evidence in log files that somebody has sent."""

from __future__ import annotations

import io
import os
import re
import sys
import time
from contextlib import ExitStack, contextmanager
from itertools import chain, pairwise
from pathlib import Path
from tempfile import TemporaryFile
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from coroctl.analysis.history.evidence.collect import MOST_CLUES, Collector
from coroctl.analysis.history.evidence.sent import Sent, SentLog, combined
from coroctl.analysis.history.lines.entries import HALF_YEAR_S, EntryParser
from coroctl.analysis.history.lines.explain import as_logged
from coroctl.conf.cluster import read_cluster
from coroctl.conf.document import Document
from coroctl.errors import CoroctlError
from coroctl.words import plain
from coroctl_widgets.logfile import times
from coroctl_widgets.logfile.decoding import lines_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.conf.cluster import NodeConf

HEAD: Final = 1000
"""The number of lines by which a file's kind, order and year are recognised."""
AROUND_S: Final = times.DAY
"""Lines are kept from this long around a period, so that the incidents at its edges are complete."""
_NAMED: Final = re.compile(r"([\w.-]+)=(.+)", re.DOTALL)
_DATED: Final = re.compile(r'\W{0,3}(?:\w{3} )?\d{4}-\d\d-\d\d|\d{10}\.|.*"__REALTIME_TIMESTAMP"')
_ZONE: Final = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+(?:Z|([+-])(\d\d):?(\d\d))")


class LogUnusable(CoroctlError):
    """A file cannot be read, or has no line that could be evidence."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(plain(f"{'standard input' if path == '-' else path}: {reason}"))


class SentFile(NamedTuple):
    """An open file, of which the first lines have been read."""

    path: str
    node: str
    """The node that the user has named for it; empty if the lines are to name it."""
    changed: float
    head: list[str]
    rest: Iterator[list[str]]

    @property
    def is_configuration(self) -> bool:
        return any(re.fullmatch(r"\s*(?:totem|nodelist) *\{\s*", line) for line in self.head) and not self.times()

    def times(self, *, with_year: bool = False) -> list[tuple[str, float]]:
        """Return the host and time of each line of the head."""
        parse = EntryParser(self.changed).parse
        lines = (as_logged(line) for line in self.head if not with_year or _DATED.match(line))
        return [(entry.host, entry.at) for entry in map(parse, lines) if entry]


@contextmanager
def opened(arguments: Sequence[str]) -> Iterator[list[SentFile]]:
    """Open files that are given as FILE or NAME=FILE; ``-`` is standard input. Raises LogUnusable."""
    with ExitStack() as stack:
        yield [_open(argument, stack) for argument in dict.fromkeys(arguments)]


def _open(argument: str, stack: ExitStack) -> SentFile:
    named = None if os.path.lexists(argument) else _NAMED.fullmatch(argument)
    node, path = named.groups() if named else ("", argument)
    with _reading(path):
        if path == "-":
            stream, changed = cast("io.BufferedIOBase", sys.stdin.buffer if sys.stdin else io.BytesIO()), time.time()
        else:
            stream = stack.enter_context(Path(path).expanduser().open("rb"))
            changed = os.fstat(stream.fileno()).st_mtime
        blocks, head = lines_of(stream), list[str]()
        while len(head) < HEAD and (block := next(blocks, None)) is not None:
            head += block
    if head and "\0ustar" in head[0][:300]:
        raise LogUnusable(path, "a tar archive; unpack it, and name its files")
    return SentFile(path, node, changed, head, blocks)


@contextmanager
def _reading(path: str) -> Iterator[None]:
    try:
        yield
    except IsADirectoryError:
        raise LogUnusable(path, f"is a directory; name its files, as in {Path(path) / '*'}") from None
    except OSError as error:
        raise LogUnusable(path, error.strerror or str(error)) from None


def stated_offset(files: Sequence[SentFile]) -> tuple[int, float] | None:
    """Return by how many seconds the files' times are ahead of UTC, and one such time; None unless they agree."""
    found = [match for file in files for line in (*file.head[:1], *file.head[-1:]) if (match := _ZONE.match(line))]
    offsets = {int(f"{one[1]}1") * (int(one[2]) * 3600 + int(one[3]) * 60) if one[1] else 0 for one in found}
    moment = times.at_start(found[0].string, 0) if len(offsets) == 1 else None
    return moment and (offsets.pop(), moment[0])


def evidence_of_files(files: Sequence[SentFile], since: float = 0.0, until: float = float("inf")) -> Sent:
    """Return the evidence in logs and, if it is among them, corosync.conf. Raises LogUnusable."""
    logs = [file for file in files if not file.is_configuration]
    nodelist = [node for file in files if file.is_configuration for node in _nodelist(file)]
    if not logs:
        raise LogUnusable(files[0].path, "is a configuration file; name the nodes' logs, too")
    dated = max((at for file in logs for _, at in file.times(with_year=True)), default=None)
    collectors = [(file, _collect(file, dated, (since - AROUND_S, until + AROUND_S))) for file in logs]
    notes = _check(collectors)
    read = [SentLog(file.path, file.node, collector) for file, collector in collectors]
    return combined(read, nodelist, since, until + AROUND_S)._replace(notes=notes)


def _nodelist(file: SentFile) -> tuple[NodeConf, ...]:
    return read_cluster(Document.survey("\n".join([*file.head, ""]).encode(), file.path)[0]).nodes


def _collect(file: SentFile, dated: float | None, period: tuple[float, float]) -> Collector:
    """Read a log. `dated` is a time from a log that states the year: lines without one are from about then."""
    collector = Collector(file.changed if dated is None else dated + HALF_YEAR_S, file.node, period)
    blocks: Iterator[list[str]] = chain([file.head], file.rest)
    with _reading(file.path):
        for block in _backwards(blocks) if _is_reversed(file) else blocks:
            collector.take(block)
    return collector


def _is_reversed(file: SentFile) -> bool:
    steps = [b - a for (host, a), (same, b) in pairwise(file.times()) if host == same and a != b]
    return 2 * sum(step < 0 for step in steps) > len(steps)


def _backwards(blocks: Iterator[list[str]]) -> Iterator[list[str]]:
    """Yield the lines from the last to the first, through a temporary file."""
    with TemporaryFile() as spool:
        ends = [0]
        for block in blocks:
            ends.append(ends[-1] + spool.write("\n".join(block).encode()))
        for start, end in reversed(list(pairwise(ends))):
            spool.seek(start)
            yield spool.read(end - start).decode().split("\n")[::-1]


def _check(collectors: Sequence[tuple[SentFile, Collector]]) -> tuple[str, ...]:
    """Return notes on the files. Raises LogUnusable for one that is no log; an empty one is usual after a rotation."""
    notes = []
    for file, collector in collectors:
        is_empty = not any(line.strip() and not line.startswith("-- ") for line in file.head)
        if is_empty and any(other.timed for _, other in collectors):
            notes.append(str(LogUnusable(file.path, "has no entries")))
        elif not collector.timed and not (collector.listed and any(other.timed for _, other in collectors)):
            raise LogUnusable(file.path, "has no entries" if is_empty else times.MISSING)
        elif not any(other.known or len(other.spans()) > 1 for _, other in collectors):
            programs = "corosync, corolistener, Pacemaker, Proxmox VE or the kernel"
            raise LogUnusable(file.path, f"no line is a message of {programs} that coroctl knows")
        elif collector.dropped:
            why = f"only its last {MOST_CLUES} known messages were used; select a period with --since and --until"
            notes.append(str(LogUnusable(file.path, why)))
    return tuple(notes)
