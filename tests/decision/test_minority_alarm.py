"""A node that starts with a newer file than its stored decision blames a hand edit only if it knows of one."""

from __future__ import annotations

import pytest

from coroctl.decision.actions import Alarm, RaiseAlarm
from coroctl.decision.events import ConfigurationLoaded, Tick
from coroctl.decision.lease_types import Identity, LeaseId, LeaseState, PersistentState, Proposal
from tests.decision.build import SETTINGS, THREE, TWO, Node, advertised, claim, decided

OLD = decided(SETTINGS.identity)
NEWER = SETTINGS._replace(identity=Identity(2, "b"))
NEW = decided(NEWER.identity, term=2)
HOLDER = claim(LeaseId(2, TWO, 1, 1), decided=OLD)._replace(lease_state=LeaseState.HOLDER)
LONG_US = 60_000_000


def blames_a_hand_edit(node):
    return any(isinstance(action, RaiseAlarm) and action.alarm is Alarm.MINORITY for action in node.actions)


@pytest.mark.parametrize(
    ("heard", "raised"),
    [
        ({}, False),
        ({THREE: advertised(decided=OLD)}, False),
        ({TWO: HOLDER._replace(identity=NEWER.identity, decided=NEW)}, False),
        ({TWO: HOLDER._replace(staged=NEW)}, False),
        ({TWO: HOLDER._replace(proposal=Proposal(NEW, THREE))}, False),
        ({THREE: advertised(identity=NEWER.identity, decided=OLD), TWO: HOLDER}, False),
        ({TWO: HOLDER}, True),
    ],
    ids=[
        "nobody is reachable",
        "a node that was off as well",
        "the holder has decided the file",
        "the holder is about to decide it",
        "the holder proposes it",
        "a majority has loaded it",
        "the holder has another file",
    ],
)
def test_after_a_start(heard, raised):
    node = Node(PersistentState(decided=OLD), settings=NEWER)
    node.feed(Tick(), LONG_US)
    for peer, state in heard.items():
        node.hear(peer, state)
    assert {peer for peer, known in node.state.peers.items() if known.echoed} == set(heard)
    assert blames_a_hand_edit(node) is raised


def test_a_file_that_is_loaded_later_is_reported_without_a_holder():
    node = Node(PersistentState(decided=OLD))
    node.feed(ConfigurationLoaded(NEWER), LONG_US)
    node.feed(Tick(), LONG_US)
    assert blames_a_hand_edit(node)
