"""Convert between corolistener's records and clues, so that incidents and time lines both use all there is. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.incidents.states import states_between
from coroctl.analysis.history.incidents.values import Clue, Evidence
from coroctl.analysis.history.members import Membership
from coroctl.analysis.history.values import Record
from coroctl.catalogue import events
from coroctl.model import NodeStatus

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.history.incidents.values import ClusterState
    from coroctl.analysis.history.values import Past
    from coroctl.model import Snapshot

LEAVES_S: Final = 20.0
"""A node that leaves the membership within this time after a link went down has failed itself."""


def evidence_of(past: Past, logs: Evidence | None) -> Evidence:
    """Return the records and the logs together. A node's records replace corolistener's lines in its journal."""
    logs = logs or Evidence((), {}, past.since, past.until)
    clues = [Clue(one.at, past.name(one.node), one.event, one.details, one.line, recorded=True) for one in past.records]
    recording = {clue.node for clue in clues}
    logged = (clue for clue in logs.clues if not (clue.recorded and clue.node in recording))
    return logs._replace(clues=(*logged, *clues), names=past.names)


def logged_records(past: Past, logs: Evidence, states: Sequence[ClusterState]) -> Iterator[Record]:
    """Yield what the nodes without records would have recorded, as far as their journals show it."""
    recording = {record.node for record in past.records}
    nodes = {name: node for node, name in past.names.items() if node not in recording}
    listening = {clue.node for clue in logs.clues if clue.recorded}
    for clue in logs.clues:
        if (node := nodes.get(clue.node)) is None:
            continue
        if clue.recorded:
            level = events.level_of(clue.code, clue.fields).name.lower()
            yield Record(node, 0, clue.at, clue.code, level, clue.fields, line=clue.line)
        elif clue.code in ("link-down", "link-up") and clue.node not in listening:
            peer, link = int(clue.fields["node"]), int(clue.fields["link"])
            both = {clue.node, past.names.get(peer)}  # type: ignore[call-overload]
            if clue.code == "link-up" or not any(
                both & state.offline for state in states_between(states, clue.at, clue.at + LEAVES_S)
            ):
                yield Record(node, 0, clue.at, clue.code, "notice", {"of": peer, "link": link}, line=clue.line)


def unchanged_membership(logs: Evidence | None, present: Snapshot | None) -> list[Membership]:
    """Return the present membership for the time that the journals cover, given that they show no change."""
    if logs is None or not logs.boots or present is None or present.quorate is None:
        return []
    nodes = frozenset(node.nodeid for node in present.nodes if node.status is NodeStatus.JOINED)
    return [Membership(max(logs.since, min(boot.first for boot in logs.boots)), nodes, present.quorate)]
