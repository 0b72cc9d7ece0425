"""Follow a planned handover of the master role until a node serves, or none is left to try. Pure.

Planned work never leaves the cluster down: if no other node takes over, the old master is in the election again.
`promote` and a drill never take it out, so they only wait for the result. A maintenance has suspended it, and resumes
it. The election is an ordinary one, so the daemons guard the lease and the data as always.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.model import PASSING_REASONS, FailoverSettings, label, named, rank

if TYPE_CHECKING:
    from coroctl.model import Node, NodeId, Snapshot

NOBODY_SERVES: Final = "no reachable node is master"
ELECTION_S: Final = 10.0
"""What an attempt may take beyond the stop and the start of the service."""
_NO_OBSTACLE: Final = frozenset({None, *PASSING_REASONS, "check-pending", "suspended", "prio-zero"})
"""The values of `Node.barred` that are worth waiting for: the last two end when the node learns of the change."""


def who_serves(snapshot: Snapshot) -> str:
    return NOBODY_SERVES if snapshot.master is None else f"{named(snapshot, snapshot.master)} serves"


class Handover:
    """The attempts to take over since a snapshot. Nodes that have failed take turns for ever (S6); each counts once."""

    def __init__(self, snapshot: Snapshot, intended: NodeId | None = None) -> None:
        """`intended` is expected to be tried, even if it has failed before."""
        self._intended = intended
        lease = snapshot.mastership.lease if snapshot.mastership else None
        self._term = lease.term if lease else 0
        self._holders: set[NodeId] = set()
        self._cleared: set[NodeId] = set()
        """The nodes whose earlier failure, if any, is over. So a failure that one of them reports is new."""
        self.failed: set[NodeId] = set()
        self.take(snapshot)

    def take(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        lease = snapshot.mastership.lease if snapshot.mastership else None
        holder = lease.holder if lease and lease.term > self._term else None
        if holder is not None:
            self._holders.add(holder)
        for node in snapshot.nodes:
            if node.nodeid == holder or (node.eligible and node.barred is None):
                self._cleared.add(node.nodeid)
            reports_failure = node.barred == "promotion-failed" or (node.is_last_resort and node.nodeid != holder)
            if reports_failure and node.nodeid in self._cleared:
                self.failed.add(node.nodeid)

    @property
    def limit_s(self) -> float:
        """How long the handover may take in all. Each node that is elected adds its time limits."""
        mastership = self._snapshot.mastership
        settings = (mastership.settings if mastership else None) or FailoverSettings()
        attempt_s = (settings.service_stop_ms + settings.service_start_ms) / 1000 + ELECTION_S
        return attempt_s * max(len(self._holders), 1)

    def may_serve(self, node: Node) -> bool:
        """Whether the node is heard, has not failed in this handover, and has no obstacle that outlasts the change."""
        if node.eligible is None or node.nodeid in self.failed:
            return False
        has_failed_before = node.is_last_resort or node.barred == "promotion-failed"
        is_tried_again = has_failed_before and node.nodeid == self._intended
        return node.barred in _NO_OBSTACLE or (is_tried_again and self._snapshot.master not in self._holders)

    def best(self) -> Node | None:
        """Return the first in rank of the nodes that may be master, now or within seconds."""
        allowed = (node for node in self._snapshot.nodes if node.prio and not (node.suspended or node.storage_fenced))
        return max(filter(self.may_serve, allowed), key=lambda node: rank(node.prio, node.nodeid), default=None)

    def failures(self) -> str:
        """Describe the attempts that have failed; empty if none has."""
        nodes = [node for node in self._snapshot.nodes if node.nodeid in self.failed]
        return self.why_failed(nodes, "its service did not start") if nodes else ""

    def why_failed(self, nodes: list[Node], otherwise: str) -> str:
        text = "; ".join(f"{label(node)} could not take over ({self._alarm(node) or otherwise})" for node in nodes)
        command = self._snapshot.mastership.journal_command if self._snapshot.mastership else ""
        return f"{text}; there, see {command}" if command and "journalctl -u" not in text else text

    def _alarm(self, node: Node) -> str:
        mastership = self._snapshot.mastership
        alarms = mastership.alarms if mastership and node.nodeid == self._snapshot.local else node.alarms
        return next((alarm.about for alarm in alarms if alarm.code in ("PROMOTION", "SERVICE")), "")
