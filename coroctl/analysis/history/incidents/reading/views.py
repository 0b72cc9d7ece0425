"""Read each node's view of the membership, from corosync's log and from corolistener's events."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.reading.facts import AT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import Clue

SAME_CHANGE_S: Final = 2.0
"""corosync logs all lines of one change within this time."""
LONGEST_WAIT_S: Final = 180.0
"""No cluster waits longer than this for consensus."""
_TOKEN: Final = frozenset({"token-timed-out", "token-late"})
_FORMED: Final = frozenset({"membership-left", "membership-joined", "membership-unchanged"})
_QUORUM: Final = {"quorum-lost": False, "quorum-gained": True}
_LINES: Final = frozenset({*_FORMED, *_QUORUM, "quorum-members", "leave-not-announced", "corosync-started"})
_EVENTS: Final = frozenset({"members", "sample", "corosync-lost"})


@dataclass(slots=True)
class View:
    """A membership, as one of its members has seen it."""

    at: float
    observer: str
    ring: str
    members: frozenset[str]
    quorate: bool
    joined: frozenset[str] = frozenset()
    left: frozenset[str] = frozenset()
    """A node that was gone only briefly has both left and joined."""
    unannounced: frozenset[str] | None = None
    """Those that left without a leave message; None if the source does not say."""
    clues: list[Clue] = field(default_factory=list)
    waited_s: float | None = None
    """For how long the observer had missed the token; None if it did not log that."""


def views_of(facts: Facts) -> list[View]:
    """Return the views of all nodes by time. Of a ring that is in both sources, the log's view counts."""
    lines: dict[str, list[Clue]] = defaultdict(list)
    events: dict[str, list[Clue]] = defaultdict(list)
    for clue in facts.evidence.clues:
        if clue.code in (_EVENTS if clue.recorded else _LINES) or clue.code in _TOKEN:
            (events if clue.recorded else lines)[clue.node].append(clue)
    found = [view for clues in lines.values() for view in _logged(facts, clues)]
    known = {(view.observer, view.ring) for view in found}
    recorded = (view for clues in events.values() for view in _recorded(facts, clues))
    return sorted([*found, *(view for view in recorded if (view.observer, view.ring) not in known)], key=AT)


def _logged(facts: Facts, clues: Sequence[Clue]) -> list[View]:
    node = clues[0].node
    views: list[View] = []
    members = frozenset({node, *facts.names.values()})
    # Only changes of quorum are logged, so the first one shows how it was before.
    quorate = next(
        (clue.code != "quorum-gained" for clue in clues if clue.code in (*_QUORUM, "corosync-started")), True
    )
    token: Clue | None = None
    for clue in _with_lost_lines(clues):
        last = views[-1] if views and abs(clue.at - views[-1].at) <= SAME_CHANGE_S else None
        if clue.code in _TOKEN:
            token = clue
        elif clue.code == "corosync-started":
            members, quorate, token = frozenset({node}), False, None
        elif clue.code in _FORMED:
            joined, left = facts.named(clue.fields.get("joined")), facts.named(clue.fields.get("left"))
            members = members - left | joined
            ring = str(clue.fields.get("ring"))
            views.append(View(clue.at, node, ring, members, quorate, joined, left, frozenset(), [clue]))
            views[-1].waited_s, token = _waited_s(token, clue.at), None
        elif clue.code in _QUORUM:
            quorate = _QUORUM[clue.code]
            if last is None:  # the quorum device or the expected votes have changed
                views.append(last := View(clue.at, node, "", members, quorate))
            last.quorate = quorate
            last.clues.append(clue)
        elif clue.code == "quorum-members":
            members = facts.named(clue.fields.get("nodes")) or members
            if last is not None:
                last.members = members
        elif last is not None:
            last.unannounced = facts.named(clue.fields.get("node"))
            last.clues.append(clue)
    return views


def _with_lost_lines(clues: Sequence[Clue]) -> Iterator[Clue]:
    """Add the new membership where an excerpt has only the line that follows it."""
    formed = -inf
    for clue in clues:
        if clue.code in _FORMED:
            formed = clue.at
        elif clue.code == "leave-not-announced" and abs(clue.at - formed) > SAME_CHANGE_S:
            yield clue._replace(code="membership-left", fields={"left": clue.fields.get("node"), "ring": ""})
        yield clue


def _waited_s(token: Clue | None, formed: float) -> float | None:
    """A timeout always ends in a new membership. A warning, at 75% of the timeout, does so within twice its time."""
    if token is None:
        return None
    late_ms = token.fields.get("time")
    limit = 2 * float(late_ms) / 1000 + SAME_CHANGE_S if late_ms else LONGEST_WAIT_S
    return formed - token.at if 0 <= formed - token.at <= limit else None


def _recorded(facts: Facts, clues: Sequence[Clue]) -> Iterator[View]:
    """Yield the changes. The first membership of a daemon, or after a restart of corosync, has lost nobody."""
    # Without an earlier sample, a first membership with quorum is most likely what is left of a complete one.
    is_change = clues[0].code == "members" and clues[0].fields.get("quorate") == "yes"
    everyone = frozenset(facts.names.values())
    last = View(0.0, "", "", everyone, quorate=True) if is_change else None
    for clue in clues:
        if clue.code == "corosync-lost":
            last = None
            continue
        ring, quorate = str(clue.fields.get("ring", "")), clue.fields.get("quorate") == "yes"
        if not ring or (last is not None and (last.ring, last.quorate) == (ring, quorate)):
            continue
        members = facts.named(clue.fields.get("nodes"))
        if last is not None and last.ring == ring and clue.at - last.at <= SAME_CHANGE_S:
            last.quorate = quorate
            continue
        if facts.first("daemon-started", clue.node, clue.at - 0.1, clue.at + SAME_CHANGE_S):
            last = None  # a daemon records its first membership just before its start
        before = last.members if last is not None else frozenset()
        joined = members - before if clue.code == "members" else frozenset()
        last = View(clue.at, clue.node, ring, members, quorate, joined, before - members, None, [clue])
        yield last
