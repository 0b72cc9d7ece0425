"""Summarise the last look at this node's corosync links, for its status and its heartbeats. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.corosync_events import LINKS_S
from coroctl.model import LinkPeers

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.model import NodeId

VALID_US = int(2 * LINKS_S * 1_000_000)
"""An older look proves nothing: corosync may be frozen."""


class OwnLinks(NamedTuple):
    latencies: Mapping[tuple[NodeId, int], int | None] = {}
    """As in `corosync_events.Links`."""
    at: int = 0

    def to(self, members: frozenset[NodeId], now: int) -> tuple[LinkPeers, ...] | None:
        """Return the state of each link to the other present members; None if it is not known."""
        if not self.latencies or now > self.at + VALID_US:
            return None
        links: dict[int, tuple[list[NodeId], list[NodeId]]] = {}
        for (node, number), latency_us in sorted(self.latencies.items()):
            if node in members:
                connected, down = links.setdefault(number, ([], []))
                (down if latency_us is None else connected).append(node)
        return tuple(LinkPeers(number, tuple(up), tuple(down)) for number, (up, down) in sorted(links.items()))
