"""Read sent logs, each in its order, its year and its time zone.

A missing year or date comes from the other logs, the report's date or the modification time. A system log is sorted by
time unless systemd or the time daemon has logged a step of the clock. In corolistener's file, a step of up to 12 hours
counts if a later term has an earlier time.
"""

from __future__ import annotations

import time
from itertools import chain, pairwise
from tempfile import SpooledTemporaryFile
from typing import IO, TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.evidence.collect import Collector, short_name
from coroctl.analysis.history.evidence.sent import SentLog, about
from coroctl.analysis.history.lines.cleaning import Cleaner
from coroctl.analysis.history.lines.entries import HALF_YEAR_S
from coroctl.sources.history import zones
from coroctl.sources.history.sent_file import SentFile, packed, unpacked_lines
from coroctl_widgets.logfile.months import Months

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence


SPOOLED: Final = 4_000_000
"""A log that must be stored stays in memory up to this many compressed bytes."""


class _Read(NamedTuple):
    log: SentLog
    hosts: set[str]
    """The names of its hosts, and its node's directory in a report."""
    has_year: bool


class Reader:
    """Reads one log after the other. Those read first supply the zone and the month that later ones lack."""

    def __init__(self, files: Sequence[SentFile], period: tuple[float, float]) -> None:
        self.stated: list[zones.Stated] = []
        self.notes: list[str] = []
        self._period = period
        self._dated = max((at for file in files for _, at in file.times(with_year=True)), default=None)
        self._read: list[_Read] = []

    def read(self, file: SentFile) -> SentLog:
        """Read a whole log. Raises OSError."""
        known = [at for log, *_ in self._read for one in log.collector.excerpts for at in (one.first, one.last)]
        step = -1 if _is_reversed(file) else 1
        cleaner = Cleaner(Months(max(known, default=file.changed), min(known, default=0.0), step))
        hosts = ({file.node} if file.node else {short_name(host) for host, _ in file.times()} | {file.home}) - {""}
        twins = [one for one in self._read if hosts & one.hosts or not hosts]
        has_year = not any(file.doubt())
        models = [one.log.collector for one in twins if one.has_year and not has_year]
        # Only a file that was named, and so has no limit, goes to disk.
        with SpooledTemporaryFile(0 if file.is_found else SPOOLED) as spool:
            blocks = cleaner.blocks(chain([file.head], file.rest))
            collector = self._in_zone(
                file, hosts, _Stored(blocks, spool, step) if models or step < 0 else blocks, models
            )
        if other := next((one.log.path for one in twins if zones.copies(collector, one.log.collector)), None):
            conflict = f"seems to be in another time zone than {other}, so incidents may be told twice; leave one out"
            self.notes.append(about(file.path, conflict))
        log = SentLog(file.path, file.node, collector, cleaner.joined, cleaner.months.guesses)
        self._read.append(_Read(log, hosts, has_year))
        return log

    def _in_zone(
        self, file: SentFile, hosts: set[str], blocks: Iterable[list[str]], models: list[Collector]
    ) -> Collector:
        """Read a log in its host's zone, and once more if the same messages in `models` show that it has another."""
        self._note_zone([file.date, *file.head[:: len(file.head) // 20 + 1]], file, hosts)
        with zones.using(zones.of_hosts(hosts, self.stated)):
            collector = self._collect(file, hosts, blocks)
            copies = (one for model in models for one in zones.copies(collector, model))
            shown = [zones.Stated("", at, time.localtime(at + ahead).tm_gmtoff + ahead) for at, ahead in copies]
        if not shown:
            return collector
        with zones.using(zones.fitting(shown)):
            zone = zones.named(time.localtime(one.at).tm_gmtoff for one in shown)
            self.notes.append(about(file.path, f"was read in the time zone {zone}, in which it matches another log"))
            return self._collect(file, hosts, blocks)

    def _note_zone(self, lines: list[str], file: SentFile, hosts: set[str]) -> None:
        for one in zones.stated_in(lines):
            owners = hosts if file.node or not one.host else {one.host, file.home or one.host}
            self.stated += (one._replace(host=host) for host in owners or [""])

    def _collect(self, file: SentFile, hosts: set[str], blocks: Iterable[list[str]]) -> Collector:
        def lines() -> Iterator[str]:
            for block in blocks:
                self._note_zone(block[-2:], file, hosts)
                yield from block

        newest = file.changed if file.is_dated or self._dated is None else self._dated + HALF_YEAR_S
        collector = Collector(newest, file.node, self._period)
        collector.take(lines())
        return collector


def _is_reversed(file: SentFile) -> bool:
    steps = [b - a for (host, a), (same, b) in pairwise(file.times()) if host == same and a != b]
    return 2 * sum(step < 0 for step in steps) > len(steps)


class _Stored:
    """Holds blocks of lines, so that they can be read repeatedly, and with a `step` of -1 backwards."""

    def __init__(self, blocks: Iterable[list[str]], spool: IO[bytes], step: int) -> None:
        self._spool, self._step = spool, step
        self._places = [(spool.tell(), spool.write(packed(block))) for block in blocks]

    def __iter__(self) -> Iterator[list[str]]:
        for start, size in self._places[:: self._step]:
            self._spool.seek(start)
            yield unpacked_lines(self._spool.read(size))[:: self._step]
