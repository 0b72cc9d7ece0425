"""Which WAL a primary can still send to a standby, and from where a rewind needs it."""

from __future__ import annotations

import re
import subprocess
from itertools import zip_longest
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import wal
from coroctl.recipes.postgresql.instance import TOOL_ENVIRONMENT, Instance
from coroctl.recipes.postgresql.timelines import format_lsn, parse_lsn

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.timelines import Lineage, Tip

_CHECKPOINT = re.compile(r"\blsn: (\S+), prev \S+ desc: CHECKPOINT_(?:ONLINE|SHUTDOWN) redo (\S+);")
_OVERLAP = 1024
"""More than a checkpoint record can reach into the next segment."""


class Checkpoint(NamedTuple):
    record: int
    redo: int
    """Where it began, and so where a replay begins. For a spread checkpoint, that is long before its record."""


class KeptWal(NamedTuple):
    lineage: Lineage
    end: int
    segment_size: int
    names: frozenset[str]
    """The segment files. A .partial one counts by its former name: see `wal.restore_first_segments`."""

    def reaches_back_to(self, lsn: int) -> bool:
        """The oldest file does not tell: one that waits for the archive outlasts later ones."""
        return all(name in self.names for name in self._read_from(lsn))

    def _read_from(self, lsn: int) -> Iterator[str]:
        """Yield the files that a walsender opens. It reads the last piece of a timeline from its child's file."""
        size = self.segment_size
        # After a point-in-time recovery, an earlier timeline can be listed with WAL beyond a later one's beginning.
        first = max(index for index, one in enumerate(self.lineage) if one.begin <= lsn)
        for timeline, child in zip_longest(self.lineage[first:], self.lineage[first + 1 :]):
            start, stop = max(lsn, timeline.begin), child.begin if child else self.end
            if start < stop:
                for begin in range(start - start % size, stop, size):
                    owner = child if child and stop < begin + size else timeline
                    yield wal.segment_name(owner.number, begin, size)


def last_common_checkpoint(instance: Instance, tip: Tip, theirs: KeptWal) -> Checkpoint | None:
    """Search this node's WAL backwards from where the master has left it. Return None if a segment is missing."""
    size, fork = theirs.segment_size, theirs.lineage[len(tip.lineage)].begin
    for begin in reversed(range(0, fork, size)):
        timeline = max(one.number for one in tip.lineage if one.begin < begin + size)
        if not (instance.wal / wal.segment_name(timeline, begin, size)).exists():
            break
        span = (f"--start={format_lsn(begin)}", f"--end={format_lsn(min(fork, begin + size + _OVERLAP))}")
        command = instance.command("pg_waldump", f"--path={instance.wal}", f"--timeline={timeline}", "-rXLOG", *span)
        # pg_waldump fails if no record begins in the segment.
        listing = subprocess.run(command, env=TOOL_ENVIRONMENT, capture_output=True, check=False).stdout
        if found := _CHECKPOINT.findall(listing.decode(errors="replace")):
            return Checkpoint(*map(parse_lsn, found[-1]))
    return None
