"""Tell the state of every link between any two nodes. Everything that judges, counts or draws links asks here. Pure.

What was read from the corosync at one of a link's ends comes first; otherwise it is what their heartbeats report, which
is a few seconds older. One end is enough: knet calls a link connected while its pings are answered, so if packets are
lost in one direction, both ends report it as down. Only the pings that still arrive (`View.pinged`) show the direction.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from functools import lru_cache
from itertools import combinations
from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.alarms.sides import current, sides
from coroctl.model import Availability, NodeId, NodeStatus

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from coroctl.model import Link, LinkPeers, Snapshot

Pair = tuple[NodeId, NodeId]
"""Two nodes, that with the lower ID first."""
End = tuple[NodeId, NodeId, int]
"""A node, the node at the other end, and the number of their link."""


class PairLink(NamedTuple):
    pair: Pair
    number: int
    up: bool | None
    """None if neither end reports it."""
    expected: bool
    """False if a node is offline or on the other side of a partition, which has an alarm of its own."""
    deaf: NodeId | None = None
    """The end that receives nothing, if the other direction is known to work."""

    @property
    def is_fault(self) -> bool:
        return self.expected and self.up is False

    def other_than(self, end: NodeId) -> NodeId:
        return self.pair[self.pair[0] == end]

    def arriving_at(self, receiver: NodeId) -> str:
        """Return the word for one direction in a matrix."""
        if self.deaf is not None:
            return "no" if self.deaf == receiver else "ok!"
        return "?" if self.up is None else "ok" if self.up else "down"


class Tally(NamedTuple):
    """How many of a node's links work. As a text it is ``1/2``, or ``2/2?`` if they are not seen to every member."""

    up: int = 0
    total: int = 0
    is_partial: bool = False
    has_fault: bool = False

    def __str__(self) -> str:
        return f"{self.up}/{self.total}{'?' * self.is_partial}" if self.total else "?" if self.is_partial else "-"


class LinkStates(NamedTuple):
    pairs: Mapping[Pair, tuple[PairLink, ...]]
    """The links of a pair are empty if no node reports any, as with the transport udpu."""
    links: tuple[PairLink, ...]
    faults: tuple[PairLink, ...]
    silent: frozenset[NodeId]
    """The members to which this node has lost all links, while no heartbeat confirms it: they may just have failed."""
    tallies: Mapping[NodeId, Tally]

    def between(self, one: NodeId, other: NodeId) -> tuple[PairLink, ...]:
        return self.pairs.get(_pair(one, other), ())


_recent: deque[tuple[Snapshot, LinkStates]] = deque(maxlen=2)
"""Many parts of a screen ask about the same snapshot, and events compare it with the previous one."""


def link_states(snapshot: Snapshot) -> LinkStates:
    states = next((known for one, known in _recent.copy() if one is snapshot), None)
    if states is None:
        _recent.append((snapshot, states := _from_evidence(snapshot)))
    return states


def _from_evidence(snapshot: Snapshot) -> LinkStates:
    ends = measured(snapshot)
    # An outdated main view still counts nodes that have formed another membership.
    left = {own for own, view in current(snapshot).items() if snapshot.local not in view.members}
    members = tuple(one.nodeid for one in snapshot.nodes if one.status is NodeStatus.JOINED and one.nodeid not in left)
    reporting = snapshot.nodes if snapshot.availability is Availability.ANSWERED else ()
    return _states(
        tuple(sorted({node.nodeid for node in snapshot.nodes} | {node for end in ends for node in end[:2]})),
        tuple(side.nodes for side in sides(snapshot)) or (members,),
        tuple((end, link.connected) for end, link in ends.items()),
        tuple((node.nodeid, node.own_links) for node in reporting if node.own_links),
        frozenset(_deaf(snapshot, ends)),
    )


def measured(snapshot: Snapshot) -> dict[End, Link]:
    """Return the links that were read from a corosync: those of this node or, over ssh, of all that answer."""
    seen = {snapshot.local: snapshot.nodes} | {own: view.nodes for own, view in current(snapshot).items()}
    return {
        (own, node.nodeid, link.number): link
        for own, nodes in seen.items()
        for node in nodes
        for link in node.links
        if link.enabled and own is not None and own != node.nodeid
    }


def addresses(snapshot: Snapshot) -> dict[tuple[NodeId, int], str]:
    """Map a node and a link's number to the node's address there: as corosync uses it, else as configured."""
    numbers = sorted({link.number for link in link_states(snapshot).links})
    known = {
        (node.nodeid, number): address
        for node in snapshot.nodes
        for number, address in zip(numbers, filter(None, node.addresses), strict=False)
    }
    for (own, other, number), link in measured(snapshot).items():
        known |= {(node, number): address for node, address in ((own, link.local), (other, link.remote)) if address}
    return known


def counted(links: Sequence[PairLink]) -> str:
    """Return the number of links in each state, such as ``1 down, 3 up, 2 not seen from here``."""
    states = Counter(link.up if link.expected else "offline" for link in links)
    words = ((False, "down"), (True, "up"), (None, "not seen from here"), ("offline", "to non-members"))
    text = ", ".join(f"{states[state]} {word}" for state, word in words if states[state])
    return f"all {text}" if 1 < states[True] == len(links) else text


def hubs(down: Collection[Pair], having: Collection[Pair]) -> list[NodeId]:
    """Return the nodes all of whose pairs are down, if they have several."""
    broken, every = (Counter(node for pair in pairs for node in pair) for pairs in (down, having))
    return sorted(node for node, count in broken.items() if 1 < count == every[node])


def _pair(one: NodeId, other: NodeId) -> Pair:
    return (one, other) if one < other else (other, one)


def _deaf(snapshot: Snapshot, ends: Mapping[End, Link]) -> Iterator[End]:
    """Yield the ends at which no pings arrive, while they do at the other one.

    One rise proves nothing: the first count may be from before the fault, and a repair reaches one end first.
    """
    views = current(snapshot).items()
    rises = {(other, own, number): count for own, view in views for other, number, count, _ in view.pinged}
    for end, far in rises.items():
        near = rises.get((end[1], end[0], end[2]), 0)
        if end in ends and ends[end].pings is not None and near <= 1 < far - near:
            yield end


@lru_cache(maxsize=4)  # 64 nodes have thousands of links, whose states rarely change.
def _states(
    nodes: tuple[NodeId, ...],
    memberships: tuple[tuple[NodeId, ...], ...],
    read: tuple[tuple[End, bool], ...],
    reports: tuple[tuple[NodeId, tuple[LinkPeers, ...]], ...],
    deaf: frozenset[End],
) -> LinkStates:
    own = _by_pair(read)
    told = _by_pair(
        ((node, other, link.number), up)
        for node, links in reports
        for link in links
        for up, others in ((True, link.connected), (False, link.down))
        for other in others
    )
    unknown = dict.fromkeys(number for known in (*own.values(), *told.values()) for number in known)
    side = {node: place for place, members in enumerate(memberships) for node in members}
    touching = {(side[a], side[b]) for (a, b), up in own.items() if a in side and b in side and any(up.values())}
    touching |= {(b, a) for a, b in touching} | {(place, place) for place in side.values()}
    deaf_end = {(_pair(node, other), number): node for node, other, number in deaf}
    pairs = {
        (a, b): tuple(
            PairLink((a, b), number, up, (side.get(a), side.get(b)) in touching, deaf_end.get(((a, b), number)))
            for number, up in sorted((own.get((a, b)) or unknown | told.get((a, b), {})).items())
        )
        for a, b in combinations(nodes, 2)
    }
    links = tuple(link for of_pair in pairs.values() for link in of_pair)
    readers = {end[0] for end, _ in read}
    lost = (pair for pair in own if all(link.is_fault for link in pairs[pair]) and told.get(pair) != own[pair])
    silent = frozenset(node for pair in lost for node in pair if len(readers) == 1) - readers
    faults = tuple(link for link in links if link.is_fault)
    return LinkStates(pairs, links, faults, silent, _tallies(nodes, links, side.keys() - silent))


def _by_pair(ends: Iterable[tuple[End, bool]]) -> dict[Pair, dict[int, bool]]:
    """Return whether each link is up at all ends that report it."""
    pairs: dict[Pair, dict[int, bool]] = defaultdict(dict)
    for (node, other, number), up in ends:
        known = pairs[_pair(node, other)]
        known[number] = up and known.get(number, True)
    return pairs


def _tallies(nodes: Iterable[NodeId], links: Sequence[PairLink], present: Collection[NodeId]) -> dict[NodeId, Tally]:
    """A link that is down counts against both ends, unless just one of them is gone, or has lost it to all nodes."""
    states: dict[NodeId, dict[int, set[bool | None]]] = {node: defaultdict(set) for node in nodes}
    for number in {link.number for link in links}:
        every = [link for link in links if link.number == number]
        having = {one.pair: one.up for one in every if one.expected and all(node in present for node in one.pair)}
        alone = hubs([pair for pair, up in having.items() if up is False], having)
        for link in every:
            if link.pair in having:
                ends = [node for node in link.pair if node in alone] or link.pair
            else:
                ends = [node for node in link.pair if node not in present and link.up is not None]
            for node in ends:
                states[node][number].add(link.up)
    return {node: _tally(list(numbers.values())) for node, numbers in states.items()}


def _tally(links: Sequence[set[bool | None]]) -> Tally:
    working = [states for states in links if False not in states]
    total = len(links) if any(states != {None} for states in links) else 0
    is_partial = any(None in states for states in working)
    return Tally(sum(True in states for states in working), total, is_partial, len(working) < len(links))
