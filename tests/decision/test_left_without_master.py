"""What once left a healthy majority without a master, changes blocked, or two masters."""

from __future__ import annotations

import pytest

from coroctl.decision.actions import Alarm, RenewDeadMan
from coroctl.decision.events import ConfigurationLoaded, DeadManCommitted
from coroctl.decision.lease_types import INHERITED, NOBODY, Entry, Identity
from coroctl.decision.operator_requests import Verdict
from coroctl.decision.settings import Member, Settings
from coroctl.model import NodeId
from coroctl.sim.clock import SECOND
from tests.decision.build import ME, SETTINGS, THREE, TWO, Node, advertised
from tests.schedules.scenario import build, parse, play

pytestmark = pytest.mark.thorough

FOUR = NodeId(4)

SERVES = {
    "a slave dies while all votes are raised alike": """
        cluster nodes=3 prios=30,20,10
        8.0 by-hand-everywhere 1 votes=1:100 votes=2:100 votes=3:100
        8.8 off 2
        30.0 serves
        """,
    "the list is corrected before there ever was a master": """
        cluster nodes=4 prios=30,20,10,5
        0.0 off 3
        0.0 off 4
        5.0 by-hand-everywhere 1 remove=3 remove=4
        30.0 serves
        """,
    "somebody edits the file while a change is being loaded": """
        cluster nodes=4 prios=30,20,10,5
        8.0 ask 1 PRIORITY 1 40
        8.024 by-hand-everywhere 1 prio=2:25
        20.0 by-hand-everywhere 1 remove=4
        22.0 off 4
        31.0 off 3
        60.0 serves
        """,
    "a node is removed while another one loses its power for a moment": """
        cluster nodes=3 prios=30,20,10
        7.999 off-within 2 1 store for=6
        8.0 ask 1 NODE_REMOVE 3
        60.0 serves
        """,
    "a slave whose own claim of this term failed is needed as a voter": """
        cluster nodes=3 prios=30,20,10
        7.999 freeze-within 2 2 store for=4
        8.0 ask 2 SUSPEND 1
        60.0 off 1
        63.0 serves
        """,
    "somebody edits the file on all nodes and forgets to raise its version": """
        cluster nodes=3 prios=30,20,10
        8.0 by-hand-everywhere 1 votes=3:0
        9.0 by-hand-everywhere 0 votes=3:1
        20.0 off 2
        30.0 serves
        """,
}


@pytest.mark.parametrize("text", SERVES.values(), ids=SERVES.keys())
def test_one_master_serves(text: str) -> None:
    assert play(parse(text))[0] == []


@pytest.mark.parametrize("edit", ["8.0 by-hand 2 5 prio=2:21\n10.0 off 3", "14.024 by-hand-everywhere 1 prio=2:25"])
def test_a_change_that_a_hand_edit_has_overtaken_does_not_block_the_next_ones(edit: str) -> None:
    cluster = build(
        parse(f"{edit}\n14.0 ask 1 PRIORITY 1 40\n42.0 by-hand-everywhere 1 prio=2:22\n90 ask 1 PRIORITY 1 43 last")
    )
    cluster.run(100 * SECOND)
    assert cluster.checker.answers["last"] == {Verdict.OK}


def test_an_upgraded_node_does_not_go_by_its_own_file_alone() -> None:
    """The state of release 0.1 says who votes."""
    cluster = build(
        parse("cluster nodes=3\n8.0 by-hand 3 1 remove=1 remove=2\n19.0 isolate 3 for=30\n20.0 kill 3 for=1")
    )
    cluster.run(20 * SECOND + SECOND // 2)
    disk = cluster.sim_nodes[THREE].disk
    assert disk.record is not None
    votes = tuple((NodeId(node), 1) for node in (1, 2, 3))
    disk.record = disk.record._replace(decided=Entry(INHERITED, Identity(0, ""), votes))
    cluster.run(40 * SECOND)
    assert cluster.checker.violations == []


def test_an_alarm_ends_when_the_member_has_the_file() -> None:
    cluster = build(parse("cluster nodes=5 prios=30,20,10,5,4\n8.0 off 1\n8.2 disk-full 5 for=12"))
    cluster.run(300 * SECOND)
    state = cluster.sim_nodes[TWO].state
    assert state is not None
    assert Alarm.NOT_STAGED not in state.alarms


def test_a_removed_node_with_several_votes_keeps_its_file() -> None:
    cluster = build(parse("cluster nodes=4 votes=2,2,2,2\n12.0 ask 1 NODE_REMOVE 4"))
    cluster.run(20 * SECOND)
    assert cluster.files[cluster.sim_nodes[FOUR].loaded].settings.member(FOUR) is not None


def test_a_master_that_gets_its_first_vote_goes_on_serving() -> None:
    def settings(identity: Identity, votes: int) -> Settings:
        return Settings(identity, (Member(ME, 30, votes), Member(TWO, 20), Member(THREE, 10)))

    before = settings(SETTINGS.identity, 0)
    node = Node(settings=before)

    def hear() -> None:
        lease_id = node.state.claim.lease_id
        said = advertised(
            decided=before.entry, pre_vote=NOBODY if lease_id else ME, vote=lease_id, term=node.state.voter_state.term
        )
        for action in [*node.hear(TWO, said), *node.hear(THREE, said)]:
            if isinstance(action, RenewDeadMan):
                node.feed(DeadManCommitted(action.ticket))

    for _ in range(40):
        node.now += 100_000
        hear()
    assert node.state.role_change.serving
    node.feed(ConfigurationLoaded(settings(Identity(2, "b"), 1)))
    hear()
    assert node.state.role_change.serving
