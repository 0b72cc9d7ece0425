"""The returns of lost nodes that no scenario can show: the one that is not safe, and the one after new nodes."""

from __future__ import annotations

import pytest

from coroctl.decision.lease_types import Identity
from coroctl.decision.settings import Member
from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse

pytestmark = pytest.mark.thorough

ALONE = "cluster nodes=3 lease=1000\n6 off 1 for=34\n6 off 2 for=34\n11 serve-alone 3\n"


def holders(cluster):
    return [node for node, sim_node in cluster.sim_nodes.items() if sim_node.holds()]


def test_a_majority_that_returns_behind_a_partition_serves_until_it_hears_the_survivor():
    cluster = build(parse(ALONE + "39 isolate 3 for=26"))
    cluster.run(64 * SECOND)
    assert holders(cluster) == [1, 3]
    cluster.run(3 * SECOND)
    assert holders(cluster) == [3]
    assert not cluster.checker.violations


def test_lost_nodes_that_return_to_a_regrown_cluster_take_no_part_in_its_failover():
    cluster = build(parse(ALONE + "52 off 3"))
    cluster.run(16 * SECOND)
    for votes in ({3: 2, 4: 1}, {3: 1, 4: 1, 5: 1}):
        identity = Identity(cluster.newest().loaded.version + 1, "")
        members = tuple(Member(node, votes=count) for node, count in votes.items())
        cluster.load_by_hand_everywhere(cluster.template._replace(identity=identity, members=members), "grown")
        cluster.run(10 * SECOND)
    cluster.run(30 * SECOND)
    assert holders(cluster) == [4]
    assert not cluster.checker.violations
