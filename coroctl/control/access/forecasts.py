"""Gather what a forecast needs from a cluster, and choose the engine. Blocks; call it on a thread."""

from __future__ import annotations

from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from coroctl.analysis.forecast.values import MEASURED_WITHIN_S
from coroctl.errors import CoroctlError
from coroctl.sources import qnetd
from coroctl.sources.managers import forecast as managers

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from coroctl.analysis.forecast.simulation.times import Times
    from coroctl.analysis.forecast.values import Forecast, Question
    from coroctl.analysis.history.values import Record
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.model import Snapshot

    Events = Callable[[float], Iterable[Record]]

_measured: WeakKeyDictionary[ClusterAccess, tuple[object, Times]] = WeakKeyDictionary()


def forecasts(
    cluster: ClusterAccess,
    snapshot: Snapshot,
    questions: Sequence[Question],
    events: Events,
    ask: managers.Ask = managers.ask_here,
    look: qnetd.Look | None = None,
) -> list[Forecast]:
    """Implement `ClusterAccess.forecast`.

    `events` returns what the corolisteners have recorded in so many seconds. `ask` reaches Pacemaker or Proxmox VE.
    `look` examines a node for the quorum device's server.
    """
    make = partial(_forecasts, cluster, snapshot, events, ask)
    if look is None:
        return make(questions)
    once = cache(look)
    return [qnetd.checked(found, snapshot, once, lambda question: make([question])[0]) for found in make(questions)]


def _forecasts(
    cluster: ClusterAccess, snapshot: Snapshot, events: Events, ask: managers.Ask, questions: Sequence[Question]
) -> list[Forecast]:
    if not snapshot.is_for_corolistener or (snapshot.has_manager and snapshot.mastership is None):
        return managers.forecasts(snapshot, questions, ask)
    from coroctl.analysis.forecast.simulation.engine import forecast

    vms = None
    if snapshot.vm_summary is not None and snapshot.vm_summary.managed:
        with suppress(CoroctlError):
            vms = cluster.vm_list()
    times = _times(cluster, snapshot, events)
    return [forecast(snapshot, vms, question, times) for question in questions]


def _times(cluster: ClusterAccess, snapshot: Snapshot, events: Events) -> Times:
    """Return the measured times. The events are read again only after a failover or a recovery."""
    from coroctl.analysis.forecast.simulation.times import Times, measured

    mastership, summary = snapshot.mastership, snapshot.vm_summary
    if mastership is None or mastership.lease is None:
        return Times()
    occasion = (mastership.master, mastership.lease.term, summary and summary.failures)
    if cluster not in _measured or _measured[cluster][0] != occasion:
        try:
            _measured[cluster] = occasion, measured(events(MEASURED_WITHIN_S))
        except CoroctlError:
            return Times()
    return _measured[cluster][1]
