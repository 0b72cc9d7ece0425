"""Read the evidence in log files that somebody has sent."""

from __future__ import annotations

import io
import os
import re
import sys
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager
from itertools import chain, pairwise
from pathlib import Path
from tempfile import TemporaryFile
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from coroctl.analysis.history.evidence.collect import MOST_CLUES, Collector, Excerpt, Span, short_name
from coroctl.analysis.history.evidence.merge import boots_of, clues_of
from coroctl.analysis.history.incidents.values import Evidence
from coroctl.analysis.history.lines.entries import HALF_YEAR_S, EntryParser
from coroctl.analysis.history.lines.explain import as_logged
from coroctl.conf.cluster import read_cluster
from coroctl.conf.document import Document
from coroctl.errors import CoroctlError
from coroctl.words import plain
from coroctl_widgets.logfile import times
from coroctl_widgets.logfile.decoding import lines_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.conf.cluster import NodeConf

HEAD: Final = 1000
"""The number of lines by which a file's kind, order and year are recognised."""
AROUND_S: Final = times.DAY
"""Lines are kept from this long around a period, so that the incidents at its edges are complete."""
NO_FILE: Final = "not among the files"
_NAMED: Final = re.compile(r"([\w.-]+)=(.+)", re.DOTALL)
_DATED: Final = re.compile(r'\W{0,3}(?:\w{3} )?\d{4}-\d\d-\d\d|\d{10}\.|.*"__REALTIME_TIMESTAMP"')
_ZONE: Final = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+(?:Z|([+-])(\d\d):?(\d\d))")
_NOT_A_NAME: Final = re.compile(
    r"corosync|corolistener|pacemaker|journal(?:ctl)?|syslog|messages|daemon|kern|logs?|txt|json|gz|xz|bz2|var|tmp"
)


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


class Sent(NamedTuple):
    evidence: Evidence
    periods: Mapping[str, tuple[float, float]]
    """The nodes that have lines, each with the times of its first and its last."""
    notes: tuple[str, ...]
    """What the reader should know about the files."""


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
    excerpts, spans = _by_node(collectors, [node.name for node in nodelist])
    periods = {node: (min(one.first for one in own), max(one.last for one in own)) for node, own in excerpts.items()}
    evidence = Evidence(
        clues=tuple(clue for node, own in excerpts.items() for clue in clues_of(node, own)),
        names={node.nodeid: node.name for node in nodelist if node.nodeid and node.name},
        since=max(since, min(first for first, _ in periods.values())),
        until=min(until + AROUND_S, max(last for _, last in periods.values())),
        boots=tuple(boot for node, own in spans.items() for boot in boots_of(node, own)),
        missing={node.name: NO_FILE for node in nodelist if node.name and node.name not in excerpts},
        addresses={address: node.name for node in nodelist for address in node.addresses if address and node.name},
        witnesses=frozenset(node.name for node in nodelist if node.witness),
    )
    return Sent(evidence, periods, notes)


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


def _by_node(
    collectors: Sequence[tuple[SentFile, Collector]], configured: Sequence[str]
) -> tuple[dict[str, list[Excerpt]], dict[str, list[Span]]]:
    """Assign excerpts and spans to nodes. A node has the name that the nodelist gives it, if there is one."""
    hosts = [one.host for _, collector in collectors for one in collector.excerpts if one.host]
    names = {(short_name(name) or name).lower(): name for name in (*reversed(hosts), *configured)}
    excerpts: dict[str, list[Excerpt]] = defaultdict(list)
    spans: dict[str, list[Span]] = defaultdict(list)
    for file, collector in collectors:
        named = {one.host for one in collector.excerpts if one.host}
        default = file.node or (named.pop() if len(named) == 1 else _name_in(file.path, names))
        for host, excerpt in ((one.host or default, one) for one in collector.excerpts):
            node = names.get((short_name(host) or host).lower(), host)
            excerpts[node].append(excerpt)
            spans[node] += excerpt.all_spans()
        spans[names.get(default.lower(), default)] += collector.listed
    return excerpts, spans


def _name_in(path: str, known: dict[str, str]) -> str:
    """Return the node of a file whose lines do not name it: a known one in its path, else what its name has left."""
    for part in reversed(Path(path).parts):
        for name in sorted(known, key=len, reverse=True):
            if re.search(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", part.lower()):
                return known[name]
    for part in reversed(Path(path).parts):
        words = re.split(r"[-_. ]+", re.sub(r"[.-]\d+(?=\.[a-z2]+$|$)(?<!-\d)(?<!-\d\d)", "", part))
        if left := [word for word in words if word.strip("/") and not _NOT_A_NAME.fullmatch(word.lower())]:
            return "-".join(left)
    return next(iter(known.values())) if len(known) == 1 else "unnamed"
