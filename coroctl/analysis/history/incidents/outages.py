"""Make one case of each outage: the time from the service's last answer to its next.

The master that answers next records how long that was. While the outage lasts, or if that master's log is missing, it
counts from the failure that was logged. Whatever begins in that time is part of the case that began the outage, except:

- a fault that redundancy has hidden, and planned work that goes on afterwards;
- in a planned outage, a fault that is not the service's. A fault of the service makes the outage a failure.

Logs that record neither an answer nor the lack of one show no outage, and this stage leaves their cases as they are.

If all daemons have restarted meanwhile, or either master's release does not measure downtime, it comes from the logs,
and ends when the virtual IP is added. It is "at least" when counted from an alarm or a failed check, and "at most" if
no other node saw the failure, since a power cut loses the end of a log.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.incidents.cases import NEAR_S
from coroctl.analysis.history.incidents.causes.diagnoses import diagnosis
from coroctl.analysis.history.incidents.causes.scene import SLACK_S, TOGETHER_S
from coroctl.analysis.history.incidents.effects import RECENT_S
from coroctl.analysis.history.incidents.episodes import is_planned
from coroctl.analysis.history.incidents.masters import HEARSAY, awaits_answer, last_answer
from coroctl.analysis.history.incidents.reading.facts import Fact
from coroctl.analysis.history.incidents.shared_disks import failed_unmounts
from coroctl.analysis.history.incidents.values import KNOWN, SERVES, STILL_DOWN

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.analysis.history.incidents.cases import Case
    from coroctl.analysis.history.incidents.masters import Masters
    from coroctl.analysis.history.incidents.reading.facts import Facts

_PROBE: Final = "address-unreachable"
_STOPS_ANSWERS: Final = ("service", "service/in-pause", "gate-closed", "master-unreachable")
"""Only a master has these troubles, and it serves nobody while one lasts."""
_OF_SERVICE: Final = ("service", "promotion")
_REDUNDANT: Final = ("network/link", "network/flapping", "qnetd", "qdevice")
_UNEXPLAINED: Final = ("master-unreachable", "master-silent", "master-changed")
"""These causes say no more than that the master was lost."""


class Outage(NamedTuple):
    begin: float
    end: float
    """Infinite while it lasts."""
    case: Case
    """What began it."""
    is_measured: bool = False


def outages_of(facts: Facts, cases: Sequence[Case], masters: Masters) -> list[Outage]:
    """Return the outages by time. Those that overlap are one."""
    tried = {gap.successor.at: gap.begin for gap in masters.gaps if gap.was_tried and gap.successor}
    found = [outage for case in cases for outage in (*_of_effects(case, tried), *_of_troubles(facts, case, masters))]
    outages: list[Outage] = []
    for outage in sorted(found, key=lambda outage: outage.begin):
        # An outage may count from the very answer that ended the one before, and the nodes' clocks differ a little.
        if outages and min(outage.begin + SLACK_S, outage.end) <= outages[-1].end:
            outages[-1] = outages[-1]._replace(end=max(outages[-1].end, outage.end))
        else:
            outages.append(outage)
    return outages


def _of_effects(case: Case, tried: Mapping[float, float]) -> Iterator[Outage]:
    """`tried` has the begin of each gap with a failed successor, by its end."""
    for effect in case.effects:
        if effect.kind in SERVES and any(clue.code == "service-answers" for clue in effect.clues):
            yield Outage(effect.at - effect.number("seconds"), effect.at, case, is_measured=True)
        elif effect.kind in SERVES and effect.at in tried:
            yield Outage(tried[effect.at], effect.at, case)
        elif effect.kind == "no-answer" or (effect.kind == "no-master" and failed_unmounts(case)):
            yield Outage(effect.at, inf, case)


def _of_troubles(facts: Facts, case: Case, masters: Masters) -> Iterator[Outage]:
    """Yield the outages whose end no master has logged."""
    for episode in case.episodes:
        if episode.cause.code not in _STOPS_ANSWERS:
            continue
        if facts.near("shutting-down", episode.facts[0], NEAR_S, SLACK_S):
            continue  # systemd has stopped the service.
        logged = episode.facts[0].at
        answer = facts.first("service-answers", None, logged)
        if answer and last_answer(answer) <= logged:
            continue  # It has been measured.
        successor = masters.successor_after(logged)
        end = successor.at if successor else inf
        is_unlogged = successor.kind in HEARSAY if successor else answer is None
        if (is_unlogged and episode.end >= end) or awaits_answer(facts, episode.node, logged, end):
            yield Outage(episode.begin, end, case)


def with_outages(facts: Facts, cases: Sequence[Case], outages: Sequence[Outage]) -> list[Case]:
    """Return the cases with one in the place of all parts of an outage."""
    by_time = sorted(cases, key=_noticed)
    times = [_noticed(case) for case in by_time]
    # A case that has begun an outage of its own is no part of another one.
    free = set(cases) - {outage.case for outage in outages}
    taken: set[Case] = set()
    for outage in outages:
        near = by_time[bisect_left(times, outage.begin - RECENT_S) : bisect_right(times, outage.end + TOGETHER_S)]
        parts = [case for case in near if case in free and _is_part(case, outage)]
        free.difference_update(parts)
        taken.update(parts)
        _combine(facts, outage, parts)
    return [case for case in cases if case not in taken]


def _noticed(case: Case) -> float:
    """Return when a case had certainly begun. Its `begin` may be the last good check, or the end of a log."""
    first = case.episodes[0]
    if first.unnoticed and first.cause.code.startswith("down/"):
        return first.unnoticed.restarted
    return first.facts[0].at if first.facts and first.absence is None else first.begin


def _is_part(case: Case, outage: Outage) -> bool:
    noticed = _noticed(case)
    if case.cause.code == _PROBE:
        # A probe can fail before the master logs its failure, and time out after the next answer.
        return noticed >= outage.begin or not outage.is_measured
    if not outage.begin <= noticed <= outage.end:
        return False
    if is_planned(outage.case.cause):
        return case.cause.code in _OF_SERVICE
    if is_planned(case.cause):
        return case.end <= outage.end
    return bool(case.effects) or not case.cause.code.startswith(_REDUNDANT)


def _combine(facts: Facts, outage: Outage, parts: Sequence[Case]) -> None:
    case = outage.case
    begin = min(case.begin, outage.begin)
    for part in parts:
        if part.cause.code == _PROBE:  # The nodes that have probed are not affected.
            case.effects += part.facts
        else:
            case.absorb(part)
    case.begin = begin
    _name_cause(facts, outage, parts)
    if outage.end == inf:
        case.end = inf
        has_said_so = case.cause.code == "master-unreachable" or any(fact.kind in STILL_DOWN for fact in case.effects)
        if not has_said_so:
            case.effects.append(Fact(outage.begin, "no-answer", "", "", {}))


def _name_cause(facts: Facts, outage: Outage, parts: Sequence[Case]) -> None:
    """Replace the cause of an outage's case if the whole outage shows a better one."""
    case = outage.case
    code = case.cause.code
    failures = _failed_starts(facts, outage)
    promotions = [part for part in parts if part.cause.code == "promotion"]
    is_only_service = code in (*_OF_SERVICE, "master-changed") or (is_planned(case.cause) and outage.end == inf)
    if is_only_service and (len(failures) > 1 or (failures and promotions)):
        _blame(case, "service/no-start", failures)
    elif is_planned(case.cause):
        if failures and code not in ("start", "service/in-pause"):
            _blame(case, "switchover-failed", failures)
        elif fault := next((part for part in parts if part.cause.code in _OF_SERVICE), None):
            case.set_cause(fault.cause, fault.nodes)
    elif code in _UNEXPLAINED:
        own = (part for part in parts if part.nodes == case.nodes and not is_planned(part.cause))
        if known := next((part for part in own if not part.cause.is_symptom), None):
            case.set_cause(known.cause, known.nodes)


def _failed_starts(facts: Facts, outage: Outage) -> list[Fact]:
    """Return the first failed start of the service on each node that has then given up."""
    firsts: dict[str, Fact] = {}
    for failure in facts.find("start-failed", None, outage.begin, outage.end):
        firsts.setdefault(failure.node, failure)
    gives_up = "promotion-failed address-down"
    return [first for node, first in firsts.items() if facts.first(gives_up, node, first.at, outage.end)]


def _blame(case: Case, code: str, failures: Sequence[Fact]) -> None:
    nodes = sorted(failure.node for failure in failures)
    cause = diagnosis(code, KNOWN, failures).with_fields(nodes=nodes, by=case.cause.fields.get("by"))
    if case.cause.code == "maintenance":
        cause = cause.with_fields(others=list(case.nodes))
    # A node whose alarm still stands from an earlier failure does not log it again.
    told = {fact.node for fact in case.facts if fact.kind in ("service-failed", "promotion-failed")}
    case.effects += [failure for failure in failures if failure.node not in told]
    case.set_cause(cause, tuple(nodes))
