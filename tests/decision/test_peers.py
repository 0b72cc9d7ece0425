"""L2 to L4 by hand: incarnations, echoes, and who is heard."""

from __future__ import annotations

from coroctl.decision.events import Heard, Noticed, Tick
from coroctl.decision.lease_types import Heartbeat, MessageId
from coroctl.decision.vms.facts import facts_of
from coroctl.model import NodeId
from tests.decision.build import INCARNATION, ME, SETTINGS, TWO, Node, advertised

OTHER = 8 << 20


def incarnation(node: Node) -> int:
    return node.state.peers[TWO].incarnation


def beat(node: Node, of: int, sequence: int, echo: MessageId | None, hello: MessageId | None = None) -> None:
    message_ids = {ME: echo} if echo else {}
    node.feed(Heard(Heartbeat(TWO, of, sequence, message_ids, {ME: hello} if hello else {}, advertised())))


def test_first_contact_is_accepted() -> None:
    node = Node()
    beat(node, INCARNATION, 1, None)
    assert incarnation(node) == INCARNATION


def test_a_stranger_is_accepted_when_it_names_something_newer() -> None:
    node = Node()
    beat(node, INCARNATION, 5, node.message_id())
    beat(node, OTHER, 1, None)
    assert incarnation(node) == INCARNATION
    node.feed(Tick(), 300_000)
    assert node.last_sent().hello[TWO] == MessageId(OTHER, 1)
    beat(node, OTHER, 2, None, hello=node.message_id())
    assert incarnation(node) == OTHER


def test_a_late_datagram_of_a_dead_incarnation_does_not_push_the_living_one_out() -> None:
    node = Node()
    old = node.message_id()
    node.feed(Tick(), 300_000)
    beat(node, OTHER, 5, node.message_id())
    beat(node, INCARNATION, 99, old)
    assert incarnation(node) == OTHER


def test_what_a_stranger_names_must_not_be_older_than_l() -> None:
    node = Node()
    beat(node, INCARNATION, 5, None)
    named = node.message_id()
    node.now += 2_100_000
    beat(node, OTHER, 1, named)
    assert incarnation(node) == INCARNATION


def test_an_older_datagram_changes_nothing() -> None:
    node = Node()
    beat(node, INCARNATION, 5, node.message_id())
    beat(node, INCARNATION, 4, None)
    assert node.state.peers[TWO].sequence == 5


def test_an_echo_of_a_former_life_of_mine_counts_for_nothing() -> None:
    node = Node()
    message_id = node.message_id()
    beat(node, INCARNATION, 5, message_id._replace(incarnation=message_id.incarnation - 1))
    assert node.state.peers[TWO].echoed == 0


def test_an_echo_of_what_was_never_sent_is_not_believed() -> None:
    node = Node()
    message_id = node.message_id()
    beat(node, INCARNATION, 5, message_id._replace(sequence=message_id.sequence + 10_000_000))
    assert node.state.peers[TWO].echoed == message_id.sequence


def test_a_node_that_is_not_in_the_list_is_not_heard() -> None:
    node = Node()
    node.feed(Heard(Heartbeat(NodeId(9), 1, 1, {ME: node.message_id()}, {}, advertised(term=99))))
    assert NodeId(9) not in node.state.peers
    assert node.state.voter_state.term == 0


def duplicates(node: Node, moments: int, *of: int) -> None:
    """Datagrams of these incarnations in turn, 0.2 s after each other, each naming the newest."""
    for moment in range(moments):
        node.feed(Tick(), 200_000)
        beat(node, of[moment % len(of)], node.now, node.message_id())


def heard(node: Node) -> bool:
    """Whether the peer counts at all (L4)."""
    peer = node.state.peers[TWO]
    return not peer.neither and node.now - peer.echoed <= SETTINGS.lease_us


def test_a_voter_that_has_just_started_hears_neither_of_two_twins() -> None:
    node = Node()
    duplicates(node, 6, INCARNATION, OTHER)
    assert not heard(node)


def test_a_twin_that_names_old_things_lives_and_is_not_heard() -> None:
    node = Node()
    duplicates(node, 6, INCARNATION, OTHER)
    old = node.message_id()
    for moment in range(30):
        node.feed(Tick(), 200_000)
        beat(node, (INCARNATION, OTHER)[moment % 2], node.now, old if moment % 2 else node.message_id())
        assert not heard(node)
    for moment in range(30):
        node.feed(Tick(), 200_000)
        beat(node, (OTHER, INCARNATION)[moment % 2], node.now, old if moment % 2 else node.message_id())
        assert not heard(node)


def test_the_established_twin_goes_on() -> None:
    node = Node()
    duplicates(node, 15, INCARNATION)
    duplicates(node, 30, OTHER, INCARNATION)
    assert incarnation(node) == INCARNATION
    assert heard(node)


def test_the_established_twin_goes_on_if_it_names_what_was_sent_before_it_was_replaced() -> None:
    node = Node()
    duplicates(node, 15, INCARNATION)
    node.feed(Tick(), 200_000)
    first = node.message_id()
    node.feed(Tick(), 200_000)
    second = node.message_id()
    beat(node, OTHER, node.now, first)
    beat(node, INCARNATION, node.now, second)
    assert incarnation(node) == INCARNATION
    duplicates(node, 30, OTHER, INCARNATION)
    assert incarnation(node) == INCARNATION
    assert heard(node)


def test_the_last_of_two_twins_is_heard_until_the_other_one_comes_back() -> None:
    node = Node()
    duplicates(node, 6, INCARNATION, OTHER)
    duplicates(node, 15, OTHER)
    assert heard(node)
    assert incarnation(node) == OTHER
    duplicates(node, 1, INCARNATION)
    assert not heard(node)


def test_a_further_life_beside_twins_is_not_heard() -> None:
    node = Node()
    duplicates(node, 6, INCARNATION, OTHER)
    duplicates(node, 30, 9 << 20, INCARNATION, OTHER)
    assert not heard(node)


def test_a_sign_of_life_is_passed_on_until_the_node_is_accepted() -> None:
    node, sign = Node(), MessageId(INCARNATION, 3)
    node.feed(Noticed(TWO, sign), SETTINGS.heartbeat_us)
    facts = facts_of(node.state, node.now)
    assert (node.last_sent().hello, facts.strangers, facts.nodes) == ({TWO: sign}, ((TWO, sign),), {})
    node.hear(TWO, advertised())
    node.feed(Noticed(TWO, sign), SETTINGS.heartbeat_us)
    assert node.last_sent().hello == {}


def test_a_sign_of_life_does_not_replace_the_accepted_incarnation() -> None:
    node = Node()
    node.hear(TWO, advertised())
    node.feed(Noticed(TWO, MessageId(OTHER, 1)), SETTINGS.heartbeat_us)
    assert (incarnation(node), node.last_sent().hello) == (INCARNATION, {TWO: MessageId(OTHER, 1)})
