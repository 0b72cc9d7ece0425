"""Make an episode of each absence and fencing, and give it the troubles that are its symptoms."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from itertools import accumulate
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.causes.diagnoses import diagnosed, diagnosis
from coroctl.analysis.history.incidents.causes.fenced import why_fenced
from coroctl.analysis.history.incidents.causes.scene import DETECTION_S, Scene
from coroctl.analysis.history.incidents.causes.troubles import Episode
from coroctl.analysis.history.incidents.reading.facts import Fact
from coroctl.analysis.history.incidents.reading.fencings import RETRY_S, Fencing, fencings_of
from coroctl.catalogue.incidents.causes import CAUSES
from coroctl.catalogue.row import Severity

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from coroctl.analysis.history.incidents.causes.absences import Absences
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import Diagnosis

BEGIN: Final = attrgetter("begin")
AGAIN_S: Final = 10.0
"""A fault that returns this soon after its end is the same one."""
MARGIN_S: Final = 3.0
_AFTER_UPLINK_S: Final = {
    "network/link": DETECTION_S,
    "network/token": DETECTION_S,
    "qnetd": DETECTION_S,
    "ping": DETECTION_S,
    "service-network": DETECTION_S,
    "address-unreachable": 90.0,
}
"""The troubles that follow from a lost uplink, and how long each can take to show."""
_OF_TOKEN: Final = ("network/token", "network/packet-loss")
"""These concern all nodes, so any node can explain them."""
_AWAY: Final = "fenced-alive stranded booted watchdog watchdog-late watchdog-unfed corosync-died"
_ASKED: Final = "power-key shutdown-asked guest-shutdown"


class Timeline:
    """The episodes of each node, which do not overlap."""

    def __init__(self, episodes: Iterable[Episode]) -> None:
        self._of: dict[str, list[Episode]] = defaultdict(list)
        for episode in sorted(episodes, key=BEGIN):
            self._of[episode.node].append(episode)

    def at(self, node: str, at: float, margin_s: float = 0.0) -> Episode | None:
        own = self._of.get(node, [])
        place = bisect_right(own, at + margin_s, key=BEGIN)
        return own[place - 1] if place and at <= own[place - 1].end + margin_s else None


def node_episodes(facts: Facts, absences: Absences) -> tuple[list[Episode], list[Episode]]:
    """Return an episode for each absence, and one for each fencing of a node that the logs do not show leaving."""
    fencings = fencings_of(facts)
    scenes = [Scene(facts, one, fencings.get(one.node, ())) for one in absences.found]
    told = {one for scene in scenes for one in scene.fencings}
    taken: set[int] = set()  # A fencing may span two absences. The later one has the lines of its time.
    absent = sorted((_episode(scene, taken) for scene in reversed(scenes)), key=attrgetter("begin", "node"))
    away, fenced = Timeline(absent), []
    for one in (one for own in fencings.values() for one in own if one not in told):
        if one.facts[0].recorded or one.lines("confirmed-dead"):  # only of a node that has left, however long ago
            cover = away.at(one.node, one.begin)
        else:  # the request of the loser of a fence race
            cover = None if one.lines("fenced") else away.at(one.facts[0].observer, one.begin)
        if cover:
            cover.facts += one.facts
        else:
            fenced.append(_fencing(facts, one))
    return absent, fenced


def _fencing(facts: Facts, fencing: Fencing) -> Episode:
    code, certainty, shown = why_fenced(facts, fencing)
    begin, end = min(fencing.begin, shown[0].at), fencing.end
    if fencing.failures and facts.evidence.until - end < RETRY_S:
        end = inf
    return Episode(fencing.node, begin, end, diagnosis(code, certainty, shown), [*shown, *fencing.facts])


def _was_fed(facts: Facts, warning: Fact) -> bool:
    following = facts.first("watchdog-fed booted", warning.node, warning.at)
    return following is not None and following.kind == "watchdog-fed"


def _episode(scene: Scene, taken: set[int]) -> Episode:
    facts, absence, node = scene.facts, scene.absence, scene.node
    cause, shown = diagnosed(scene)
    fenced = [fact for one in scene.fencings for fact in one.facts if fact.at > absence.floor]
    fenced = [fact for fact in fenced if id(fact.clues[0]) not in taken]
    taken.update(id(fact.clues[0]) for fact in fenced)
    meanwhile = facts.find(_AWAY, node, scene.begin, absence.end)
    meanwhile = [one for one in meanwhile if one.kind != "watchdog-late" or not _was_fed(facts, one)]
    found = [*shown, *scene.logged(_ASKED, 120), *fenced]
    found += [one for one in meanwhile if taken.isdisjoint(map(id, one.clues))]
    found += [sign._replace(kind="unreachable", node=node) for sign in scene.signs if absence.noticed]
    if not absence.noticed and scene.restart is not None and cause.code.startswith("down/"):
        found.append(Fact(absence.since, "log-ends", node, node, {}))
    if not cause.code.startswith("network/partition"):
        found += [view.fact("left", node) for view in absence.noticed[:1]]
    end = absence.end
    if absence.back is not None:
        if not absence.own or absence.back.members != {node}:  # A node that goes on alone has rejoined nobody.
            found.append(absence.back.fact("back", node)._replace(at=end))
    elif removed := facts.first("removed", node, scene.begin - DETECTION_S):
        found.append(removed)
        end = max(removed.at, scene.begin)
    elif not absence.noticed and (boot := scene.booted()) and not facts.first("corosync-started", node, -inf):
        end = boot[0].at  # the log has nothing of corosync
    elif scene.restart and scene.restart not in found:
        found.append(scene.restart)
    begin = max(absence.floor, min([scene.begin, *(fact.at - fact.number("seconds") for fact in shown)]))
    return Episode(node, begin, end, cause, found, absence=absence)


def without_symptoms(
    absent: Sequence[Episode], started: Sequence[Episode], troubles: Sequence[Episode]
) -> list[Episode]:
    """Return the troubles that are no symptoms. A symptom is added to its absence, pause or lost uplink."""
    away = Timeline(absent)
    pauses = [one for one in troubles if one.cause.code == "paused" and not away.at(one.node, one.end, MARGIN_S)]
    paused = Timeline(pauses)
    is_restless = _restless([*absent, *pauses, *started])
    evidence = {id(clue) for one in absent for clue in one.cause.evidence}
    uplinks = _uplinks(troubles)
    kept = list(pauses)
    for one in troubles:
        code, first = one.cause.code, one.facts[0]
        if code == "paused" or id(first.clues[0]) in evidence:
            continue
        ends = (one.node, first.observer) if code == "network/link" else (one.node,)
        cover = next(filter(None, (line.at(end, one.begin, MARGIN_S) for line in (away, paused) for end in ends)), None)
        if cover and (one.symptom or (code, cover.cause.code) == ("address-conflict", "paused/vm")):
            _add_symptom(cover, one)
        elif uplink := _lost_uplink(uplinks, one, ends):
            uplink.facts += one.facts
            if code == "network/link":  # corolistener does not log that the carrier is back
                uplink.end = (min if uplink.cause.code in ("uplink", "service-network") else max)(uplink.end, one.end)
        elif code not in _OF_TOKEN or not is_restless(one.begin):
            kept.append(one)
    return kept


def _add_symptom(cover: Episode, one: Episode) -> None:
    if one.cause.code == "network/link":
        cover.links.append(one)
    elif one.cause.code not in (*_OF_TOKEN, "daemon-stopped", "daemon-died") and not is_planned(cover.cause):
        cover.facts += one.facts


def _uplinks(troubles: Sequence[Episode]) -> list[Episode]:
    """Return the losses of an interface, and those of the service network that do not follow from one."""
    interfaces = [one for one in troubles if one.cause.code in ("uplink", "interface-hang", "interface-down")]
    networks = [one for one in troubles if one.cause.code == "service-network"]
    return interfaces + [one for one in networks if not _lost_uplink(interfaces, one, [one.node])]


def _lost_uplink(uplinks: Sequence[Episode], one: Episode, ends: Sequence[str]) -> Episode | None:
    """Return the loss of carrier or service network that explains a trouble which began there soon afterwards."""
    within_s = _AFTER_UPLINK_S.get(one.cause.code, -inf)
    others = (up for up in uplinks if up.cause.code != one.cause.code)
    if one.cause.code in _OF_TOKEN:
        ends = [up.node for up in uplinks]
    if one.cause.code == "address-unreachable":  # the other nodes notice a master that is cut off
        ends = [*ends, *(up.node for up in uplinks if up.cause.code == "service-network" and one.begin <= up.end)]
    return next((up for up in others if up.node in ends and -MARGIN_S <= one.begin - up.begin <= within_s), None)


def _restless(episodes: Sequence[Episode]) -> Callable[[float], bool]:
    """Return a test of whether a time is in or near the unrest of any episode."""
    periods = sorted(period for one in episodes for period in _unrest(one))
    calm_from = list(accumulate((end for _, end in periods), max, initial=-inf))
    return lambda at: at <= calm_from[bisect_right(periods, (at + MARGIN_S, inf))] + AGAIN_S


def _unrest(episode: Episode) -> list[tuple[float, float]]:
    """Return the periods in which an absence, a pause or a start explains a lost token."""
    absence = episode.absence
    if absence is None or episode.cause.code.startswith("network/"):
        return [(episode.begin, episode.end)]
    return [(episode.begin, absence.noticed_at), (episode.end, episode.end)]


def is_planned(cause: Diagnosis) -> bool:
    return CAUSES[cause.code].severity is Severity.INFO
