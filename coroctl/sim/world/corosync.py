"""Simulates corosync as it was measured: it reports changes after a delay, and unevenly.

Each node's corosync counts the votes of the file that it has loaded itself.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.events import Membership
from coroctl.sim.clock import MS, SECOND

if TYPE_CHECKING:
    from coroctl.model import NodeId
    from coroctl.sim.world.cluster import Cluster
    from coroctl.sim.world.node import SimNode


class View(NamedTuple):
    """The membership that one node's corosync reports."""

    members: frozenset[NodeId]
    quorate: bool


class Corosync:
    """The corosync of all nodes: one membership algorithm, so one object."""

    def __init__(self, cluster: Cluster, detect_us: int = 3500 * MS) -> None:
        self.cluster = cluster
        self.detect_us = detect_us
        self.join_us = 2 * SECOND
        self.frozen: set[NodeId] = set()
        self.down: set[NodeId] = set()
        self.views: dict[NodeId, View] = {}

    def changed(self, *, graceful: bool = False) -> None:
        """Have corosync notice a change: after `detect_us`, or 250 ms if it was graceful, and again `join_us` later."""
        delay = 250 * MS if graceful else self.detect_us
        self.cluster.timeline.after(delay, self.settle)
        self.cluster.timeline.after(delay + self.join_us, self.settle)

    def start(self, sim_node: SimNode, then: Callable[[], None]) -> None:
        """Start the corosync of a node that has booted, then call `then`."""
        self.views.pop(sim_node.node, None)
        then()
        self.changed(graceful=True)

    def alive(self) -> list[NodeId]:
        """Return the nodes whose corosync takes part."""
        sim_nodes = self.cluster.sim_nodes
        away = self.frozen | self.down
        return [
            node
            for node, sim_node in sim_nodes.items()
            if sim_node.powered and not sim_node.all_frozen and node not in away
        ]

    def settle(self) -> None:
        """Report the membership to every node whose view has changed."""
        for node in self.alive():
            view = self.view(node)
            if view != self.views.get(node):
                self.views[node] = view
                jitter = int(self.cluster.random.random() * 14 * MS)
                self.cluster.timeline.after(jitter, self.report_view, node)

    def report_view(self, node: NodeId) -> None:
        """Deliver a node's view to its daemon, as corosync's callback does."""
        view = self.views.get(node)
        if view is not None and node not in self.frozen and node not in self.down:
            members = " ".join(str(member) for member in sorted(view.members))
            self.cluster.note(node, f"corosync: {members}, {'' if view.quorate else 'not '}quorate")
            for sim_node in self.cluster.everywhere():
                if sim_node.node == node:
                    sim_node.deliver(Membership(view.members, view.quorate))

    def view(self, node: NodeId) -> View:
        """Return a set of nodes around this one that all reach each other, and whether it is a majority."""
        votes = dict(self.cluster.voters(node))
        group: list[NodeId] = [node]
        for other in self.alive():
            if other != node and all(self.linked_in_ring(other, member) for member in group):
                group.append(other)
        present = sum(votes.get(one, 0) for one in group)
        return View(frozenset(group), quorate=present * 2 > sum(votes.values()))

    def linked_in_ring(self, one: NodeId, other: NodeId) -> bool:
        """Return whether the two nodes can be in one membership."""
        return self.linked(one, other)

    def linked(self, one: NodeId, other: NodeId) -> bool:
        """Return whether two nodes reach each other, and the file of each lists the other one."""
        cluster = self.cluster
        if not cluster.network.passes(one, other) or not cluster.network.passes(other, one):
            return False
        settings = {node: cluster.files[cluster.sim_nodes[node].loaded].settings for node in (one, other)}
        return settings[one].member(other) is not None and settings[other].member(one) is not None
