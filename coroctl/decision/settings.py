"""Define what the core knows of a loaded configuration: nodes, votes, times. Other modules parse the file."""

from __future__ import annotations

from enum import Enum
from math import gcd
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.lease_types import FIRST, Entry
from coroctl.decision.replicas.types import Replication
from coroctl.model import Maintenance, Stale, rank

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Mapping

    from coroctl.decision.lease_types import Identity, Weights
    from coroctl.model import NodeId

MS = 1000
SECOND = 1000 * MS


class Fencing(Enum):
    """How the cluster makes sure that a lost node runs nothing."""

    NONE = "none"
    WATCHDOG = "watchdog"
    AGENT = "agent"


class Member(NamedTuple):
    """One node of the nodelist."""

    node: NodeId
    prio: int = 1
    votes: int = 1
    suspended: bool = False
    replica: bool = False
    """`replication: on`: the node keeps a replica of the inventory, and of the service's data."""
    maintenance: Maintenance | None = None
    witness: bool = False
    """The node has neither the virtual IP nor the service. Lint makes sure that its priority is 0."""
    stale: Stale = Stale.OFF
    suspended_reason: str = ""
    """No decision depends on this text."""


def in_lowest_terms(votes: Iterable[tuple[NodeId, int]]) -> Weights:
    """Return the fewest votes that give the same majorities, sorted by node, without the nodes that have none."""
    pairs = sorted(one for one in votes if one[1])
    unit = gcd(*(count for _, count in pairs))
    return tuple((node, count // unit) for node, count in pairs)


def renumbered(prios: Mapping[NodeId, int]) -> dict[NodeId, int]:
    """Return the priorities 10, 20, 30 ... in the same order, for when one is above LARGEST_PRIO. 0 stays 0."""
    order = sorted((node for node, prio in prios.items() if prio), key=lambda node: rank(prios[node], node))
    return {**prios, **{node: place * 10 for place, node in enumerate(order, 1)}}


class Voters(NamedTuple):
    """The voters, their votes, and how many votes are a majority."""

    weights: dict[NodeId, int]
    total: int
    majority: int

    @staticmethod
    def of(votes: Weights, *, majority: bool = True) -> Voters:
        """Count an entry's votes, never expected_votes or two_node. `majority` is False only in the mutation test."""
        total = sum(count for _, count in votes)
        return Voters(dict(votes), total, total // 2 + (1 if majority else 0))

    def has_majority(self, nodes: Container[NodeId]) -> bool:
        """Return True if `nodes` have a majority of the votes."""
        return sum(votes for node, votes in self.weights.items() if node in nodes) >= self.majority

    def reached(self, times: Iterable[tuple[int, NodeId]]) -> int:
        """Return the newest time that a majority has reached, or 0. `times` has pairs: a time, and a node."""
        weight = 0
        for time, node in sorted(times, reverse=True):
            weight += self.weights.get(node, 0)
            if weight >= self.majority:
                return time
        return 0


class Settings(NamedTuple):
    """The values of the corosync.conf that corosync has loaded.

    The daemon takes the times from conf/schema.py. The defaults below are those of the simulator's scenarios.
    """

    identity: Identity
    members: tuple[Member, ...]
    lease_us: int = 2000 * MS
    slack_us: int = 200 * MS
    heartbeat_us: int = 200 * MS
    holdoff_us: int = 3200 * MS
    failback: bool = False
    failback_delay_us: int = 60 * SECOND
    address: bool = True
    """A cloud_ip is configured."""
    service: bool = True
    """A service is configured."""
    ports: bool = True
    """The service answers on TCP ports, which are checked."""
    service_first: bool = False
    """`start_order: service-first`."""
    service_start_us: int = 30 * SECOND
    service_stop_us: int = 30 * SECOND
    service_kill_us: int = 500 * MS
    service_restarts: int = 2
    """How many restarts are allowed within promotion.RESTARTS_US; after them the role is handed over."""
    fencing: Fencing = Fencing.NONE
    takeover_waits: bool = False
    """`takeover_waits: fence`: see former_holders.py."""
    recover_stopped: bool = False
    """`on_clean_stop: recover`."""
    migrates: bool = False
    """`migration_uri` is set."""
    read_only: bool = False
    """Proxmox VE distributes corosync.conf, so this node neither edits nor replaces it (C10). Implies `failback`."""
    replica_sync: int | None = None
    """How many standbys have each acknowledged commit (k); None without `replica_position`."""
    probes: bool = True
    """It is False with `service_probe: off`, which disables S3 to S7."""

    @property
    def replicas(self) -> tuple[NodeId, ...]:
        """The nodes with `replication: on`."""
        return tuple(member.node for member in self.members if member.replica)

    @property
    def replication(self) -> Replication | None:
        """What this file says about the data. It names the last master only by marking every other copy."""
        if self.replica_sync is None:
            return None
        marks = {one.node: one.stale for one in self.members if one.replica}
        found = Replication(tuple(sorted(marks)), self.replica_sync)
        unmarked = [node for node, mark in marks.items() if mark is Stale.OFF]
        if len(unmarked) != 1 or len(marks) == 1:
            return found
        return found._replace(master=unmarked[0], others=Stale.ON if Stale.ON in marks.values() else Stale.REJOINING)

    @property
    def inventory_replicas(self) -> frozenset[NodeId]:
        """The nodes that keep the VM inventory. A witness does, so that one of two hosts finds a majority (I2)."""
        witnesses = (member.node for member in self.members if member.witness)
        return frozenset((*self.replicas, *witnesses) if self.replicas else ())

    @property
    def promise_us(self) -> int:
        """P of a lease that is claimed under these settings."""
        return self.lease_us + self.slack_us

    def member(self, node: NodeId) -> Member | None:
        """Return the node's row in the nodelist, or None."""
        for member in self.members:
            if member.node == node:
                return member
        return None

    def is_witness(self, node: NodeId) -> bool:
        return any(member.witness for member in self.members if member.node == node)

    def preferred(self) -> NodeId | None:
        """Return the node with the highest priority, and of several such nodes the one with the lowest ID."""
        first = max(self.members, key=lambda member: rank(member.prio, member.node), default=None)
        return first.node if first is not None else None

    def largest(self) -> int:
        """Return the largest configured priority."""
        return max((member.prio for member in self.members), default=0)

    @property
    def entry(self) -> Entry:
        """What this file says, as an entry that no holder has decided."""
        votes = in_lowest_terms((member.node, member.votes) for member in self.members)
        suspended = tuple(sorted(one.node for one in self.members if one.suspended))
        return Entry(FIRST, self.identity, votes, suspended, self.takeover_waits, self.replication)
