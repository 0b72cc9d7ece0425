"""Work out how the cluster was at each moment."""

from __future__ import annotations

from bisect import bisect_right
from operator import itemgetter
from typing import TYPE_CHECKING

from coroctl.analysis.history.incidents.values import ClusterState

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.history.incidents.cases import Timeline
    from coroctl.analysis.history.incidents.causes.troubles import Episode
    from coroctl.analysis.history.incidents.reading.facts import Facts
    from coroctl.analysis.history.incidents.reading.views import View

_Change = tuple[float, str, object]


def state_at(states: Sequence[ClusterState], at: float) -> ClusterState:
    """Return the state at a moment. Before the first one, nothing is known."""
    place = bisect_right(states, at, key=lambda one: one.at)
    return states[place - 1] if place else ClusterState(at)


def states_between(states: Sequence[ClusterState], begin: float, end: float) -> Sequence[ClusterState]:
    """Return the states that were in force at some time of a period."""
    first, last = (bisect_right(states, at, key=lambda one: one.at) for at in (begin, end))
    return states[max(first - 1, 0) : last]


def states_of(
    facts: Facts, views: Sequence[View], absent: Sequence[Episode], away: Timeline, masters: Sequence[tuple[float, str]]
) -> list[ClusterState]:
    """Return a state for each change."""
    changes = [*_changes(facts, absent), *((at, "master", node) for at, node in masters)]
    changes += [(view.at, "view", view) for view in views]
    states = _initial(facts, views)
    state = states[-1] if states else ClusterState(0.0)
    everyone = frozenset(facts.names.values())
    for at, what, value in sorted(changes, key=itemgetter(0)):
        new = _after(state, what, value, away, everyone)
        if new != state:
            if states and states[-1].at == at:
                states.pop()
            states.append(state := new._replace(at=at))
    return states


def _changes(facts: Facts, absent: Sequence[Episode]) -> Iterator[_Change]:
    for one in absent:
        if one.absence is not None and not one.absence.undecided:
            yield one.absence.since, "gone", one.node
    for fact in facts.find("suspended standby resumed"):
        yield fact.at, "resumed" if fact.kind == "resumed" else "suspended", fact.node
    for fact in facts.find("vm-started resource-started recovered"):
        yield fact.at, "placed", {str(fact.fields.get("machine") or fact.fields.get("resource")): fact.node}


def _initial(facts: Facts, views: Sequence[View]) -> list[ClusterState]:
    """Return the state that the first membership has changed, from the begin of that node's log."""
    if not views or not (views[0].joined or views[0].left) or views[0].observer in views[0].joined:
        return []
    view, evidence = views[0], facts.evidence
    members = view.members - view.joined | view.left
    own = [boot.first for boot in evidence.boots if boot.node == view.observer]
    begin = min([*own, *(clue.at for clue in evidence.clues if clue.node == view.observer)])
    gained = any(clue.code == "quorum-gained" for clue in view.clues)
    quorate = not gained if view.quorate else bool(view.left)
    offline = frozenset(facts.names.values()) - members
    return [ClusterState(min(begin, view.at - 0.001), members, offline, quorate)]


def _after(state: ClusterState, what: str, value: object, away: Timeline, everyone: frozenset[str]) -> ClusterState:
    node = str(value) if what != "view" else ""
    if what == "master":
        return state._replace(master=node)
    if what == "gone":
        online = state.online - {node}
        quorate = False if state.online and not online else state.quorate
        return state._replace(online=online, offline=state.offline | {node}, quorate=quorate)
    if what in ("suspended", "resumed"):
        return state._replace(suspended=state.suspended | {node} if what == "suspended" else state.suspended - {node})
    if isinstance(value, dict):
        return state._replace(placed={**state.placed, **value})
    view: View = value  # type: ignore[assignment]
    if not _counts(view, state, away):
        return state
    # Nodes that start are alone at first, which does not mean that the others have failed.
    known = state.online | state.offline | everyone if view.quorate or state.offline or view.left else frozenset()
    return state._replace(online=view.members, offline=known - view.members, quorate=view.quorate)


def _counts(view: View, state: ClusterState, away: Timeline) -> bool:
    """Whether a view is that of the cluster, and not that of a node which is outside it."""
    if state.quorate and not view.quorate and view.joined and not view.left:
        return False  # a node that has just joined has not learnt of the quorum yet
    episode = away.at(view.observer, view.at)
    if episode is not None and episode.absence is not None and view.at < episode.end:
        grows = not state.quorate and len(view.members) > len(state.online)
        return grows or (episode.absence.undecided and view.observer in state.online)
    return view.quorate or view.observer in state.online or len(view.members) > len(state.online)
