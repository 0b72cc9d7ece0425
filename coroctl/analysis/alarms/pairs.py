"""Judge each link from both of its ends, as hosts report them over ssh. Pure.

knet calls a link connected while its pings are answered, so if packets are lost in one direction, both ends report it
as down. Only the pings that still arrive at one end (`View.pinged`) show the direction.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.analysis.alarms.sides import current, sides

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from coroctl.model import Link, NodeId, Snapshot

    Pair = tuple[NodeId, NodeId]
    """Two nodes, that with the lower ID first."""

MANY_PAIRS: Final = 3
"""If a link is down between more pairs than this, they have a common cause, such as a switch."""


class Reception(Enum):
    """The state of a link in one direction. The values are the cells of the matrix."""

    UP = "ok"
    DOWN = "down"
    """The link is down, in both directions or in one that is not known."""
    NOTHING = "no"
    """Packets are lost in this direction only."""
    ONE_WAY = "ok!"
    """Packets are lost in the other direction only."""


class End(NamedTuple):
    """A link as the node at one of its ends reports it."""

    link: Link
    pinged: int
    """In how many readings more pings had arrived although the link was down."""


def ends(snapshot: Snapshot) -> dict[Pair, dict[int, End]]:
    """Map a reporting node and the node at the other end to their links, by number."""
    known = {}
    for own, view in current(snapshot).items():
        pinged = {(node, number): rises for node, number, rises, _ in view.pinged}
        for node in view.nodes:
            enabled = (link for link in node.links if link.enabled)
            if links := {link.number: End(link, pinged.get((node.nodeid, link.number), 0)) for link in enabled}:
                known[own, node.nodeid] = links
    return known


def receives_nothing(known: Mapping[Pair, Mapping[int, End]], node: NodeId, other: NodeId, number: int) -> bool:
    """Whether the link is known to work only from `node` to `other`.

    One rise proves nothing: the first count may be from before the fault, and a repair reaches one end first.
    """
    near, far = known.get((node, other), {}).get(number), known.get((other, node), {}).get(number)
    return bool(near and far and near.link.pings is not None and near.pinged <= 1 < far.pinged - near.pinged)


def reception(known: Mapping[Pair, Mapping[int, End]], receiver: NodeId, sender: NodeId) -> dict[int, Reception]:
    """Return what arrives at `receiver` on each of its links to `sender`; empty if neither of them reports links."""
    near, far = known.get((receiver, sender), {}), known.get((sender, receiver), {})

    def on(number: int) -> Reception:
        if all(links[number].link.connected for links in (near, far) if number in links):
            return Reception.UP
        if receives_nothing(known, receiver, sender, number):
            return Reception.NOTHING
        return Reception.ONE_WAY if receives_nothing(known, sender, receiver, number) else Reception.DOWN

    return {number: on(number) for number in sorted({*near, *far})}


def broken(snapshot: Snapshot) -> Iterator[Finding]:
    """Yield one alarm for each fault: of a whole network, of one node's connection to it, or between two nodes."""
    known = ends(snapshot)
    if all(end.link.connected for links in known.values() for end in links.values()):
        return
    links = _expected(snapshot, known)
    dead = {pair for pair, up in links.items() if not any(up.values())}
    gone = _hubs(dead, links)
    yield from (found("link/last", node) for node in gone)
    cut_off = [node for side in sides(snapshot) if not side.quorate for node in side.nodes]
    for a, b in sorted(pair for pair in dead if not {*pair} & {*gone}):
        yield found("link/pair-last", a, other=b, nodes=cut_off, **_direction(known, a, b))
    for number in sorted({number for up in links.values() for number in up}):
        having = [pair for pair, up in links.items() if number in up and pair not in dead]
        yield from _network(number, {pair for pair in having if not links[pair][number]}, having, known)


def _direction(known: Mapping[Pair, Mapping[int, End]], a: NodeId, b: NodeId) -> dict[str, NodeId]:
    """Return the fields for two nodes without a working link, if packets still pass in just one direction."""
    lost = [pair for pair in ((a, b), (b, a)) if Reception.NOTHING in reception(known, *pair).values()]
    return {"receiver": lost[0][0], "sender": lost[0][1]} if len(lost) == 1 else {}


def _expected(snapshot: Snapshot, known: Mapping[Pair, Mapping[int, End]]) -> dict[Pair, dict[int, bool]]:
    """Return whether each link is up at both ends, for the pairs whose fault no other alarm reports.

    Those are the pairs within a membership, and those between two memberships that some link still connects.
    """
    side_of = {node: place for place, side in enumerate(sides(snapshot)) for node in side.nodes}
    links: dict[Pair, dict[int, bool]] = defaultdict(dict)
    for (own, other), reported in known.items():
        if own in side_of and other in side_of:
            up = links[min(own, other), max(own, other)]
            up |= {number: end.link.connected and up.get(number, True) for number, end in reported.items()}
    touching = {frozenset((side_of[a], side_of[b])) for (a, b), up in links.items() if any(up.values())}
    return {
        (a, b): up
        for (a, b), up in links.items()
        if side_of[a] == side_of[b] or frozenset((side_of[a], side_of[b])) in touching
    }


def _hubs(down: Collection[Pair], having: Collection[Pair]) -> list[NodeId]:
    """Return the nodes all of whose pairs are down, if they have several."""
    broken, every = (Counter(node for pair in pairs for node in pair) for pairs in (down, having))
    return sorted(node for node, count in broken.items() if 1 < count == every[node])


def _network(
    number: int, down: set[Pair], having: list[Pair], known: Mapping[Pair, Mapping[int, End]]
) -> Iterator[Finding]:
    if 1 < len(down) == len(having):
        yield found("link/network", link=number, nodes=sorted({node for pair in down for node in pair}))
        return
    hubs = _hubs(down, having)
    for hub in hubs:
        others = sorted(a if b == hub else b for a, b in down if hub in (a, b))
        deaf = all(receives_nothing(known, hub, other, number) for other in others)
        mute = all(receives_nothing(known, other, hub, number) for other in others)
        key = "link/node-inbound" if deaf else "link/node-outbound" if mute else "link/node"
        yield found(key, hub, link=number, nodes=others, sides=[others], local=_address(known, hub, others[0], number))
    rest = sorted(pair for pair in down if not {*pair} & {*hubs})
    if len(rest) > MANY_PAIRS:
        nodes = sorted({node for pair in rest for node in pair})
        yield found("link/many", rest[0][0], other=rest[0][1], link=number, count=len(rest), nodes=nodes)
        return
    for pair in rest:
        one_way = [(a, b) for a, b in (pair, pair[::-1]) if receives_nothing(known, a, b, number)]
        a, b = one_way[0] if one_way else pair
        addresses = {"local": _address(known, a, b, number), "remote": _address(known, b, a, number)}
        yield found("link/one-way" if one_way else "link/pair", a, other=b, link=number, **addresses)


def _address(known: Mapping[Pair, Mapping[int, End]], node: NodeId, other: NodeId, number: int) -> str:
    """Return the address of `node` on its link to `other`, from whichever end reports it."""
    near, far = known.get((node, other), {}).get(number), known.get((other, node), {}).get(number)
    return (near.link.local if near else "") or (far.link.remote if far else "")
