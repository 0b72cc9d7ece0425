"""Combine episodes into cases: one for each fault, with its symptoms and repetitions."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from itertools import accumulate, groupby
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.causes.diagnoses import KNOWN, LIKELY, MOST_CLUES, UNKNOWN, diagnosed, diagnosis
from coroctl.analysis.history.incidents.causes.network import FLAPS, network_cause, wrong_key_cause
from coroctl.analysis.history.incidents.causes.scene import DETECTION_S, TOGETHER_S, Scene
from coroctl.analysis.history.incidents.causes.troubles import Episode, troubles_of
from coroctl.analysis.history.incidents.reading.facts import Fact
from coroctl.catalogue.incidents.causes import CAUSES
from coroctl.catalogue.row import Severity

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from coroctl.analysis.history.incidents.causes.absences import Absence, Absences
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.values import Diagnosis

BEGIN: Final = attrgetter("begin")
AGAIN_S: Final = 10.0
"""A fault that returns this soon after its end is the same one."""
SERIES, SERIES_S = 5, 600.0
"""So many equal faults, each this soon after the one before, are one incident."""
STARTING_S: Final = 120.0
MARGIN_S: Final = 3.0
_FAMILIES: Final = ("network", "down")
"""Causes with such a prefix are different views of one kind of fault."""
_AFTER_UPLINK_S: Final = {
    "network/link": DETECTION_S,
    "ping": DETECTION_S,
    "service-network": DETECTION_S,
    "address-unreachable": 90.0,
}
"""The troubles that follow from a lost uplink, and how long each can take to show."""
_AWAY: Final = "fence-asked fenced fence-failed confirmed-dead stranded booted watchdog watchdog-unfed corosync-died"
_ASKED: Final = "power-key shutdown-asked guest-shutdown"


@dataclass(slots=True, eq=False)
class Case:
    """An incident in the making."""

    episodes: list[Episode]
    begin: float
    end: float
    cause: Diagnosis
    nodes: tuple[str, ...]
    effects: list[Fact] = field(default_factory=list)

    @classmethod
    def of(cls, episode: Episode) -> Case:
        return cls([episode], episode.begin, episode.end, episode.cause, (episode.node,))

    def add(self, episode: Episode) -> None:
        self.episodes.append(episode)
        self.end = max(self.end, episode.end)
        if episode.node not in self.nodes:
            self.nodes = tuple(sorted((*self.nodes, episode.node)))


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


def absent_episodes(facts: Facts, absences: Absences) -> list[Episode]:
    """Return an episode for each absence, with its cause."""
    return sorted((_episode(facts, absence) for absence in absences.found), key=BEGIN)


def cases_of(facts: Facts, absent: Sequence[Episode], starts: Sequence[Fact]) -> list[Case]:
    """Return the cases by their begin."""
    started = [Episode(one.node, one.at, one.at, diagnosis("start", KNOWN, [one]), [one]) for one in starts]
    episodes = sorted([*absent, *started, *_unexplained(absent, started, list(troubles_of(facts)))], key=BEGIN)
    cases = _in_series(_combined(episodes))
    for case in cases:
        _conclude(facts, case)
    return cases


def _episode(facts: Facts, absence: Absence) -> Episode:
    scene, node = Scene(facts, absence), absence.node
    cause, shown = diagnosed(scene)
    # The log of an idle node may end long before the node fails, and then says nothing about when that was.
    shown = [one for one in shown if one.kind != "log-ends" or one.at >= scene.noticed - DETECTION_S]
    found = [*shown, *scene.logged(_ASKED, 120), *facts.find(_AWAY, node, scene.begin, absence.end)]
    found += [sign._replace(kind="unreachable", node=node) for sign in scene.signs if absence.noticed]
    if not absence.noticed and scene.restart is not None and cause.code.startswith("down/"):
        found.append(Fact(absence.since, "log-ends", node, node, {}))
    if not cause.code.startswith("network/partition"):
        found += [Fact(one.at, "left", node, one.observer, {}, tuple(one.clues)) for one in absence.noticed[:1]]
    end = absence.end
    if absence.back is not None:
        found.append(Fact(end, "back", node, absence.back.observer, {}, tuple(absence.back.clues)))
    elif removed := facts.first("removed", node, scene.begin - DETECTION_S):
        found.append(removed)
        end = max(removed.at, scene.begin)
    elif not absence.noticed and (boot := scene.booted()) and not facts.first("corosync-started", node, -inf):
        end = boot[0].at  # the log has nothing of corosync
    begin = max(absence.floor, min([scene.begin, *(fact.at - fact.number("seconds") for fact in shown)]))
    return Episode(node, begin, end, cause, found, absence=absence)


def _unexplained(absent: Sequence[Episode], started: Sequence[Episode], troubles: Sequence[Episode]) -> list[Episode]:
    """Return the troubles that are no part of a node's absence or pause. The facts of the others go to these."""
    away = Timeline(absent)
    pauses = [one for one in troubles if one.cause.code == "paused" and not away.at(one.node, one.end, MARGIN_S)]
    paused = Timeline(pauses)
    unrest = sorted(period for one in (*absent, *pauses, *started) for period in _unrest(one))
    calm_from = list(accumulate((end for _, end in unrest), max))
    cited = {id(clue) for one in absent for clue in one.cause.evidence}
    uplinks = [one for one in troubles if one.cause.code == "uplink"]
    uplinks += [
        one for one in troubles if one.cause.code == "service-network" and not _lost_uplink(uplinks, one, [one.node])
    ]
    kept = list(pauses)
    for one in troubles:
        if one.cause.code == "paused" or id(one.facts[0].clues[0]) in cited:
            continue
        ends = (one.node, one.facts[0].observer) if one.cause.code == "network/link" else (one.node,)
        cover = next(filter(None, (line.at(end, one.begin, MARGIN_S) for line in (away, paused) for end in ends)), None)
        if one.cause.code in ("network/token", "network/packet-loss"):  # the token concerns all nodes
            place = bisect_right(unrest, (one.begin + MARGIN_S, inf))
            if cover is None and not (place and one.begin <= calm_from[place - 1] + AGAIN_S):
                kept.append(one)
        elif cover is None and (uplink := _lost_uplink(uplinks, one, ends)):
            uplink.facts += one.facts
            if one.cause.code == "network/link":  # corolistener does not log that the carrier is back
                uplink.end = min(uplink.end, one.end)
        elif cover is None or not one.symptom:
            kept.append(one)
        elif one.cause.code == "network/link":
            cover.links.append(one)
        elif one.cause.code not in ("daemon-stopped", "daemon-died") and not is_planned(cover.cause):
            cover.facts += one.facts
    return kept


def _lost_uplink(uplinks: Sequence[Episode], one: Episode, ends: Sequence[str]) -> Episode | None:
    """Return the loss of carrier or service network that explains a trouble which began there soon afterwards."""
    within_s = _AFTER_UPLINK_S.get(one.cause.code, -inf)
    others = (up for up in uplinks if up.cause.code != one.cause.code)
    if one.cause.code == "address-unreachable":  # the other nodes notice a master that is cut off
        ends = [*ends, *(up.node for up in uplinks if up.cause.code == "service-network" and one.begin <= up.end)]
    return next((up for up in others if up.node in ends and -MARGIN_S <= one.begin - up.begin <= within_s), None)


def _unrest(episode: Episode) -> list[tuple[float, float]]:
    """Return the periods in which an absence, a pause or a start explains a lost token."""
    absence = episode.absence
    if absence is None or episode.cause.code.startswith("network/"):
        return [(episode.begin, episode.end)]
    return [(episode.begin, absence.noticed[0].at if absence.noticed else absence.since), (episode.end, episode.end)]


def _key(episode: Episode) -> tuple[str, str]:
    family = episode.cause.code.partition("/")[0]
    return (family, "") if family in _FAMILIES else (episode.cause.code, episode.subject)


def _combined(episodes: Sequence[Episode]) -> list[Case]:
    cases: list[Case] = []
    latest: dict[tuple[str, str], Case] = {}
    outage: Case | None = None
    for episode in episodes:
        case = latest.get(_key(episode))
        if episode.cause.code == "watchdog/no-quorum" and outage is not None and episode.begin - outage.end < SERIES_S:
            outage.add(episode)  # the reset follows from what took the quorum
        elif case is not None and _belongs(episode, case):
            case.add(episode)
        else:
            cases.append(case := Case.of(episode))
            latest[_key(episode)] = case
            outage = case if episode.absence is not None else outage
    return cases


def _link_ends(episode: Episode) -> set[tuple[str, str]]:
    """Return the link's number with each of its two nodes; nothing if the episode is not the failure of a link."""
    if episode.cause.code != "network/link" or episode.absence is not None:
        return set()
    first = episode.facts[0]
    return {(str(first.fields.get("link")), node) for node in (first.node, first.observer)}


def _belongs(episode: Episode, case: Case) -> bool:
    last, code = case.episodes[-1], episode.cause.code
    if episode.begin - last.begin <= (STARTING_S if code == "start" else TOGETHER_S):
        return True
    if episode.begin - case.begin <= DETECTION_S and any(
        one.end > episode.begin and _link_ends(one) & _link_ends(episode) for one in case.episodes
    ):
        return True  # the ends of a link may notice its failure at different times
    if code.startswith("network/"):  # a link that stays down explains nothing that begins later
        return min(abs(episode.begin - at) for at in (last.begin, last.end, case.end)) <= AGAIN_S
    if episode.absence is not None and last.absence is not None and episode.node not in case.nodes:
        # Nodes that fail together cannot report each other, and their logs end at different times.
        unseen = not episode.absence.noticed and not last.absence.noticed
        return code.startswith("down/") and unseen and episode.begin < case.end
    if code in ("qnetd", "qnetd-refused", "wrong-key"):
        return episode.begin <= case.end + AGAIN_S
    # A node whose failure nobody saw may have run until it started again, however early its log ends.
    absence = episode.absence
    latest = max(episode.begin, absence.restarted) if absence is not None and not absence.noticed else episode.begin
    return episode.node in case.nodes and latest - case.end <= AGAIN_S and not is_planned(case.cause)


def is_planned(cause: Diagnosis) -> bool:
    return CAUSES[cause.code].severity is Severity.INFO


def _in_series(cases: Sequence[Case]) -> list[Case]:
    runs: list[list[Case]] = []
    latest: dict[tuple[object, ...], list[Case]] = {}
    for case in cases:
        key = (case.cause.code, _key(case.episodes[0]), case.nodes)
        run = latest.get(key)
        if run is None or not 0 <= case.begin - run[-1].end <= SERIES_S:
            runs.append(run := [])
            latest[key] = run
        run.append(case)
    found: list[Case] = []
    for first, *more in runs:
        if len(more) + 1 < SERIES or is_planned(first.cause) or first.cause.code.startswith("down/"):
            found += (first, *more)
            continue
        for episode in (episode for case in more for episode in case.episodes):
            first.add(episode)
        found.append(first)
    return sorted(found, key=BEGIN)


def _conclude(facts: Facts, case: Case) -> None:
    """Set the cause and the nodes from all episodes of a case."""
    key = _key(case.episodes[0])
    own = [one for one in case.episodes if _key(one) == key]
    case.nodes = tuple(sorted({one.node for one in own}))
    times = max(Counter((one.node, one.subject) for one in own).values())
    if key[0] == "network":
        case.cause, case.nodes = network_cause(facts, own)
    elif times >= FLAPS and all(one.cause.code == "down/silent" for one in own):  # no host boots that fast
        case.cause = case.cause._replace(code="network/flapping", fields={"times": times}, certainty=LIKELY)
    elif key[0] == "wrong-key":
        case.cause, case.nodes = wrong_key_cause(facts, own)
    else:
        weakest = max((one.cause for one in own), key=lambda one: (KNOWN, LIKELY, UNKNOWN).index(one.certainty))
        firsts = (next(same).cause for _, same in groupby(own, key=attrgetter("node")))
        clues = {id(clue): clue for cause in (weakest, *firsts) for clue in cause.evidence}
        fields = {**weakest.fields, "times": times} if times > 1 else weakest.fields
        if any(one.cause.fields.get("value") != fields.get("value") for one in own):
            fields = {**fields, "value": None}
        case.cause = weakest._replace(fields=fields, evidence=tuple(clues.values())[:MOST_CLUES])
    case.cause = case.cause._replace(fields={**case.cause.fields, "nodes": list(case.nodes)})
