"""Find moves in a series of snapshots."""

from __future__ import annotations

from itertools import chain, repeat
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.moves.move import Kind, Move, is_single
from coroctl.analysis.placement import why_moved

if TYPE_CHECKING:
    from coroctl.model import Manager, NodeId, Snapshot

LAG_S: Final = 15.0
"""One node's report of the cluster manager may be this much older than another's."""
_AT_REST: Final = ("running", "unmanaged", "disabled")


class _Report(NamedTuple):
    kind: Kind
    nodes: tuple[str, ...]
    """Empty while the resource is down or on its way."""
    since: float | None
    title: str = ""


class _Place(NamedTuple):
    nodes: tuple[str, ...]
    viewer: NodeId | None
    seen: float
    vacated: tuple[str, ...] = ()
    """Where it was demoted while it stayed promoted elsewhere."""


class Places:
    """Remembers where each resource was last at rest, also while it is down or its manager cannot be read."""

    def __init__(self) -> None:
        self._places: dict[tuple[str, Kind], _Place] = {}

    def take(self, snapshot: Snapshot, now: float) -> list[Move]:
        """Return the moves that this snapshot completes. `now`: seconds since 1970."""
        manager = snapshot.manager
        if manager is None or (manager.problems and not (manager.resources or manager.guests)):
            return []
        known, self._places = self._places, {}
        moves: list[Move] = []
        for name, report in _reports(manager).items():
            place = _Place(report.nodes, snapshot.local, now)
            old = known.get((name, report.kind), place)
            may_lag = old.viewer != place.viewer and (not snapshot.quorate or now - old.seen < LAG_S)
            if old.nodes == place.nodes:
                place = place._replace(vacated=old.vacated) if old.vacated else place
            elif may_lag or not place.nodes:
                place = old
            elif set(place.nodes) < set(old.nodes):
                place = place._replace(vacated=tuple(node for node in old.nodes if node not in place.nodes))
            else:
                found = _moves(name, report, old, now)
                moves += (one._replace(why=why_moved(manager, name, one.former, one.node)) for one in found)
            self._places[name, report.kind] = place
        return moves


def _reports(manager: Manager) -> dict[str, _Report]:
    found = {}
    for one in manager.resources:
        if one.promoted or not is_single(one):
            found[one.name] = _Report(Kind.PROMOTED, one.promoted, one.since)
        else:
            is_there = one.state in _AT_REST and len(one.nodes) == 1
            found[one.name] = _Report(Kind.MOVED, one.nodes if is_there else (), one.since)
    busy = {one.name for one in manager.resources if one.state not in _AT_REST}
    for guest in manager.guests:
        is_there = bool(guest.node) and guest.name not in busy
        found[guest.name] = _Report(Kind.MOVED, (guest.node,) if is_there else (), guest.since, guest.title)
    return found


def _moves(name: str, report: _Report, old: _Place, now: float) -> list[Move]:
    at = report.since if report.since is not None and old.seen < report.since < now - LAG_S else now
    left = chain((node for node in (*old.nodes, *old.vacated) if node not in report.nodes), repeat(""))
    return [
        Move(report.kind, name, next(left), node, old.seen, at, title=report.title)
        for node in report.nodes
        if node not in old.nodes and (old.nodes or report.kind is Kind.PROMOTED)
    ]
