"""Keep what a single snapshot cannot show: the recent latencies, and when each alarm began.

This is the only part of the alarms that keeps state. The caller passes times from any clock that does not jump.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from coroctl.analysis.alarms.alarm import Alarm, Kind
from coroctl.analysis.alarms.cluster import missing
from coroctl.analysis.alarms.link_states import link_states
from coroctl.model import Link, NodeId, Snapshot, named

_SEVERAL: Final = (Kind.VMS.value, Kind.PACEMAKER.value, Kind.PROXMOX.value, f"{Kind.LISTENER.value}.network")
"""A node may have several alarms with one code that begins like this. Their texts do not change, unlike other ones."""
_ONE_WAY: Final = ("link/one-way", "link/node-inbound", "link/node-outbound")
_WIDE: Final = ("link/node", "link/network")
REPAIR_S: Final = 5.0
"""The reports of one repair arrive from all nodes within this time."""
_PARTS: Final = ("quorum", "quorate", "mastership", "vm_summary", "manager")

Key = tuple[object, ...]

Wire = tuple[int, ...]
"""A link: the other node and the link's number; for one of `Snapshot.views`, also the node that reports it."""

SAMPLE_S: Final = 1.0
SAMPLES: Final = 60
"""How many latencies are kept per link."""
MOST_VIEWS: Final = 16
"""The links between other nodes are sampled in clusters up to this size."""


class LinkSamples:
    """The recent samples of every link from this node."""

    def __init__(self) -> None:
        self._latencies: dict[Wire, deque[int | None]] = {}
        self._sampled = float("-inf")

    def take(self, snapshot: Snapshot, at: float) -> None:
        """Store the snapshot's latencies. Samples are at least SAMPLE_S apart."""
        if at - self._sampled < SAMPLE_S:
            return
        links: dict[Wire, Link] = {(node.nodeid, one.number): one for node in snapshot.nodes for one in node.links}
        for view in snapshot.views if len(snapshot.views) <= MOST_VIEWS else ():
            links |= {(node.nodeid, one.number, view.node or 0): one for node in view.nodes for one in node.links}
        for wire, link in links.items():
            self._sampled = at
            latency = link.latency_us if link.connected else None
            self._latencies.setdefault(wire, deque(maxlen=SAMPLES)).append(latency)

    def latencies(self, wire: Wire) -> tuple[int | None, ...]:
        """Return the link's last latencies in microseconds, the oldest first; None while the link was down."""
        return tuple(self._latencies.get(wire, ()))


class Standing(NamedTuple):
    """An alarm that is not over, as it was when it began."""

    alarm: Alarm
    since: float
    """Seconds since 1970."""
    where: str
    """The label of the node that the alarm is about; empty if it concerns the cluster."""
    known: frozenset[str]
    """What was known when the alarm began. While any of that is unknown, nobody can say that the alarm is over."""


class StandingAlarms:
    """Keeps the alarms that are not over. An alarm begins, and is over, when two snapshots in a row agree on it.

    A single snapshot may lack something: links, for example, are read a moment after a connection to corosync was made.
    The direction in which a link is down is known only later, and its alarm then begins once more.
    """

    def __init__(self) -> None:
        self.now: Mapping[Key, Standing] = {}
        self._last: frozenset[Key] = frozenset()
        self._wide: dict[tuple[int | None, NodeId | None], float] = {}
        """When a link was last down for a whole node, or for all nodes."""

    def take(
        self, snapshot: Snapshot, alarms: Iterable[Alarm], now: float
    ) -> tuple[tuple[Standing, ...], tuple[Standing, ...]]:
        """Return the alarms that have begun, and those that are over. `now`: seconds since 1970."""
        found = {_key(snapshot, alarm): alarm for alarm in alarms}
        self._wide |= {(one.link, one.node): now for one in found.values() if one.finding.key.startswith(_WIDE)}
        begun = {
            key: Standing(alarm, now, named(snapshot, alarm.node) if alarm.node else "", _known(snapshot, alarm.node))
            for key, alarm in found.items()
            if key in self._last and key not in self.now and not self._is_remainder(alarm, now)
        }
        begun |= {
            key: one._replace(alarm=found[key])
            for key, one in self.now.items()
            if key in found and _has_direction(found[key]) and not _has_direction(one.alarm)
        }
        over = {
            key: one
            for key, one in self.now.items()
            if key not in self._last and key not in found and one.known <= _known(snapshot, one.alarm.node)
            if not _is_out_of_sight(snapshot, one.alarm)
        }
        self._last = frozenset(found)
        self.now = {key: one for key, one in self.now.items() if key not in over} | begun
        return tuple(begun.values()), tuple(over.values())

    def _is_remainder(self, alarm: Alarm, now: float) -> bool:
        """Whether the alarm is about a part of a wider fault that has only just ended."""
        if alarm.code != Kind.LINK.value or alarm.node is None:
            return False
        fields = alarm.finding.fields
        wider = (None, fields["node"], fields["other"]) if "other" in fields else (None,)
        return any(0 <= now - self._wide.get((alarm.link, node), -REPAIR_S) < REPAIR_S for node in wider)


def _is_out_of_sight(snapshot: Snapshot, alarm: Alarm) -> bool:
    """Whether the alarm is about a link that is not known to be repaired: no end reports it, or one is offline."""
    if alarm.kind not in (Kind.LINK, Kind.FLAPPING):
        return False
    fields = alarm.finding.fields
    nodes = {fields["node"], fields.get("other"), *fields.get("nodes", ())}
    return any(
        alarm.link in (None, link.number) and alarm.node in (None, *link.pair) and nodes.issuperset(link.pair)
        for link in link_states(snapshot).links
        if link.up is None or not link.expected
    )


def _has_direction(alarm: Alarm) -> bool:
    return alarm.finding.key in _ONE_WAY or "receiver" in alarm.finding.fields


def _key(snapshot: Snapshot, alarm: Alarm) -> Key:
    """Return what stays the same while an alarm lasts. Its text may change, for example its numbers."""
    is_local = alarm.node == snapshot.local and not snapshot.views  # which node is this one may be known only later
    nodes, fields = {None if is_local else alarm.node}, alarm.finding.fields
    if alarm.link is not None and "other" in fields:
        nodes = {fields["node"], fields["other"]}
    elif alarm.kind is Kind.FLAPPING and not snapshot.views:
        nodes.add(snapshot.local)  # The same alarm names both ends once heartbeats report it.
    elif snapshot.views or alarm.kind is Kind.LINK:
        nodes |= {fields.get("other"), fields.get("host"), fields.get("file")}
    return alarm.code, frozenset(nodes), alarm.link, alarm.text if alarm.code.startswith(_SEVERAL) else ""


def _known(snapshot: Snapshot, node: NodeId | None) -> frozenset[str]:
    """Return which parts of the snapshot are known, and whether the node is there to be judged."""
    parts = {part for part in _PARTS if getattr(snapshot, part)}
    return frozenset(parts if node in {one.nodeid for one in missing(snapshot)} else {*parts, "node"})
