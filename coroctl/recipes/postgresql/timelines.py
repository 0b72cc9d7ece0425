"""Timeline histories with the lease term of each timeline, and what a replica must do to follow a master. No I/O.

Before a promotion, the master appends a comment with its term to the current history file. PostgreSQL copies that file
into the new timeline's, so the timeline and its term come into being in one step, and are replicated together.
"""

from __future__ import annotations

import re
from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql.instance import PostgresError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

_STAMP = re.compile(r"^# coroctl: term (\d+) opens the next timeline$")
_MASTER = re.compile(r"^# coroctl: its master is node (\d+)$")
_GIVEN_UP = re.compile(r"^# coroctl: an operator has given up the data of node (\d+)$")
_COMMENT = re.compile(r"^# coroctl: .*\n?", re.MULTILINE)
_RESTORED = "\trestored from a backup by coroctl\n"
_SWITCH = re.compile(r"\s*(\d+)\s+([0-9A-Fa-f]+/[0-9A-Fa-f]+)(\s|$)")


class Timeline(NamedTuple):
    number: int
    begin: int
    """The WAL location at which it branches off its parent."""
    term: int
    """0 if it was not opened by a master."""
    history: str
    """The text of its history file."""
    master: int = 0
    """The node that has opened it; 0 if that is not recorded."""
    given_up: frozenset[int] = frozenset()
    """The nodes whose commits an operator had given up by then."""

    @property
    def is_restored(self) -> bool:
        return self.history.endswith(_RESTORED)

    def is_same(self, other: Timeline) -> bool:
        """The number alone does not identify a timeline: two interrupted promotions can choose the same one.

        A cluster that has lost its state can even use the term again.
        """
        return self[:3] == other[:3] and self.master == other.master


Lineage = tuple[Timeline, ...]
"""A timeline and its ancestors, oldest first."""


class Tip(NamedTuple):
    """The last complete record of a node's WAL."""

    lineage: Lineage
    lsn: int
    """Where the record begins."""

    @property
    def timeline(self) -> Timeline:
        return self.lineage[-1]

    @property
    def term(self) -> int:
        """Raises PostgresError if the data has left the masters' history."""
        if not self.timeline.term and any(one.term for one in self.lineage):
            raise PostgresError(f"timeline {self.timeline.number} was not opened by a master, but promoted by hand")
        return self.timeline.term


class Way(Enum):
    STREAM = "stream"
    REWIND = "rewind"
    COPY = "copy"


def parse_lsn(text: str) -> int:
    high, _, low = text.partition("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def stamped(history: str, term: int, master: int = 0, given_up: Iterable[int] = ()) -> str:
    """Return a history file's text, prepared for a promotion in that term."""
    newline = "\n" if history and not history.endswith("\n") else ""
    comments = [f"term {term} opens the next timeline", *([f"its master is node {master}"] if master else [])]
    comments += [f"an operator has given up the data of node {nodeid}" for nodeid in given_up]
    return history + newline + "".join(f"# coroctl: {comment}\n" for comment in comments)


def as_restored(recovered: Lineage, term: int) -> str:
    """Return the history of a recovery's timeline, as adopted in that term, without the timelines it never reached."""
    *earlier, own = recovered
    parent = [one for one in earlier if one.begin < own.begin][-1]
    # The archive can have the higher terms of a cluster that was set up anew since.
    history = without_stamps(parent.history) if any(one.term >= term for one in earlier) else parent.history
    return f"{stamped(history, term)}{parent.number}\t{format_lsn(own.begin)}{_RESTORED}"


def without_stamps(history: str) -> str:
    return _COMMENT.sub("", history)


def lineage(number: int, history: str) -> Lineage:
    """Return a timeline's lineage from its history file. Raises PostgresError if the text is damaged."""
    found: list[Timeline] = []
    current = following = blank = Timeline(number, 0, 0, "")
    text = ""
    for line in history.splitlines(keepends=True):
        text += line
        if stamp := _STAMP.match(line):
            following = blank._replace(term=int(stamp[1]))
        elif node := _MASTER.match(line):
            following = following._replace(master=int(node[1]))
        elif node := _GIVEN_UP.match(line):
            following = following._replace(given_up=following.given_up | {int(node[1])})
        elif switch := _SWITCH.match(line):
            found.append(current._replace(number=int(switch[1])))
            current, following = following._replace(begin=parse_lsn(switch[2]), history=text), blank
        elif line.strip() and not line.lstrip().startswith("#"):
            raise PostgresError(f"the history of timeline {number} is damaged: {line.strip()!r}")
    return (*found, current)


def leads_to(own: Lineage, other: Lineage) -> bool:
    """Return True if the first lineage is the other one, or a beginning of it."""
    return len(own) <= len(other) and all(map(Timeline.is_same, own, other))


def owner(of: Lineage, end: int) -> Timeline:
    """Return the timeline whose file a recovery reads for the segment that ends there: the newest with a part in it."""
    return [timeline for timeline in of if timeline.begin < end][-1]


def term_at(of: Lineage, end: int) -> int:
    """Return the term of WAL that ends at this location. A timeline counts only from its first record."""
    return max((one.term for one in of if one.begin < end), default=0)


def first_lacking(tip: Tip, master: Lineage) -> tuple[int, int] | None:
    """Return the term and the location from which a node's WAL is not in the master's history; None if all of it is."""
    ends = [*(one.begin for one in tip.lineage[1:]), tip.lsn + 1]
    for own, end, theirs, later in zip(tip.lineage, ends, (*master, None), (*master[1:], None, None), strict=False):
        if not (theirs and own.is_same(theirs)):
            return term_at(tip.lineage, own.begin + 1), own.begin
        if later and later.begin < end:
            return own.term, later.begin
    return None


def way_to_follow(tip: Tip, master: Lineage, has_wal_from: Callable[[int], bool]) -> tuple[Way, str]:
    """Return how a copy of the master's database can follow it, and why it cannot simply stream."""
    if not leads_to(tip.lineage, master):
        # pg_rewind goes by timeline numbers, and would take two different timelines for one.
        return Way.COPY, f"timeline {tip.timeline.number} of this node is not in the master's history"
    later = master[len(tip.lineage) :]
    if any(one.is_restored for one in later):
        return Way.COPY, "the master's database was restored from a backup"
    if not has_wal_from(min([tip.lsn, *(one.begin for one in later)])):
        return Way.COPY, "the master no longer has the WAL that this node needs (see max_slot_wal_keep_size)"
    if first_lacking(tip, master):
        if later[0].master == tip.timeline.master != 0:  # A primary sends only what it has flushed.
            return Way.COPY, "a master has lost WAL that it had sent, so only this copy may have some commits"
        return Way.REWIND, f"this node has WAL beyond {format_lsn(later[0].begin)} that the master does not have"
    return Way.STREAM, ""
