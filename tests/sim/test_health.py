"""What is left broken in the end is a minority, and who could serve is judged without the core."""

from __future__ import annotations

import pytest

from coroctl.decision.operator_requests import ChangeKind
from coroctl.model import NodeId
from coroctl.sim.clock import SECOND
from tests.schedules.faults import begin
from tests.simulator import Cluster
from tests.simulator.fault_types import Fault, Kind
from tests.simulator.health import are_minority, candidates, leave_broken

pytestmark = pytest.mark.thorough

ONE, TWO, THREE, FOUR = (NodeId(number) for number in range(1, 5))


def running(nodes: int = 3, votes: tuple[int, ...] = ()) -> Cluster:
    cluster = Cluster(1, nodes, votes=votes)
    cluster.start()
    cluster.run(8 * SECOND)
    return cluster


def test_votes_say_what_is_a_minority() -> None:
    cluster = running(3, (1, 3, 1))
    assert are_minority(cluster, {ONE, THREE})
    assert not are_minority(cluster, {TWO})


def test_half_is_no_minority_and_the_first_named_stay_broken() -> None:
    cluster = running(4)
    leave_broken(cluster, ((2, "off"), (3, "full"), (1, "cut")))
    assert {node: sim_node.lasting for node, sim_node in cluster.sim_nodes.items() if sim_node.lasting} == {TWO: "off"}


def test_a_node_that_forgot_its_votes_is_one_of_the_broken() -> None:
    cluster = running()
    begin(cluster, Fault(0, Kind.STATE_LOST, TWO, SECOND))
    leave_broken(cluster, ((3, "off"),))
    assert not cluster.sim_nodes[THREE].lasting


def test_a_moved_vote_counts_on_neither_side_while_it_may_be_under_way() -> None:
    cluster = running(4, (1, 2, 1, 1))
    assert are_minority(cluster, {THREE, FOUR})
    begin(cluster, Fault(0, Kind.BY_HAND_EVERYWHERE, 0, 0, (1, "votes=2:1", "votes=3:2")))
    assert not are_minority(cluster, {THREE, FOUR})
    assert not are_minority(cluster, {ONE, TWO})


def test_nobody_could_serve_only_where_people_or_their_file_say_so() -> None:
    cluster = running()
    assert candidates(cluster) == [ONE, TWO, THREE]
    cluster.ask(ONE, ChangeKind.SUSPEND, TWO)
    cluster.run(SECOND)
    assert candidates(cluster) == [ONE, THREE]
    begin(cluster, Fault(0, Kind.BY_HAND_EVERYWHERE, 0, 0, (1, "prio=1:0", "add=4", "votes=4:9")))
    cluster.sim_nodes[FOUR].lasting = "off"
    cluster.run(9 * SECOND)
    assert candidates(cluster) == []
