"""Give each effect to the case that caused it: a change of master, lost quorum, and VMs or resources that moved."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from itertools import pairwise
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.cases import Case
from coroctl.analysis.history.incidents.causes.diagnoses import diagnosis
from coroctl.analysis.history.incidents.causes.scene import DETECTION_S, TOGETHER_S
from coroctl.analysis.history.incidents.causes.troubles import Episode
from coroctl.analysis.history.incidents.episodes import BEGIN, is_planned
from coroctl.analysis.history.incidents.reading.facts import Fact
from coroctl.analysis.history.incidents.values import KNOWN, LIKELY, UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from coroctl.analysis.history.incidents.causes.fenced import Finding
    from coroctl.analysis.history.incidents.episodes import Timeline
    from coroctl.analysis.history.incidents.masters import Gap
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import ClusterState
    from coroctl.analysis.history.moves.move import Move

FOLLOWS_S: Final = 120.0
"""An effect follows its cause within this time."""
HAND_OVER_S: Final = 0.5
"""A shorter gap between two masters is a hand-over."""
RECENT_S: Final = 30.0
"""What happened this shortly before a gap may have caused it."""
_SERVES_NOBODY: Final = ("node-check", "service", "gate-closed", "service-network", "master-unreachable")
"""With these troubles, a master is of no use to its clients although it still has the virtual IP."""
_INTERRUPTS: Final = (*_SERVES_NOBODY, "uplink", "ping", "alarm")
_TAKE_QUORUM: Final = ("qnetd", "qdevice", "interface", "network", "paused")
END: Final = attrgetter("end")


def _with_useless_time(effect: Fact, gap: Gap, case: Case) -> Fact:
    """Use the measured downtime. Without one, count from when the former master was first seen to fail."""
    if (answer := gap.answer) is not None:
        fields = {**effect.fields, **answer.fields}
        return effect._replace(at=answer.at, fields=fields, clues=(*effect.clues, *answer.clues))
    own = (one for one in case.episodes if one.node == gap.former and one.cause.code in _SERVES_NOBODY)
    begin = min((one.begin for one in own if one.begin < gap.begin <= one.end), default=None)
    if begin is None or gap.successor is None:
        return effect
    return effect._replace(fields={**effect.fields, "seconds": effect.at - begin, "at_least": True})


class Effects:
    """Adds effects to the cases. An effect that none of them explains becomes a case in `unexplained`."""

    def __init__(self, facts: Facts, cases: Sequence[Case], away: Timeline) -> None:
        self.unexplained: list[Case] = []
        self.without_case: list[Fact] = []
        """The first masters and the ends of downtimes that follow from no case."""
        self._facts, self._away = facts, away
        self._case = {episode: case for case in cases for episode in case.episodes}
        self._begins = sorted(self._case, key=BEGIN)
        self._ends = sorted(self._case, key=END)
        self._absent = [one for one in self._begins if one.absence is not None]

    def add_gap(self, gap: Gap) -> None:
        """Add a failover, a switchover, or a time without a master that still lasts."""
        new = gap.successor
        if new is None:
            effect = Fact(gap.begin, "no-master", "", "", {"former": gap.former})
        else:
            kind = "first-master" if not gap.former else "master-again" if new.node == gap.former else "took-over"
            fields = {"former": gap.former, "seconds": new.at - gap.begin if gap.measured else None}
            effect = Fact(new.at, kind, new.node, new.observer, fields, new.clues)
        case = self._cause_of(gap)
        if case is None and gap.former:
            case = self._own_case(gap.former, gap.begin, effect, self._lease_cause(gap, effect.at))
        if case is None:
            self.without_case.append(effect)
            return
        said = self._facts.find("lease-lost hand-over", gap.former, self._left_at(gap) - RECENT_S, effect.at)[-1:]
        case.effects += [_with_useless_time(effect, gap, case), *said]
        if not said and gap.former and gap.measured and effect.at - gap.begin > HAND_OVER_S:
            case.effects.append(Fact(gap.begin, "last-heard", gap.former, effect.observer, {}))
        case.effects += self._facts.find("failover-waits", None, gap.begin, min(effect.at, gap.begin + 600))
        if case.episodes[0].cause.code != "start" and gap.former and gap.measured:
            case.begin = min(case.begin, gap.begin)
        case.end = max(case.end, effect.at if new else inf)
        if gap.answer is not None and gap.former:
            case.begin = min(case.begin, gap.answer.at - gap.answer.number("seconds"))

    def add_answer(self, answer: Fact) -> None:
        """Add a downtime that has ended on the master where it began."""
        begin, effect = answer.at - answer.number("seconds"), answer._replace(kind="answers-again")
        near = self._begun(begin - FOLLOWS_S, answer.at)
        own = (one for one in near if one.node == answer.node and one.end >= begin)
        if cause := next((one for one in own if one.cause.code in _INTERRUPTS or one.absence is not None), None):
            case = self._case[cause]
            case.effects.append(effect)
            case.begin = min(case.begin, begin)
        else:
            self.without_case.append(effect)

    def _cause_of(self, gap: Gap) -> Case | None:
        at, successor = gap.begin, gap.successor.node if gap.successor else ""
        is_orderly, over = self._is_orderly(gap), gap.successor.at + TOGETHER_S if gap.successor else inf
        left_at = self._left_at(gap)
        near = [one for one in self._begun(left_at - FOLLOWS_S, at + DETECTION_S) if one.end >= left_at - RECENT_S]
        ended = self._ends[bisect_left(self._ends, at - RECENT_S, key=END) : bisect_right(self._ends, at, key=END)]
        relevant = [one for one in near if one.cause.code not in ("network/token", "clock-step")]
        if is_orderly:  # a later fault does not make it a failover
            relevant = [one for one in relevant if one.begin <= over or is_planned(one.cause)]
        of_former = [one for one in relevant if one.node == gap.former and one.end >= at - 5]
        planned = [one for one in relevant if one.cause.code in ("promoted", "priority", "start") and one.begin <= at]
        if gap.successor and not is_orderly:  # a failover is not planned, however near a plan
            planned = [one for one in planned if not of_former and one.cause.code != "start"]
        absent = [one for one in relevant if one.absence is not None and one.end >= at and one.begin >= at - RECENT_S]
        returned = [one for one in ended if one.node == successor and is_orderly]
        # Another node's failure explains no failover that was over before it.
        absent = [one for one in absent if one.begin <= (over if gap.former else at)]
        ranked = [one for one in of_former if one.begin <= at + 1] + [one for one in planned if gap.former] or of_former
        found = min(ranked or absent or returned or planned, key=lambda one: abs(one.begin - at), default=None)
        return self._case[found] if found else None

    def _is_orderly(self, gap: Gap) -> bool:
        """Whether the former master handed over. Without its events, a short gap shows that."""
        if gap.successor is None:
            return False
        until = gap.successor.at
        brief = gap.measured and until - gap.begin < HAND_OVER_S
        return not gap.former or brief or bool(self._hand_overs(gap, until))

    def _hand_overs(self, gap: Gap, until: float) -> list[Fact]:
        return self._facts.find("hand-over", gap.former, min(self._left_at(gap), gap.begin - 60), until)

    def _left_at(self, gap: Gap) -> float:
        """Return when the former master began a hand-over that it has completed, however slowly its service stopped."""
        last = self._facts.last("hand-over master lease-lost daemon-started", gap.former, gap.begin)
        ended = last and last.kind == "hand-over" and self._facts.first("address-down", gap.former, last.at)
        return last.at if last and ended and abs(ended.at - gap.begin) < RECENT_S else gap.begin

    def _lease_cause(self, gap: Gap, until: float) -> Finding:
        if handed := self._hand_overs(gap, until):
            return "switchover", KNOWN, handed
        if lost := self._facts.find("lease-lost no-heartbeats", gap.former, gap.begin - 1, gap.begin + 10):
            return "heartbeats", LIKELY, lost
        # A master that still sends, but receives nothing, is replaced as quickly as one that hands over.
        unread = gap.former in self._facts.evidence.missing and self._is_orderly(gap)
        if unread or (not gap.measured and gap.successor is not None):
            return "master-changed", UNKNOWN, []
        if self._is_orderly(gap):
            return "switchover", LIKELY, []
        return "master-silent", UNKNOWN, []

    def add_quorum(self, states: Sequence[ClusterState]) -> None:
        """Add each loss of quorum, and its return."""
        lost: tuple[Case, float] | None = None
        for before, now in pairwise(states):
            if before.quorate and now.quorate is False:
                lost = self._lose_quorum(now), now.at
            elif now.quorate and lost is not None:
                case, since = lost
                said = self._facts.first("quorum-gained", None, now.at, now.at + 1)
                clues = said.clues if said else ()
                case.effects.append(Fact(now.at, "quorum-back", "", "", {"seconds": now.at - since}, clues))
                case.end, lost = max(case.end, now.at), None
        if lost is not None:
            lost[0].end = inf

    def _lose_quorum(self, state: ClusterState) -> Case:
        said = self._facts.find("quorum-lost", None, state.at - 1, state.at + 1)[:1]
        clues = tuple(clue for one in said for clue in one.clues)
        near = self._begun(state.at - FOLLOWS_S, state.at + 1)
        troubles = [one for one in near if one.cause.code.startswith(_TAKE_QUORUM)]
        absent = [one for one in near if one.absence is not None and one.end >= state.at]
        offline = [one for node in state.offline if (one := self._away.at(node, state.at))]
        causes = absent or troubles or offline
        # With the log of an isolated node alone, nothing is known of the others' quorum.
        node = causes[-1].node if causes and causes[-1].cause.code in ("network/alone", "paused") else ""
        effect = Fact(state.at, "no-quorum", node, "", {"online": sorted(state.online)}, clues)
        if causes:
            case = self._case[causes[-1]]
        else:
            case = self._own_case(min(state.online, default=""), state.at, effect, ("quorum-lost", UNKNOWN, said))
        case.effects.append(effect)
        return case

    def add_restarts(self, moves: Sequence[Move], titles: Mapping[str, str]) -> None:
        """Add the VMs and resources that were started on another node. `titles`: the names of guests."""
        formers = {(one.name, one.at): one.former for one in moves if one.former}
        places: dict[str, tuple[str, str]] = {}
        for fact in self._facts.find("vm-started resource-started recovered"):
            name = fact.workload
            former, place = places.get(name, ("", ""))
            if place != fact.node or (fact.kind == "resource-started" and ":" not in name):
                former = place
            former = formers.get((name, fact.at), former)
            places[name] = (former, fact.node)
            moved = fact.kind == "recovered" or (fact.kind == "resource-started" and former != fact.node)
            if moved and (case := self._moved_by(fact, self._facts.host(fact.fields.get("from", former)))):
                kind = "vm-restarted" if fact.recorded or name.startswith(("vm:", "ct:")) else "resource-restarted"
                case.effects.append(fact._replace(kind=kind, fields={"name": name, "title": titles.get(name, "")}))
                case.end = max(case.end, fact.at)

    def _moved_by(self, fact: Fact, former: str) -> Case | None:
        if episode := self._away.at(former, fact.at):
            return self._case[episode]
        # Pacemaker moves the resources of a node before it stops.
        near = self._begun(fact.at - FOLLOWS_S, fact.at + (10 if former else 0))
        moving = [one for one in near if one.absence is not None or one.cause.code == "standby"]
        fenced = [one for one in near if one.facts and one.facts[-1].kind == "fenced"]
        moving = [one for one in moving if one.end >= fact.at] or fenced
        found = [one for one in moving if one.node != fact.node and former in ("", one.node)]
        if not found and fact.kind == "recovered":
            place = bisect_right(self._absent, fact.at, key=BEGIN)
            found = self._absent[max(place - 1, 0) : place]
        return self._case[found[-1]] if found else None

    def _begun(self, begin: float, end: float) -> Sequence[Episode]:
        return self._begins[bisect_left(self._begins, begin, key=BEGIN) : bisect_right(self._begins, end, key=BEGIN)]

    def _own_case(self, node: str, at: float, effect: Fact, finding: Finding) -> Case:
        code, certainty, found = finding
        cause = diagnosis(code, certainty, found or [effect])
        case = Case.of(Episode(node, at, effect.at, cause._replace(fields={"nodes": [node]}), []))
        self.unexplained.append(case)
        return case
