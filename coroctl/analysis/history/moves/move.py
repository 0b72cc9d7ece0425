"""Define a move, and recognise one that two sources report."""

from __future__ import annotations

from collections import defaultdict
from enum import Enum
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from coroctl.analysis.history.incidents.values import Clue
    from coroctl.model import ManagedResource

SAME_S: Final = 300.0
"""By how much two sources may differ about the time of a move. One may have the clock of a laptop."""


class Kind(Enum):
    """The values are codes in the catalogue of events. The last three are for logs that show only one end."""

    MOVED = "moved"
    PROMOTED = "moved/promoted"
    STARTED = "moved/started"
    STOPPED = "moved/stopped"
    DEMOTED = "moved/demoted"

    @property
    def is_role(self) -> bool:
        return self in (Kind.PROMOTED, Kind.DEMOTED)


class Move(NamedTuple):
    """A completed change of where a resource runs, or is promoted. A node that is not known is empty."""

    kind: Kind
    name: str
    former: str
    node: str
    earliest: float
    at: float
    """It was completed between `earliest` and this time."""
    clues: tuple[Clue, ...] = ()
    title: str = ""
    """The name that the operator has given a guest."""
    why: str = ""

    def renamed(self, short: Callable[[str], str]) -> Move:
        return self._replace(former=short(self.former), node=short(self.node))


def is_single(resource: ManagedResource) -> bool:
    """Whether it runs on one node at a time. The instances of a clone come and go with their nodes."""
    if resource.kind == "bundle":
        return resource.wanted == 1
    return resource.kind not in ("clone", "promotable") and resource.wanted is None  # A fence device can be cloned.


def former_node(resource: ManagedResource, moves: Iterable[Move]) -> str:
    """Return where it ran or was promoted before; empty unless the last of its moves has led to where it is."""
    own = [one for one in moves if one.name == resource.name and one.kind.is_role == bool(resource.promoted)]
    is_there = own and any(_is_same(own[-1].node, node) for node in resource.promoted or resource.nodes)
    return own[-1].former if is_there else ""


def _is_same(node: str, other: str) -> bool:
    return node.partition(".")[0] == other.partition(".")[0]


def merged(first: Iterable[Move], second: Iterable[Move]) -> list[Move]:
    """Return the moves of two sources by time. One that both have keeps the time of `first`."""
    unmatched: dict[str, list[Move]] = defaultdict(list)
    for one in first:
        unmatched[one.name].append(one)
    found = []
    for one in second:
        if distances := [(abs(each.at - one.at), n) for n, each in enumerate(unmatched[one.name]) if _fits(one, each)]:
            same = unmatched[one.name].pop(min(distances)[1])
            fuller = same if same.former and same.node else one
            one = fuller._replace(at=same.at, clues=(*same.clues, *one.clues), why=same.why or one.why)
        found.append(one)
    return sorted([*found, *(one for rest in unmatched.values() for one in rest)], key=attrgetter("at", "name"))


def _fits(one: Move, other: Move) -> bool:
    """Compare the targets if both are known: a source that has missed a stopover names another former node."""
    ends = (one.node, other.node) if one.node and other.node else (one.former, other.former)
    return (
        max(one.earliest, other.earliest) - min(one.at, other.at) <= SAME_S
        and one.kind.is_role == other.kind.is_role
        and _is_same(*ends)
    )
