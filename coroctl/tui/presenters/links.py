"""Turn a snapshot into the connectivity matrix and the table of links. Pure."""

from __future__ import annotations

from collections import Counter
from math import log10
from typing import TYPE_CHECKING, NamedTuple

from coroctl.analysis.alarms import Alarm, Kind
from coroctl.analysis.alarms.link_states import addresses, link_states
from coroctl.analysis.alarms.links import Parted, Partition, parted, reachability
from coroctl.model import NodeStatus, label, named
from coroctl.words import listed
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone, spark
from coroctl_widgets.table.columns import GAP

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

    from coroctl.analysis.alarms.links import HeardBy
    from coroctl.analysis.alarms.samples import LinkSamples
    from coroctl.model import Link, Node, NodeId, Snapshot

COOLEST_US, HOTTEST_US = 100, 100_000
"""Latencies at the ends of the heat scale, which is logarithmic: a switch, and a link across half a continent."""
COURSE = 16
"""Samples of latency in the table, one per second."""
RAMP = "·░▒▓█"
"""How slow a connection is: on the scale from the coolest to the hottest."""
LEAST, MOST_NAME = 6, 20
"""Cells of a column in the matrix, at least, and of the names before its rows, at most."""
MANY = 16
"""To more nodes, links that are down come first."""
FLAT_US = 1000
"""Latency of a full bar, unless a sample is larger. So small variations stay at the bottom."""

COLUMNS = (
    Column("to", "To", 8, Align.NAME, grow=1, most=24),
    Column("link", "Link", 4, Align.RIGHT),
    Column("state", "State", 11),
    Column("latency", "Latency", 9, Align.RIGHT),
    Column("course", f"Last {COURSE} s", COURSE, drop=3),
    Column("mtu", "MTU", 5, Align.RIGHT, drop=2),
    Column("failed", "Failed", 6, Align.RIGHT, drop=1),
    Column("path", "Addresses", 26, grow=3, drop=4),
)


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
    heard_by = reachability(snapshot)
    partitions = {pair: one for one in parted(snapshot) for pair in ((one.deaf, one.silent), (one.silent, one.deaf))}
    cells = {
        (receiver.nodeid, sender.nodeid): _cell(
            snapshot, receiver, sender, heard_by, partitions.get((receiver.nodeid, sender.nodeid))
        )
        for receiver in snapshot.nodes
        for sender in snapshot.nodes
    }
    return laid_out(snapshot, width, lambda receiver, sender: cells[receiver, sender], _bad(cells), heard_by)


def _bad(cells: Mapping[tuple[NodeId, NodeId], Cell]) -> set[tuple[NodeId, NodeId]]:
    return {pair for pair, cell in cells.items() if cell.tone in (Tone.WARN, Tone.BAD)}


def laid_out(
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
        hidden = f"{len(names) - fitting} {'healthy ' * (len(faulty) <= fitting)}nodes are not shown"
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


def _cell(snapshot: Snapshot, receiver: Node, sender: Node, heard_by: HeardBy, partition: Parted | None) -> Cell:
    if receiver.nodeid == sender.nodeid:
        return Cell("-", Tone.DIM)
    if partition is not None:
        return _partition(receiver, partition)
    if receiver.nodeid == snapshot.local and sender.links:
        return _measured(sender, heard_by, receiver.nodeid)
    if receiver.nodeid in heard_by:
        return Cell("ok", Tone.GOOD) if sender.nodeid in heard_by[receiver.nodeid] else Cell("no", _missed(sender))
    return Cell("?", Tone.DIM)


def _missed(sender: Node) -> Tone:
    return Tone.WARN if sender.status is NodeStatus.JOINED else Tone.DIM


def _partition(receiver: Node, partition: Parted) -> Cell:
    """Return the cell of a broken connection. The direction that works is marked, too: people look there first."""
    if partition.partition is Partition.BOTH:
        return Cell("SPLIT", Tone.BAD)
    if partition.deaf == receiver.nodeid:
        return Cell("no", Tone.BAD)
    return Cell("ok!", Tone.WARN) if partition.partition is Partition.ONE_WAY else Cell("?", Tone.WARN)


def _measured(sender: Node, heard_by: HeardBy, local: NodeId) -> Cell:
    """Return the cell for this node's links to another node, with the latency of the fastest one that works.

    A "!" means that a link is down, or that the other node's heartbeats do not arrive although a link is up.
    """
    up = [link for link in sender.links if link.connected]
    if not up:
        return Cell("DOWN", Tone.BAD if sender.status is NodeStatus.JOINED else Tone.DIM)
    mark = "!" if len(up) < len(sender.links) or (local in heard_by and sender.nodeid not in heard_by[local]) else ""
    known = [link.latency_us for link in up if link.latency_us is not None]
    tone = Tone.WARN if mark else Tone.NORMAL
    if not known:
        return Cell(f"up{mark}", tone)
    return Cell(f"{shaded(min(known))}{mark}", tone)


def shaded(latency_us: int) -> str:
    """Return a latency in milliseconds, after its sign on the heat scale."""
    return RAMP[min(int(heat(latency_us) * len(RAMP)), len(RAMP) - 1)] + milliseconds(latency_us)


def heat(latency_us: int) -> float:
    """Return the place of a latency on the heat scale, from 0 to 1."""
    share = log10(max(latency_us, COOLEST_US) / COOLEST_US) / log10(HOTTEST_US / COOLEST_US)
    return min(share, 1.0)


def milliseconds(latency_us: int) -> str:
    """Format a latency below 10 s in at most four characters, with two significant digits."""
    value = latency_us / 1000
    return f"{value:.2f}" if value < 0.995 else f"{value:.1f}" if value < 9.95 else f"{value:.0f}"


def findings(snapshot: Snapshot, alarms: Iterable[Alarm]) -> tuple[Note, ...]:
    """Return a line for each broken connection, for what is unknown about the matrix, and for the token."""
    found = [Note(one.text, Tone.BAD) for one in alarms if one.kind is Kind.CUT]
    found += [Note(f"links: {gap.reason}", Tone.WARN) for gap in snapshot.gaps if gap.what == "links"]
    heard_by = reachability(snapshot)
    joined = [node for node in snapshot.nodes if node.status is NodeStatus.JOINED]
    silent = [label(node) for node in joined if node.nodeid not in heard_by]
    if silent and len(silent) >= len(joined):
        found.append(Note("only this node's links are known: the full matrix needs corolistener", Tone.WARN))
    elif silent:
        found.append(Note(f"no report from {', '.join(silent)}", Tone.WARN))
    if snapshot.token:
        found.append(Note(f"token: {snapshot.token}", Tone.DIM))
    return tuple(found)


def legend(snapshot: Snapshot) -> tuple[Note, ...]:
    """Return the explanation of the matrix."""
    lines = ["rows receive from columns; numbers: this node's latency in ms, █ is slow"]
    if reachability(snapshot):
        lines.append("ok: heartbeats arrive  no: they do not  SPLIT: neither way  !: degraded")
    return tuple(Note(line, Tone.DIM) for line in lines)


def rows(nodes: tuple[Node, ...], samples: LinkSamples) -> list[Row]:
    """Return a row for each link to these nodes; to many nodes, those that are down first."""
    found = [(node, link) for node in nodes for link in node.links]
    if len(nodes) > MANY:
        found.sort(key=lambda one: one[1].connected)
    return [row(node, link, samples.latencies((node.nodeid, link.number))) for node, link in found]


def count(nodes: tuple[Node, ...]) -> tuple[Note, ...]:
    """Return the end of the table's title: how many links are down."""
    states = [link.connected for node in nodes for link in node.links]
    down = states.count(False)
    if not down:
        return (Note(f"{'all ' * (len(states) > 1)}{len(states)} up", Tone.DIM),) if states else ()
    return (Note(f"{down} of {len(states)} down", Tone.WARN),)


def row(node: Node, link: Link, latencies: tuple[int | None, ...]) -> Row:
    state = ("● connected", Tone.NORMAL) if link.connected else ("○ DOWN", Tone.BAD)
    if not link.enabled:
        state = ("- disabled", Tone.DIM)
    latency = "-" if link.latency_us is None or not link.connected else f"{milliseconds(link.latency_us)} ms"
    cells = (
        Cell(label(node)),
        Cell(str(link.number)),
        Cell(*state),
        Cell(latency, rank=None if latency == "-" else link.latency_us),
        Cell(course(latencies, COURSE)),
        Cell("-" if link.mtu is None else str(link.mtu)),
        Cell("-" if link.failures is None else f"{link.failures} x"),
        Cell(f"{link.local or '?'} > {link.remote or '?'}"),
    )
    return Row(f"{node.nodeid}.{link.number}", cells)


def course(latencies: tuple[int | None, ...], width: int) -> str:
    """Return the last latencies as bars."""
    top = max([FLAT_US, *(one for one in latencies[-width:] if one is not None)])
    return spark(latencies, width, top)


def no_links(snapshot: Snapshot) -> str:
    """Return the reason why the table is empty."""
    gaps = [gap.reason for gap in snapshot.gaps if gap.what == "links"]
    return gaps[0] if gaps else snapshot.reason or f"{snapshot.viewer} has no links"


def node_cells(snapshot: Snapshot) -> dict[NodeId, Cell]:
    """Return each node's cell in the column Links."""
    cells = {}
    for node, tally in link_states(snapshot).tallies.items():
        calm = Tone.DIM if tally.is_partial or not tally.total else Tone.NORMAL
        cells[node] = Cell(str(tally), calm if tally.up == tally.total else Tone.WARN if tally.up else Tone.BAD)
    return cells


def problems(snapshot: Snapshot, node: NodeId) -> tuple[Note, ...]:
    """Return a line for each of a node's links that is down, and a grey one for those that are not seen."""
    own = [link for link in link_states(snapshot).links if node in link.pair and link.expected and not link.up]
    ends = [(link, other) for link in own for other in link.pair if other != node]
    found = []
    for number in sorted({link.number for link in own if link.is_fault}):
        others = [other for link, other in ends if link.is_fault and link.number == number]
        known = addresses(snapshot)
        path = " to ".join(known.get((one, number), "?") for one in ((node,) if others[1:] else (node, *others)))
        names = listed((named(snapshot, other) for other in others), 3)
        found.append(Note(f"link {number} to {names} is down ({path})", Tone.WARN))
    if unseen := {named(snapshot, other): None for link, other in ends if link.up is None}:
        found.append(Note(f"its links to {listed(unseen, 3)} are not seen from here", Tone.DIM))
    return tuple(found)
