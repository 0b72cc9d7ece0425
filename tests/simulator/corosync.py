"""A simulated corosync that may report falsely, or nothing.

A corosync that is started beside others with a newer file ends at once, so `coroctl fetch` comes first, here as on a
real node.
"""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING

from coroctl.decision.events import ConfigurationLoaded, CorosyncGone
from coroctl.sim.clock import MS, SECOND
from coroctl.sim.world import corosync
from coroctl.sim.world.corosync import View
from tests.simulator.fetching import chosen

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.model import NodeId
    from coroctl.sim.world.cluster import Cluster
    from coroctl.sim.world.node import SimNode

FETCH_US = 10 * SECOND
"""After this time a node starts with the file that it has."""
ASKS_AGAIN_US = 300 * MS
RESTARTS_US = SECOND
LINKS_UP_US = 1500 * MS
"""How long a corosync that has just started is alone, until knet has brought its links up."""


class Mode(Enum):
    """Which membership and quorum corosync reports, whatever is true."""

    HONEST = "honest"
    QUORATE_EVERYWHERE = "quorate everywhere"
    """The file has two_node or expected_votes: 1, so every fragment is quorate."""
    ALL_THERE = "all there"
    """corosync is frozen or stuck: it reports every node as a member, for ever."""
    SILENT = "silent"
    """corosync makes no callback at all, as after some partial cuts."""


class Corosync(corosync.Corosync):
    """The corosync of all nodes."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.mode = Mode.HONEST
        self.alone_until: dict[NodeId, int] = {}
        """When the links of each restarted corosync come up."""
        self.ended: set[NodeId] = set()
        """The nodes whose corosync has ended. After a mere boot, the lone view would tell the daemon nothing new."""

    def settle(self) -> None:
        if self.mode is not Mode.SILENT:
            super().settle()

    def view(self, node: NodeId) -> View:
        if self.mode is Mode.ALL_THERE:
            return View(frozenset(dict(self.cluster.voters(node))), quorate=True)
        view = super().view(node)
        return view._replace(quorate=view.quorate or self.mode is Mode.QUORATE_EVERYWHERE)

    def linked_in_ring(self, one: NodeId, other: NodeId) -> bool:
        links_up_at = max(self.alone_until.get(one, 0), self.alone_until.get(other, 0))
        return self.cluster.timeline.now >= links_up_at and super().linked_in_ring(one, other)

    def end(self, sim_node: SimNode, *, graceful: bool) -> None:
        """End a node's corosync. The others hear at once of a clean stop, and of a crash only by their timeout."""
        self.down.add(sim_node.node)
        self.ended.add(sim_node.node)
        self.cluster.note(sim_node.node, "corosync is gone")
        sim_node.deliver(CorosyncGone())
        self.changed(graceful=graceful)

    def start(self, sim_node: SimNode, then: Callable[[], None] | None = None) -> None:
        """Run `coroctl fetch`, then start corosync. `then` is called when the first fetch has ended."""
        self.down.add(sim_node.node)
        self.attempt(sim_node, sim_node.boots, self.cluster.timeline.now + FETCH_US, then)

    def attempt(self, sim_node: SimNode, boots: int, until: int, then: Callable[[], None] | None) -> None:
        """Ask once more for the file to start with, or start with it. Try again if corosync ends at once."""
        node, timeline = sim_node.node, self.cluster.timeline
        if sim_node.boots != boots or not sim_node.powered or node not in self.down:
            return
        wanted = chosen(sim_node, patient=timeline.now < until)
        if wanted is None:
            timeline.after(ASKS_AGAIN_US, self.attempt, sim_node, boots, until, then)
            return
        if wanted != sim_node.loaded:
            sim_node.note(f"fetched {wanted}")
            self.cluster.put_in_force(sim_node, wanted)
            sim_node.deliver(ConfigurationLoaded(self.cluster.files[wanted].settings))
        if then is not None:
            then()
        if self.has_newer_peers(sim_node):
            sim_node.note("corosync has ended: others have loaded a newer file")
            timeline.after(RESTARTS_US, self.attempt, sim_node, boots, timeline.now + FETCH_US, None)
            return
        self.down.discard(node)
        self.views.pop(node, None)
        if node in self.ended:
            self.ended.discard(node)
            self.begin_alone(node)
        else:
            self.changed(graceful=True)

    def begin_alone(self, node: NodeId) -> None:
        """Have a restarted corosync report a membership of itself alone, and join the others when its links are up."""
        timeline = self.cluster.timeline
        self.alone_until[node] = timeline.now + LINKS_UP_US
        if self.mode is not Mode.SILENT:
            self.views[node] = self.view(node)
            self.report_view(node)
        timeline.after(LINKS_UP_US, self.settle)

    def has_newer_peers(self, sim_node: SimNode) -> bool:
        """Return whether a corosync that can be reached has loaded a higher config_version."""
        sim_nodes = self.cluster.sim_nodes
        others = (node for node in self.alive() if node != sim_node.node and self.linked(sim_node.node, node))
        return any(sim_nodes[one].loaded.version > sim_node.loaded.version for one in others)
