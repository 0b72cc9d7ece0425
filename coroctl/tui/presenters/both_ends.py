"""Turn the views of all nodes into the Links screen of a cluster that is read over ssh. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms import Kind, Severity
from coroctl.analysis.alarms.pairs import Reception, ends, reception
from coroctl.analysis.alarms.samples import MOST_VIEWS
from coroctl.analysis.alarms.sides import current
from coroctl.analysis.alarms.views import unread
from coroctl.model import Availability, label, named
from coroctl.tui.presenters import links
from coroctl_widgets import Align, Cell, Column, Note, Row, Tone

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.analysis.alarms import Alarm
    from coroctl.analysis.alarms.samples import LinkSamples
    from coroctl.model import Link, Node, NodeId, Snapshot

COLUMNS: Final = (Column("from", "From", 8, Align.NAME, grow=1, most=24), *links.COLUMNS)
LEGEND: Final = (
    Note("rows receive from columns; latency in ms, █ is slow; DOWN: all links", Tone.DIM),
    Note("1:down  link 1 is down   1:no  nothing arrives on it   1:ok!  only this way", Tone.DIM),
)
MOST_FINDINGS: Final = 4
MOST_DOWN: Final = 256
"""In a large cluster, the table has at most this many links between other nodes."""
_KINDS: Final = (Kind.QUORUM, Kind.CUT, Kind.LINK, Kind.FLAPPING, Kind.LATENCY, Kind.TOKEN)


def matrix(snapshot: Snapshot, width: int) -> links.Matrix:
    """Return a row per receiving node and a column per sending node, from the reports of both."""
    known, views = ends(snapshot), current(snapshot)
    if not known:
        return links.matrix(snapshot, width)  # The transport reports no links, but corolistener may report heartbeats.

    def cell(receiver: NodeId, sender: NodeId) -> Cell:
        states = reception(known, receiver, sender)
        if not states:
            return Cell("-" if receiver == sender else "?", Tone.DIM)
        faults = {number: state for number, state in states.items() if state is not Reception.UP}
        if not faults:
            reported = known.get((receiver, sender)) or known[sender, receiver]
            latencies = [end.link.latency_us for end in reported.values() if end.link.latency_us is not None]
            return Cell(links.shaded(min(latencies)) if latencies else "up")
        tone = Tone.BAD if len(faults) == len(states) else Tone.WARN
        if tone is Tone.BAD and set(faults.values()) == {Reception.DOWN}:
            return Cell("DOWN", tone)
        (number, state), *more = faults.items()
        return Cell(f"{len(faults)} down" if more else f"{number}:{state.value}", tone)

    bad = {pair for pair, reported in known.items() if not all(end.link.connected for end in reported.values())}
    return links.laid_out(snapshot, width, cell, bad, views)


def findings(snapshot: Snapshot, alarms: Iterable[Alarm]) -> tuple[Note, ...]:
    """Return a line for each fault of the network, and for each host whose links are not known."""
    found = [
        Note(one.text, Tone.BAD if one.severity is Severity.CRITICAL else Tone.WARN)
        for one in alarms
        if one.kind in _KINDS
    ]
    found += [Note(f"links: {gap.reason}", Tone.WARN) for gap in snapshot.gaps if gap.what == "links"]
    found += [
        Note(f"no report from {view.host}: {unread(view)}", Tone.WARN)
        for view in snapshot.views
        if view.availability is not Availability.ANSWERED
    ]
    if len(found) > MOST_FINDINGS:
        found[MOST_FINDINGS - 1 :] = [Note(f"and {len(found) - MOST_FINDINGS + 1} more", Tone.WARN)]
    if snapshot.token:
        found.append(Note(f"token on {snapshot.viewer}: {snapshot.token}", Tone.DIM))
    return tuple(found)


def rows(snapshot: Snapshot, samples: LinkSamples) -> list[Row]:
    """Return the links of all nodes, those that are down first. In a large cluster only the main view has all."""
    is_small = len(snapshot.views) <= MOST_VIEWS
    nodes = {node.nodeid: node for node in snapshot.nodes}
    every = [
        (own, nodes.get(node.nodeid, node), link)
        for own, view in sorted(current(snapshot).items())
        for node in view.nodes
        for link in node.links
        if is_small or own == snapshot.local or not link.connected
    ]
    down = [one for one in every if not one[2].connected]
    found = []
    for own, node, link in (*down[: None if is_small else MOST_DOWN], *(one for one in every if one[2].connected)):
        row = _row(snapshot, own, node, link, samples)
        name = label(nodes[own]) if own in nodes else named(snapshot, own)
        found.append(Row(f"{row.key}.{own}", (Cell(name), *row.cells)))
    return found


def of_node(snapshot: Snapshot, own: NodeId, samples: LinkSamples) -> tuple[list[Row], tuple[Note, ...]] | None:
    """Return the rows and the count of the links that a node reports itself; None if it reports none."""
    view = current(snapshot).get(own)
    if view is None:
        return None
    found = [_row(snapshot, own, node, link, samples) for node in view.nodes for link in node.links]
    return (found, links.count(view.nodes)) if found else None


def _row(snapshot: Snapshot, own: NodeId, node: Node, link: Link, samples: LinkSamples) -> Row:
    is_only_one = own == snapshot.local and len(snapshot.views) > MOST_VIEWS
    wire = (node.nodeid, link.number) if is_only_one else (node.nodeid, link.number, own)
    return links.row(node, link, samples.latencies(wire))


def count(snapshot: Snapshot) -> tuple[Note, ...]:
    """Return the end of the table's title: how many ends of links are down."""
    return links.count(tuple(node for view in current(snapshot).values() for node in view.nodes))
