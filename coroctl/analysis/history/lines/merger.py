"""Merge the lines of several nodes by time.

Lines of one node keep their order, and a line without a time stays with the one before it. If two lines have the same
time, the node that was named first comes first. Times are not corrected, because it is not known whose clock is wrong.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from coroctl.model import NodeId


class NodeLine(NamedTuple):
    node: NodeId
    time: float | None
    """The time that the line begins with, by the node's clock; None if there is none."""
    text: str | None
    """None stands for omitted lines."""


class Merger:
    """Accepts lines in any order of nodes, and returns them in the order of their times."""

    def __init__(self, nodes: Sequence[NodeId]) -> None:
        self._waiting: dict[NodeId, deque[tuple[float, float, NodeLine]]] = {node: deque() for node in nodes}
        """For each node its lines, each after the time that orders it, and the moment when it arrived."""
        self._times = dict.fromkeys(nodes, float("-inf"))

    def take(self, lines: Iterable[NodeLine], now: float) -> None:
        """Add the next lines of a node. `now` may come from any clock that does not jump."""
        for line in lines:
            if line.time is not None:
                self._times[line.node] = line.time
            self._waiting[line.node].append((self._times[line.node], now, line))

    @property
    def is_empty(self) -> bool:
        return not any(self._waiting.values())

    def ready(self, before: float) -> Iterator[NodeLine]:
        """Yield lines in order, up to the first that arrived after `before`: an earlier line might still follow it."""
        while heads := [lines for lines in self._waiting.values() if lines]:
            first = min(heads, key=lambda lines: lines[0][0])
            _, arrived, line = first[0]
            if arrived > before:
                return
            first.popleft()
            yield line
