"""Decide which alarms and warnings go with heartbeats and when, and read those of the master. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.conf.virtual_ips import usable
from coroctl.daemon.peers.wire_format import NAME_MAX
from coroctl.daemon.status import fenced_nodes

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from coroctl.decision.actions import Alarm
    from coroctl.decision.lease_types import LeaseId
    from coroctl.model import NodeId, Trouble, VirtualIp

    CoreAlarms = Mapping[Alarm, tuple[float, str]]
    PeerAlarms = Mapping[NodeId, tuple[tuple[str, str], ...]]

WARNINGS_US = 3_000_000
"""Time between two looks at the warnings that go with heartbeats. A new alarm goes with the next heartbeat."""


class Shared(NamedTuple):
    """The core's alarms as they were last shared, and when to look at the warnings again. `Shared()` is always due."""

    alarms: Mapping[Alarm, tuple[float, str]] = {}
    until: int = 0

    @staticmethod
    def at(now: int, alarms: CoreAlarms) -> Shared:
        return Shared(dict(alarms), now + WARNINGS_US)

    def is_due(self, now: int, alarms: CoreAlarms) -> bool:
        return alarms != self.alarms or now >= self.until


def for_heartbeat(
    alarms: CoreAlarms, warnings: Iterable[Trouble], fenced: Mapping[NodeId, int]
) -> tuple[tuple[str, str], ...]:
    """Return codes and details. One warning of each code is enough: a heartbeat should fit into one packet."""
    of_core = ((alarm.name, detail) for alarm, (_, detail) in alarms.items())
    by_code = {warning.code: warning.about or warning.what for warning in warnings}
    return (*of_core, *by_code.items(), *fenced_nodes.as_alarms(fenced))


def keeps_former_settings(master: NodeId, alarms: PeerAlarms) -> bool:
    """Return True if the master warns that it does not have the configured addresses or service."""
    return not {"FORMER_ADDRESSES", "FORMER_SERVICE"}.isdisjoint(dict(alarms.get(master, ())))


def served_ips(configured: tuple[VirtualIp, ...], lease: LeaseId | None, alarms: PeerAlarms) -> tuple[VirtualIp, ...]:
    """Return the former virtual IPs if the master with this lease warns that it keeps them, else the configured."""
    kept = dict(alarms.get(lease.node, ())).get("FORMER_ADDRESSES") if lease is not None else None
    if kept is None:
        return configured
    return usable(kept if len(kept) < NAME_MAX else kept.rpartition(",")[0])  # a heartbeat cuts a long list
