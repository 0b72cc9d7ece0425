"""Turn a snapshot into the connectivity matrix and the lines below it. Pure."""

from __future__ import annotations

from collections import Counter
from math import log10
from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.alarms import Kind, Severity
from coroctl.analysis.alarms.link_states import link_states, measured
from coroctl.analysis.alarms.links import Parted, Partition, parted, reachability
from coroctl.analysis.alarms.sides import current
from coroctl.model import Availability, NodeStatus, label
from coroctl.tui.presenters.links import milliseconds
from coroctl.words import listed
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone
from coroctl_widgets.table.columns import GAP

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

    from coroctl.analysis.alarms import Alarm
    from coroctl.analysis.alarms.link_states import PairLink
    from coroctl.model import Node, NodeId, Snapshot

COOLEST_US, HOTTEST_US = 100, 100_000
"""Latencies at the ends of the heat scale, which is logarithmic: a switch, and a link across half a continent."""
RAMP = ("", *"░▒▓█")
"""How slow a connection is: on the scale from the coolest to the hottest. A dot would look like a minus."""
LEAST, MOST_NAME = 6, 20
"""Cells of a column in the matrix, at least, and of the names before its rows, at most."""
MOST_FINDINGS = 4
_KINDS = (Kind.QUORUM, Kind.CUT, Kind.LINK, Kind.FLAPPING, Kind.LATENCY, Kind.TOKEN)
_LEGEND = {
    "ok": "ok = all links are up",
    "down": "N:down = link N is down",
    "DOWN": "DOWN = all links are down",
    "no": "no = nothing arrives",
    "ok!": "ok! = only this way works",
    "SPLIT": "SPLIT = no heartbeats either way",
    "heard": "heard = heartbeats arrive, links not seen",
    "?": "? = not seen from here",
}


class Matrix(NamedTuple):
    """The connectivity matrix."""

    columns: tuple[Column, ...]
    rows: list[Row]
    hidden: tuple[Note, ...]
    """The end of its title: how many nodes are not in it."""


def matrix(snapshot: Snapshot, width: int) -> Matrix:
    """Return a row per receiving node and a column per sending node.

    If not all of them fit into `width` cells, those with faults come first.
    """
    states, ends, heard_by = link_states(snapshot), measured(snapshot), reachability(snapshot)
    partitions = {pair: one for one in parted(snapshot) for pair in ((one.deaf, one.silent), (one.silent, one.deaf))}
    members = {node.nodeid for node in snapshot.nodes if node.status is NodeStatus.JOINED}

    def cell(receiver: NodeId, sender: NodeId) -> Cell:
        links = states.between(receiver, sender)
        if receiver == sender:
            return Cell("-", Tone.DIM)
        if (receiver, sender) in partitions:
            return _partition(receiver, partitions[receiver, sender])
        if any(link.up is False for link in links):
            return _fault(receiver, links)
        if links and all(link.up for link in links):
            own = (ends.get((receiver, sender, link.number)) for link in links)
            latencies = [link.latency_us for link in own if link and link.latency_us is not None]
            return Cell(shaded(min(latencies)) if latencies else "ok")
        if sender in heard_by.get(receiver, ()):
            return Cell("heard", Tone.DIM)
        return Cell("no", Tone.WARN if sender in members else Tone.DIM) if receiver in heard_by else Cell("?", Tone.DIM)

    bad = {*partitions, *(link.pair for link in states.faults)}
    return _laid_out(snapshot, width, cell, bad, current(snapshot) or heard_by)


def _laid_out(
    snapshot: Snapshot,
    width: int,
    cell: Callable[[NodeId, NodeId], Cell],
    bad: set[tuple[NodeId, NodeId]],
    reporting: Collection[NodeId],
) -> Matrix:
    """Return a matrix of the nodes that fit. Those in `bad` pairs, and those that are not `reporting`, come first."""
    local = None if snapshot.views else snapshot.local
    names = {node.nodeid: label(node) + "*" * (node.nodeid == local) for node in snapshot.nodes}
    longest = max([LEAST, *map(len, names.values())])
    head = Column("node", "Node", min(longest, MOST_NAME), Align.NAME)
    fitting = max((width - head.width - GAP) // (LEAST + GAP), 1)
    nodes, hidden = snapshot.nodes, ""
    if len(nodes) > fitting:
        faulty = _faulty(nodes, bad)
        faulty |= {node.nodeid for node in nodes if reporting and node.nodeid not in reporting}
        first = sorted(nodes, key=lambda node: (node.nodeid not in faulty, node.nodeid != snapshot.local))
        nodes = tuple(first[:fitting])
        links = link_states(snapshot).links
        is_healthy = len(faulty) <= fitting and bool(links) and all(one.up or faulty & {*one.pair} for one in links)
        hidden = f"{len(names) - fitting} {'healthy ' * is_healthy}nodes are not shown"
    wide = max(min(longest, (width - head.width - GAP) // max(len(nodes), 1) - GAP), LEAST)
    columns = (Column(str(one.nodeid), _ending(names[one.nodeid], wide), wide, Align.RIGHT) for one in nodes)
    rows = [
        Row(str(one.nodeid), (Cell(names[one.nodeid]), *(cell(one.nodeid, other.nodeid) for other in nodes)))
        for one in nodes
    ]
    return Matrix((head, *columns), rows, (Note(hidden, Tone.DIM),))


def _ending(name: str, width: int) -> str:
    """Return a name in at most `width` cells. A long one keeps its end, because names of one cluster differ there."""
    return name if len(name) <= width else f"…{name[1 - width :]}"


def _faulty(nodes: tuple[Node, ...], bad: set[tuple[NodeId, NodeId]]) -> set[NodeId]:
    """Return offline nodes, those in `bad` pairs with most others, and both ends of the remaining pairs."""
    often = Counter(nodeid for pair in {frozenset(pair) for pair in bad} for nodeid in pair)
    faulty = {one.nodeid for one in nodes if one.status is not NodeStatus.JOINED or 2 * often[one.nodeid] > len(nodes)}
    return faulty | {nodeid for pair in bad if faulty.isdisjoint(pair) for nodeid in pair}


def _fault(receiver: NodeId, links: Sequence[PairLink]) -> Cell:
    first, *more = down = [link for link in links if link.up is False]
    tone = Tone.DIM if not first.expected else Tone.BAD if len(down) == len(links) else Tone.WARN
    if len(down) == len(links) and not any(link.deaf for link in down):
        return Cell("DOWN", tone)
    return Cell(f"{len(down)} down" if more else f"{first.number}:{first.arriving_at(receiver)}", tone)


def _partition(receiver: NodeId, partition: Parted) -> Cell:
    """Return the cell of a broken connection. The direction that works is marked, too: people look there first."""
    if partition.partition is Partition.BOTH:
        return Cell("SPLIT", Tone.BAD)
    if partition.deaf == receiver:
        return Cell("no", Tone.BAD)
    return Cell("ok!", Tone.WARN) if partition.partition is Partition.ONE_WAY else Cell("?", Tone.WARN)


def shaded(latency_us: int) -> str:
    """Return a latency in milliseconds, after its sign on the heat scale."""
    return RAMP[min(int(heat(latency_us) * len(RAMP)), len(RAMP) - 1)] + milliseconds(latency_us)


def heat(latency_us: int) -> float:
    """Return the place of a latency on the heat scale, from 0 to 1."""
    share = log10(max(latency_us, COOLEST_US) / COOLEST_US) / log10(HOTTEST_US / COOLEST_US)
    return min(share, 1.0)


def findings(snapshot: Snapshot, alarms: Iterable[Alarm]) -> tuple[Note, ...]:
    """Return a line for each fault of the network, for what is not known of it, and for the token."""
    faults = (one for one in alarms if one.kind in _KINDS)
    found = [Note(one.text, Tone.BAD if one.severity is Severity.CRITICAL else Tone.WARN) for one in faults]
    found += [Note(text, Tone.WARN) for text in _unknown(snapshot)]
    if len(found) > MOST_FINDINGS:
        found[MOST_FINDINGS - 1 :] = [Note(f"and {len(found) - MOST_FINDINGS + 1} more", Tone.WARN)]
    if snapshot.token:
        found.append(Note(f"token{f' on {snapshot.viewer}' * bool(snapshot.views)}: {snapshot.token}", Tone.DIM))
    return tuple(found)


def _unknown(snapshot: Snapshot) -> Iterator[str]:
    yield from (f"links: {gap.reason}" for gap in snapshot.gaps if gap.what == "links")
    unseen = {node for link in link_states(snapshot).links if link.expected and link.up is None for node in link.pair}
    if snapshot.views:
        from coroctl.analysis.alarms.views import unread

        failed = (view for view in snapshot.views if view.availability is not Availability.ANSWERED)
        yield from (f"no report from {view.host}: {unread(view)}" for view in failed)
    elif heard_by := reachability(snapshot):
        members = (node for node in snapshot.nodes if node.status is NodeStatus.JOINED)
        silent = [one for one in members if one.nodeid not in heard_by or (one.nodeid in unseen and not one.own_links)]
        if silent:
            yield f"no report from {listed(map(label, silent), 4)}"
    elif unseen:
        yield "only this node's links are known: coroctl --ssh reads those of all nodes"


def legend(shown: Matrix) -> tuple[Note, ...]:
    """Return the explanation of the matrix, and of the words that are in it."""
    words = {cell.text.rpartition(":")[2] for row in shown.rows for cell in row.cells[1:]}
    meanings = "; ".join(text for word, text in _LEGEND.items() if word in words)
    lines = ("rows receive from columns; numbers: latency in ms, █ is slow", meanings)
    return tuple(Note(line, Tone.DIM) for line in lines if line)
