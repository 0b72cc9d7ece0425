"""Who sends heartbeats to whom in a cluster: while nothing happens, and after the master has died (L2)."""

from __future__ import annotations

from itertools import combinations, pairwise
from typing import TYPE_CHECKING

import pytest

from coroctl.sim.clock import MS, SECOND
from tests.schedules.schedule import Schedule, settings_of
from tests.simulator import Cluster

if TYPE_CHECKING:
    from coroctl.model import NodeId
    from tests.simulator.network import Datagram
    from tests.simulator.node import Node

pytestmark = pytest.mark.thorough

NODES = 7
BEAT_US = 200 * MS


class Noted(Cluster):
    """A simulated cluster that notes each heartbeat: when, from whom, to whom."""

    def __init__(self, nodes: int = NODES) -> None:
        self.sent: list[tuple[int, NodeId, NodeId]] = []
        super().__init__(1, nodes, settings_of(Schedule(1, nodes, 1000, 200, ())))

    def transmit(self, source: Node, node: NodeId, datagram: Datagram) -> None:
        """Note it, and send it."""
        self.sent.append((self.timeline.now, source.node, node))
        super().transmit(source, node, datagram)

    def between(self, one: NodeId, other: NodeId) -> list[tuple[int, NodeId]]:
        """When each of the two spoke to the other."""
        return [(at, source) for at, source, node in self.sent if {source, node} == {one, other}]


def test_voters_take_turns_and_all_speak_to_everybody_when_the_master_is_gone() -> None:
    cluster = Noted()
    cluster.start()
    cluster.run(12 * SECOND)
    cluster.sent.clear()
    cluster.run(4 * SECOND)
    master = cluster.holder()
    assert master is not None
    voters = [node for node in cluster.sim_nodes if node != master.node]
    for pair in combinations(voters, 2):
        for (before, first), (after, second) in pairwise(cluster.between(*pair)):
            assert first != second
            assert after - before < BEAT_US
    for node in voters:
        assert [source for _, source in cluster.between(master.node, node)].count(master.node) >= 4 * SECOND // BEAT_US

    master.power_off()
    cluster.run(BEAT_US + 10 * MS)
    cluster.sent.clear()
    cluster.run(SECOND - 2 * BEAT_US)
    for one, other in combinations(voters, 2):
        spoke = [source for _, source in cluster.between(one, other)]
        assert spoke.count(one) >= 2
        assert spoke.count(other) >= 2


@pytest.mark.parametrize(("nodes", "off", "answers"), [(3, 0, 2), (3, 1, 1), (5, 0, 4), (5, 2, 2), (7, 0, 6)])
def test_the_holder_gets_every_answer_and_renews_its_lease_on_every_beat(nodes: int, off: int, answers: float) -> None:
    cluster = Noted(nodes)
    cluster.start()
    cluster.run(8 * SECOND)
    master = cluster.holder()
    assert master is not None
    for sim_node in [one for one in cluster.sim_nodes.values() if one is not master][:off]:
        sim_node.power_off()
    cluster.run(8 * SECOND)
    cluster.sent.clear()
    renewals = set()
    for _ in range(400):
        cluster.run(10 * MS)
        assert master.state is not None
        renewals.add(master.state.claim.sent_at)
    assert max(after - before for before, after in pairwise(sorted(renewals))) < BEAT_US
    received = sum(node == master.node for _, _, node in cluster.sent)
    assert received / (len(renewals) - 1) == pytest.approx(answers, abs=0.2)
