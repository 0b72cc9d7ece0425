"""Word moves as lines of the history, so that many of them take few lines."""

from __future__ import annotations

from collections import deque
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.values import Happening
from coroctl.catalogue import events
from coroctl.catalogue.row import fill
from coroctl.words import guest_label, listed, plain

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence

    from coroctl.analysis.history.moves.move import Move

MANY: Final = 8
SERIES_S: Final = 600.0
"""More than MANY moves from one node, with no longer pause than this, are one line."""
TOGETHER_S: Final = 10.0
"""Fewer share a line only if they have the same target, and follow each other within this time."""
DIGEST_S: Final = 60.0


def lines_of(moves: Iterable[Move]) -> list[Happening]:
    """Return the lines by time. Each has the time of its last move."""
    groups = []
    for series in _series(sorted(moves, key=attrgetter("at")), attrgetter("kind", "former"), SERIES_S):
        groups += [series] if len(series) > MANY else _series(series, attrgetter("node", "why"), TOGETHER_S)
    return sorted(map(line_of, groups), key=attrgetter("at"))


def _series(moves: Iterable[Move], key: Callable[[Move], Hashable], pause_s: float) -> list[list[Move]]:
    """Group the moves by key. A pause ends a group, and so does a resource that is in it already."""
    groups: list[dict[str, Move]] = []
    latest: dict[Hashable, dict[str, Move]] = {}
    for one in moves:
        group = latest.get(key(one))
        if group is None or one.name in group or one.at - next(reversed(group.values())).at > pause_s:
            group = latest[key(one)] = {}
            groups.append(group)
        group[one.name] = one
    return [list(group.values()) for group in groups]


def line_of(moves: Sequence[Move]) -> Happening:
    """Return one line for moves of the same kind from the same node."""
    last = moves[-1]
    row = events.ROWS[last.kind.value]
    names = [guest_label(one.name, one.title) for one in moves]
    targets = sorted({one.node for one in moves} - {""})
    if targets and not all(one.node for one in moves):
        targets.append("unknown nodes")
    fields = {
        "what": listed(names, 3 if len(moves) > MANY else None),
        "names": names,
        "former": last.former,
        "to": listed(targets, 4),
    }
    clues = tuple(clue for one in moves[:MANY] for clue in one.clues)
    why = f": {last.why}" if last.why and all(one.why == last.why for one in moves) else ""
    text = plain(fill(row.sentence, fields, {}) + why)
    return Happening(last.at, row.severity, text, clues, code=row.code, moves=tuple(moves))


class Digest:
    """For output that cannot be rewritten: after MANY reports within SERIES_S, there is one every DIGEST_S."""

    def __init__(self) -> None:
        self._held: list[Move] = []
        self._reported: deque[float] = deque(maxlen=MANY)

    def take(self, moves: Iterable[Move], now: float) -> list[Happening]:
        """Return the lines that are due."""
        self._held += moves
        is_busy = len(self._reported) == MANY and now - self._reported[0] < SERIES_S
        if not self._held or (is_busy and 0 <= now - self._reported[-1] < DIGEST_S):
            return []
        due, self._held = self._held, []
        self._reported.append(now)
        return lines_of(one._replace(at=now) for one in due)
