"""Which WAL a primary can still send to a standby. No I/O."""

from __future__ import annotations

from itertools import zip_longest
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import wal

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.recipes.postgresql.timelines import Lineage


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
