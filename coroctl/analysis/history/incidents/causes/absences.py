"""Find the periods in which a node was not part of the cluster.

Both sides of a network partition report that the other has left. The side without quorum is the absent one, also if
only its logs could be read.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass, field
from heapq import merge
from math import inf
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.causes.scene import DETECTION_S, FENCED_WITHIN_S, SHUTDOWN_S
from coroctl.analysis.history.incidents.reading.clocks import TICK_S
from coroctl.analysis.history.incidents.reading.facts import AT, Fact
from coroctl.analysis.history.incidents.reading.views import LONGEST_WAIT_S, View

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.analysis.history.incidents.reading.facts import Facts

SPLIT_S: Final = 5.0
"""All sides of a partition form their memberships within this time."""
SAME_BOOT_S: Final = 5.0
"""The journal and the events date one boot this close together."""
_FAILURES: Final = "booted watchdog kernel-panic corosync-died"
_OWN_SIGNS: Final = f"corosync-stopping corosync-unloads corosync-gone {_FAILURES} corosync-started new-node"


@dataclass(slots=True, eq=False)
class Absence:
    node: str
    since: float
    """When the node logged that it leaves, when the others noticed, or else when its log ends."""
    floor: float
    """When its previous absence ended. Nothing earlier can explain this one."""
    back: View | None = None
    restarted: float = -inf
    """When it started again, if that is the first sign of the absence."""
    noticed: list[View] = field(default_factory=list)
    """The views in which others have lost it."""
    own: list[View] = field(default_factory=list)
    """The views in which it has lost others."""
    sides: tuple[frozenset[str], ...] = ()
    """The parts into which the cluster fell, as far as their logs are known."""
    undecided: bool = False
    """Whether no side is known to have gone on as the cluster. Then the node's own view is as good as any."""
    others_may_serve: bool = False
    """Whether its side has lost quorum, and the nodes that it has lost are unread and may have a quorum."""
    end: float = inf
    """When it was back. If the logs lack that, but show that it was, the last that is known of this absence."""

    @property
    def noticed_at(self) -> float:
        return self.noticed[0].at if self.noticed else self.since


class Absences:
    """Follows the memberships, and what the nodes log about themselves. The results are `found` and `starts`."""

    def __init__(self, facts: Facts, views: Sequence[View]) -> None:
        self.found: list[Absence] = []
        self.starts: list[Fact] = []
        """The starts of nodes that are not known to have been members before."""
        self._facts = facts
        self._losses = [view for view in views if view.left]
        self._away: dict[str, Absence] = {}
        self._last: dict[str, Absence] = {}
        self._seen: set[str] = set()
        signs: list[View | Fact] = [*facts.find(_OWN_SIGNS)]
        for one in merge(signs, views, key=AT):
            if isinstance(one, View):
                self._take_view(one)
            else:
                self._take_sign(one)

    def _take_sign(self, sign: Fact) -> None:
        node = sign.node
        if node in self._away and (end := self._left_behind(self._away[node], sign)):
            self._away.pop(node).end = end
        if node in self._away:
            return
        if sign.kind == "new-node" or (sign.kind == "corosync-started" and node not in self._seen):
            self.starts.append(sign)
        elif sign.kind in ("booted", "corosync-started"):
            self._open(node, self._facts.last_sign(node, sign.at - TICK_S / 2) or sign.at).restarted = sign.at
        else:
            self._open(node, sign.at)

    def _left_behind(self, past: Absence, sign: Fact) -> float | None:
        """Return a time between an absence and a sign that has a cause of its own, since the node ran in between."""
        facts, node = self._facts, sign.node
        if sign.kind not in _FAILURES.split():
            return None
        if (boot := facts.last("booted", node, sign.at)) and boot.at >= past.since:
            is_same = sign.kind == "booted" and sign.at - boot.at <= SAME_BOOT_S
            return None if is_same else boot.at + TICK_S
        ran_until = (facts.last_sign(node, sign.at) or -inf) if sign.kind == "booted" else sign.at
        is_slow = facts.first("shutting-down", node, past.since - SHUTDOWN_S, past.since + LONGEST_WAIT_S)
        is_fenced = facts.first("fenced", node, ran_until - 60, sign.at + 60)
        if ran_until - past.since <= LONGEST_WAIT_S or is_slow or is_fenced:
            return None
        return ran_until - LONGEST_WAIT_S

    def _take_view(self, view: View) -> None:
        self._revise(view)
        ended = self._ended_by_ring(view) if view.left & view.joined else {}
        self._away |= ended
        if view.observer not in self._away and view.left - self._away.keys():
            self._split(view)
        if view.left:
            self._note_loss(view)
        absent = self._away.get(view.observer)
        rejoins = view.joined and (view.quorate or view.joined & self._seen - self._away.keys())
        regains = view.is_relayed and self._facts.first("quorate", view.observer, view.at, view.at)
        if absent is None or rejoins or regains:
            for node in view.members & self._away.keys():
                if node in view.joined or node == view.observer or self._away[node].noticed:
                    returned = self._away.pop(node)
                    returned.back, returned.end = view, view.at
        for node in ended:
            self._away.pop(node, None)
        self._seen |= view.members

    def _revise(self, view: View) -> None:
        """End the old absences that a view contradicts: only a member can be lost, or lose another member."""
        members = view.left if view.observer not in self._away else {view.observer for _ in view.left - {*self._away}}
        for node in members & self._away.keys():
            past = self._away[node]
            last = max([past.since, past.restarted, *(one.at for one in past.noticed)])
            if view.at - last > LONGEST_WAIT_S:
                self._away.pop(node).end = view.at - LONGEST_WAIT_S

    def _ended_by_ring(self, view: View) -> dict[str, Absence]:
        """Return the absences that another node's view of this same ring has ended.

        A node that is back before it was given up has both left and joined. That belongs to its absence, whichever
        node logs the ring first.
        """
        last = self._last.items()
        return {node: one for node, one in last if view.ring and one.back is not None and one.back.ring == view.ring}

    def _note_loss(self, view: View) -> None:
        own = self._away.get(view.observer)
        if own is not None:
            own.own.append(view)
        for node in view.left & self._away.keys():
            if own is None or own.undecided:
                lost = self._away[node]
                lost.noticed.append(view)
                # If the others notice only now, it went just before its start, however long its log had been silent.
                lost.since = max(lost.since, lost.restarted - TICK_S / 2)

    def _split(self, view: View) -> None:
        """Decide from the first views of all sides which nodes are absent."""
        firsts: dict[str, View] = {}
        place = bisect_right(self._losses, view.at - TICK_S / 2, key=AT)
        for other in self._losses[place : bisect_right(self._losses, view.at + SPLIT_S, key=AT)]:
            if other.observer not in self._away and other.left - self._away.keys():
                firsts.setdefault(other.observer, other)
        sides = {_side(view): view}
        for other in firsts.values():
            if all(_side(other).isdisjoint(side) for side in sides):
                sides[_side(other)] = other
        absent, undecided = self._absent(view, sides)
        others_may_serve = len(sides) == 1 and self._may_be_outvoted(view)
        for node in sorted(absent - self._away.keys()):
            absence = self._open(node, view.at)
            absence.sides = tuple(sorted(sides, key=sorted))
            absence.undecided = undecided
            absence.others_may_serve = others_may_serve

    def _may_be_outvoted(self, view: View) -> bool:
        """Whether a view without quorum has lost, all at once, several unread nodes that may have a quorum."""
        unread = {node for node in view.left - self._away.keys() if self._facts.is_unread(node, view.at)}
        everyone = {*self._facts.names.values(), *view.members, *view.left}
        # Half of the nodes are enough with a tie-breaker or a quorum device.
        return not view.quorate and len(unread) > 1 and 2 * len(unread) >= len(everyone)

    def _absent(self, view: View, sides: dict[frozenset[str], View]) -> tuple[frozenset[str], bool]:
        if len(sides) == 1:
            [side] = sides
            if self._may_be_outvoted(view):
                return frozenset(node for node in side if not self._facts.is_unread(node, view.at)), True
            paused = self._facts.first("paused", view.observer, view.at - SPLIT_S, view.at + 1)
            near = (view.at - DETECTION_S, view.at + SPLIT_S)
            signs = [*self._facts.find("token-lost", None, *near), *self._facts.find("link-down", view.observer, *near)]
            read = {node for node in view.left if not self._facts.is_unread(node, view.at)}
            outvoted = len(view.left) > 1 and read <= {sign.observer for sign in signs}
            return (side, True) if len(side) == 1 and (paused or outvoted) else (view.left, False)

        def strength(side: frozenset[str]) -> tuple[bool, bool, int]:
            fenced = any(self._facts.first("fenced", node, view.at, view.at + FENCED_WITHIN_S) for node in side)
            quorate = sides[side].quorate
            return quorate, quorate and not fenced, len(side) if quorate else 0

        second, best = sorted(sides, key=strength)[-2:]
        if strength(best) > strength(second):
            return sides[best].left, False
        return frozenset().union(*(one.left for one in sides.values())), True

    def _open(self, node: str, since: float) -> Absence:
        floor = self._last[node].end if node in self._last else -inf
        absence = self._away[node] = self._last[node] = Absence(node, max(since, floor), floor)
        self.found.append(absence)
        return absence


def _side(view: View) -> frozenset[str]:
    """Return the nodes that stayed together."""
    return view.members - view.left | {view.observer}
