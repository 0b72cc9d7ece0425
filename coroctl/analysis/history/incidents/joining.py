"""Join the different failures of one node into one case, led by the one that explains most."""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.cases import NEAR_S, Case
from coroctl.analysis.history.incidents.causes.fenced import is_timeout
from coroctl.analysis.history.incidents.causes.scene import DETECTION_S
from coroctl.analysis.history.incidents.episodes import AGAIN_S, BEGIN, is_planned
from coroctl.analysis.history.incidents.reading.facts import AT
from coroctl.analysis.history.incidents.values import LIKELY, SERVES, STILL_DOWN, UNKNOWN
from coroctl.catalogue.incidents.steps import STEPS
from coroctl.catalogue.row import Severity

if TYPE_CHECKING:
    from collections.abc import Sequence


_OF_HOST: Final = ("disk-", "interface-", "paused")
"""These faults are enough to make anything else on their node fail."""
_APART: Final = ("network/link", "network/flapping", "qnetd", "qdevice", "fenced/by-hand", "drill")
"""Redundancy hides these, or somebody has asked for them."""


class Explains(IntEnum):
    """How much of a node's trouble a case can explain."""

    APART = 0  # it is never joined with another case
    ITSELF = 1  # a symptom from which nothing followed
    EFFECTS = 2  # a symptom that led to a downtime or a fencing
    HOST = 3  # a fault of the host, which may make anything on it fail
    ALL = 4  # the loss of the node


def joined(cases: Sequence[Case]) -> list[Case]:
    """Join the failures of a node within two minutes, unless it recovered in between or each has its own cause."""
    found: dict[Case, None] = {}
    latest: dict[str, Case] = {}
    for case in sorted(cases, key=BEGIN):
        earlier = (latest[node] for node in case.nodes if latest.get(node) in found and not is_planned(case.cause))
        if before := next((one for one in earlier if _is_unresolved(one, case.begin)), None):
            lead = _join(before, case)
            if lead is None:
                case.preceded_by = before
            else:
                del found[before]
                case = lead
        found[case] = None
        latest |= dict.fromkeys((*case.nodes, *case.affected), case)
    return sorted(found, key=BEGIN)


def _is_unresolved(case: Case, at: float) -> bool:
    """Whether the last that happened in a case by some time was bad, and recent."""
    last = max((one for one in case.facts if one.at <= at and one.kind in STEPS), key=AT, default=None)
    if last is None or at - last.at > NEAR_S or case.cause.code == "start":
        return False
    is_back = any(one.absence and one.absence.back and one.end < at for one in case.episodes)
    return STEPS[last.kind].severity in (Severity.WARNING, Severity.CRITICAL) and not is_back


def _join(first: Case, second: Case) -> Case | None:
    """Put one case into the one that explains more, and return that; None if they are not one fault."""
    lead, other = sorted((first, second), key=_explains, reverse=True)
    rank, later_s = _explains(lead), second.begin - first.begin
    if later_s > NEAR_S or _explains(other) not in (Explains.ITSELF, Explains.EFFECTS):
        return None
    if rank is Explains.HOST and later_s > DETECTION_S and not any(is_timeout(one) for one in other.facts):
        return None  # only a timeout shows that late
    if lead is first or later_s <= AGAIN_S:
        lead.absorb(other)
    elif rank is not Explains.HOST and _explains(first) is Explains.ITSELF:
        before, told = (*first.prelude, *first.facts), {id(clue) for one in lead.facts for clue in one.clues}
        lead.prelude += (
            one for one in before if one.kind != "resource-started" and told.isdisjoint(map(id, one.clues))
        )
    else:
        return None
    if rank is Explains.HOST:
        lead.cause = lead.cause._replace(certainty=LIKELY)  # no line states that it caused the rest
    return lead


def _explains(case: Case) -> Explains:
    if case.cause.code.startswith(_APART) or is_planned(case.cause):
        return Explains.APART
    if case.episodes[0].absence is not None or case.cause.code == "fenced/resource":
        return Explains.ALL
    if case.cause.is_symptom or case.cause.certainty is UNKNOWN:
        has_effects = any(one.kind in (*SERVES, *STILL_DOWN, "fence-asked", "fenced") for one in case.facts)
        return Explains.EFFECTS if has_effects else Explains.ITSELF
    return Explains.HOST if case.cause.code.startswith(_OF_HOST) else Explains.APART
