"""L2: when a heartbeat leaves. Nobody is silent for longer than heartbeat_ms; who follows a holder answers it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.decision import heartbeat
from coroctl.decision.actions import Send
from coroctl.decision.events import ConfigurationLoaded, Heard, Stop, Tick, Uplink
from coroctl.decision.lease_types import Heartbeat, LeaseId, LeaseState
from tests.decision.build import INCARNATION, ME, SETTINGS, THREE, TWO, Node, advertised, claim, voted

if TYPE_CHECKING:
    from coroctl.decision.actions import Action
    from coroctl.decision.events import Event
    from coroctl.decision.lease_types import AdvertisedState
    from coroctl.model import NodeId

P = 2_200_000
BEAT = SETTINGS.heartbeat_us
HOLDERS_BEAT = BEAT - BEAT // 16
LEASE_ID = LeaseId(1, TWO, 9, 77)


def follower() -> Node:
    """It has voted for node 2, which holds; everything has been told."""
    node = Node()
    node.now += P + 1
    node.feed(Tick())
    node.hear(THREE, advertised(prio=10))
    node.hear(TWO, claim(LEASE_ID))
    assert voted(node.state) == LEASE_ID
    node.hear(TWO, holding())
    node.now = node.state.heartbeat.due
    node.feed(Tick())
    return node


def holding(lease_id: LeaseId = LEASE_ID) -> AdvertisedState:
    """What its holder says."""
    return claim(lease_id)._replace(lease_state=LeaseState.HOLDER)


def sent(actions: list[Action]) -> list[Heartbeat]:
    """The heartbeats among them."""
    return [one.heartbeat for one in actions if isinstance(one, Send)]


def heard(node: Node, sender: NodeId, said: AdvertisedState, after_us: int) -> list[Heartbeat]:
    """What that peer's heartbeat brings about, so long after the last one of this node."""
    beat = Heartbeat(sender, INCARNATION, node.now + after_us, {ME: node.message_id()}, {}, said)
    return sent(node.feed(Heard(beat), after_us))


def test_the_holder_is_answered_in_place_of_speaking_by_itself() -> None:
    node = follower()
    answers = heard(node, TWO, holding(), HOLDERS_BEAT)
    assert len(answers) == 1
    assert answers[0].echo[TWO].sequence == node.now
    assert node.state.heartbeat.due == node.now + BEAT


def test_what_the_holder_adds_within_half_a_heartbeat_is_not_answered() -> None:
    node = follower()
    assert not heard(node, TWO, holding(), BEAT // 2 - 1)


def test_another_voter_is_not_answered() -> None:
    node = follower()
    assert not heard(node, THREE, advertised(prio=10), BEAT - 1)


def test_a_holder_without_this_nodes_vote_is_not_answered() -> None:
    node = follower()
    assert not heard(node, TWO, holding(LEASE_ID._replace(nonce=78)), BEAT - 1)


def test_without_a_holder_to_be_heard_it_speaks_every_heartbeat() -> None:
    node = follower()
    node.now = node.state.heartbeat.due - 1
    assert not sent(node.feed(Tick(), 0))
    assert len(sent(node.feed(Tick(), 1))) == 1


def left_out(node: Node, sender: NodeId, said: AdvertisedState, after_us: int = HOLDERS_BEAT) -> list[set[NodeId]]:
    """Whom each heartbeat leaves out that follows from one of that peer."""
    beat = Heartbeat(sender, INCARNATION, node.now + after_us, {ME: node.message_id()}, {}, said)
    return [set(one.left_out) for one in node.feed(Heard(beat), after_us) if isinstance(one, Send)]


@pytest.fixture
def settled(monkeypatch: pytest.MonkeyPatch) -> Node:
    """It follows node 2, and has heard node 3 for longer than a promise. Three nodes count as a large cluster."""
    monkeypatch.setattr(heartbeat, "SMALL_CLUSTER_VOTERS", 2)
    node = follower()
    node.now += P
    node.feed(Tick())
    node.hear(THREE, advertised(prio=10))
    return node


def test_in_a_large_cluster_every_other_answer_leaves_another_voter_out(settled: Node) -> None:
    found = [left_out(settled, TWO, holding()) for _ in range(4)]
    assert found in ([[{THREE}], [set()]] * 2, [[set()], [{THREE}]] * 2)


def test_a_small_cluster_leaves_nobody_out(settled: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    assert [left_out(settled, TWO, holding()) for _ in range(2)] == [[set()]] * 2


def test_a_voter_that_was_just_started_is_not_left_out(settled: Node) -> None:
    settled.now += P
    settled.hear(THREE, advertised(prio=10), INCARNATION + (1 << 20))
    assert [left_out(settled, TWO, holding()) for _ in range(2)] == [[set()]] * 2


@pytest.mark.parametrize("event", [Uplink(carrier=False, ping=True), Stop(), Tick()])
def test_news_or_a_missing_beat_of_the_holder_are_for_everybody(settled: Node, event: Event) -> None:
    left_out(settled, TWO, holding())
    after_us = BEAT if event == Tick() else 1000
    assert [set(one.left_out) for one in settled.feed(event, after_us) if isinstance(one, Send)] == [set()]


def test_a_node_that_stops_leaves_nobody_out(settled: Node) -> None:
    settled.feed(Stop())
    assert [left_out(settled, TWO, holding()) for _ in range(2)] == [[set()]] * 2


@pytest.mark.parametrize(("lease_us", "heartbeat_us"), [(1_000_000, 250_000), (5_000_000, 500_000)])
def test_slow_heartbeats_leave_nobody_out(settled: Node, lease_us: int, heartbeat_us: int) -> None:
    settled.feed(ConfigurationLoaded(SETTINGS._replace(lease_us=lease_us, heartbeat_us=heartbeat_us)))
    beat = heartbeat_us - heartbeat_us // 16
    assert [left_out(settled, TWO, holding(), beat) for _ in range(2)] == [[set()]] * 2


def test_in_a_small_cluster_all_nodes_get_the_same_heartbeat() -> None:
    node = follower()
    node.hear(THREE, advertised())
    assert [one.whole for one in node.feed(Tick(), BEAT) if isinstance(one, Send)] == [{TWO, THREE}]


def test_the_holder_and_whoever_gets_the_vote_hear_whom_else_this_node_hears(monkeypatch: pytest.MonkeyPatch) -> None:
    """The next holder needs it before it may fence anybody, also in a large cluster."""
    monkeypatch.setattr(heartbeat, "SMALL_CLUSTER_VOTERS", 2)
    node = follower()
    sends = [one for one in node.feed(Tick(), BEAT) if isinstance(one, Send)]
    assert [one.whole for one in sends] == [{TWO}]
    node.now += P + 1
    node.feed(Tick())
    later = LeaseId(2, THREE, 9, 78)
    node.hear(THREE, claim(later)._replace(prio=1000))
    assert voted(node.state) == later
    told = [one for one in node.feed(Tick(), BEAT) if isinstance(one, Send)][-1]
    assert THREE in told.whole


def test_in_a_small_cluster_every_node_gets_every_answer(settled: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    assert [left_out(settled, TWO, holding()) for _ in range(4)] == [[set()]] * 4
