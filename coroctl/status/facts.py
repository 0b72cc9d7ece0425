"""The facts that a status report needs beside the core's state: names, numbers, and problems that the daemon has found.

`daemon/facts.py` collects them from all parts of the daemon, as plain values for `report.status`.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.model import Load, NodeId, NodeStatus
from coroctl.status.recent_history import RecentHistory

if TYPE_CHECKING:
    from collections.abc import Mapping


NO_SYSTEMD = "NO_SYSTEMD"
"""The code of a warning that the preflight reads, too."""


class DeadMan(Enum):
    """What silences the cluster address if this process stops running."""

    NFTABLES = "nftables"
    LIFETIME = "lifetime"
    """Only the address's own lifetime: it counts whole seconds, and `ip address change` extends it."""
    NONE = "none"
    """No address is configured."""


class Warned(NamedTuple):
    """A present danger. Programs recognize the warning by its code."""

    code: str
    text: str


class Names(NamedTuple):
    name: str = ""
    addresses: tuple[str, ...] = ()


class Votes(NamedTuple):
    present: int
    needed: int
    expected: int
    ring_id: str = ""


class Facts(NamedTuple):
    """What the core does not know. The daemon fills it in."""

    cluster_name: str
    names: Mapping[NodeId, Names] = {}
    file: str = ""
    transport: str = ""
    address: str = ""
    """``10.0.0.100/32``; empty if none is configured."""
    device: str = ""
    service: str = ""
    dead_man: DeadMan = DeadMan.NONE
    guard: bool = True
    """Whether another process would kill the service if this process stopped running."""
    votes: Votes | None = None
    statuses: Mapping[NodeId, NodeStatus] = {}
    """Each node's status as corosync reports it. For other nodes, `past.seen` tells whether they were ever members."""
    stalls: int = 0
    """How often the event loop was more than 100 ms late."""
    longest_stall_us: int = 0
    dropped: Mapping[str, int] = {}
    """The number of dropped datagrams, by sender and reason."""
    skew_ms: Mapping[NodeId, int] = {}
    """By how many milliseconds each peer's wall clock is ahead of this node's, for peers that have reported it."""
    key_fingerprints: Mapping[NodeId, str] = {}
    """The fingerprint of the key that each node encrypts with."""
    with_another_key: frozenset[NodeId] = frozenset()
    """The nodes that encrypt with a key that this node does not have."""
    reachability: Mapping[NodeId, Mapping[NodeId, int]] = {}
    """For each node, this one included, how many microseconds ago it heard each other node."""
    alarms: Mapping[NodeId, tuple[tuple[str, str], ...]] = {}
    """Codes and details of the alarms and warnings that other nodes report."""
    loads: Mapping[NodeId, Load] = {}
    """The load of each node that has reported it lately, this one included."""
    vms: Mapping[str, Any] | None = None
    """A summary of the VMs; None if this node has nothing to do with VMs."""
    warnings: tuple[Warned, ...] = ()
    """Problems that the daemon itself has found and that are not over."""
    started: float = 0.0
    """Wall clock, seconds since 1970."""
    program: str = ""
    past: RecentHistory = RecentHistory()
    fenced: Mapping[NodeId, int] = {}
    """The nodes that this daemon has fenced and not heard since, and when, in seconds since 1970."""
