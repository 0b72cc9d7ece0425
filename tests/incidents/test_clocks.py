"""Wrong clocks change neither the causes nor the times, and node IDs are learnt without a nodelist."""

from __future__ import annotations

import pytest

from coroctl.analysis.history.incidents.states import state_at
from tests.incidents.logs import ZERO, Cluster, told


def night():
    cluster = Cluster().cut(100, [1], [2, 3]).join(200, [1], [2, 3])
    cluster.lose(9000, [1, 3], [2]).boot(9300, 2, [1, 3])
    return cluster.cut(20_000, [1], [2, 3]).join(20_100, [1], [2, 3])


def outline(analysis):
    return [(told(one), round(one.begin - ZERO), round(one.end - ZERO)) for one in analysis.incidents]


CLOCKS = {
    "drift": {1: lambda at: at + 8},
    "time zone": {2: lambda at: at - 7200},
    "two wrong clocks": {1: lambda at: at + 3600, 2: lambda at: at - 30},
    "step forward": {1: lambda at: at + 3600 * (at > 15_000)},
    "step back": {3: lambda at: at - 20_000 * (at > 5000)},
    "wrong after a boot": {2: lambda at: at + 3600 * (at > 9100)},
}


@pytest.mark.parametrize("clocks", CLOCKS)
def test_wrong_clocks_are_corrected(clocks):
    assert outline(night().analysis(clocks=CLOCKS[clocks])) == outline(night().analysis())


def test_the_offset_is_reported():
    assert night().analysis(clocks=CLOCKS["time zone"]).offsets == {"node2": -7200}
    assert night().analysis().offsets == {}


def test_node_ids_are_learnt_from_the_logs():
    analysis = night().analysis(nodelist=False)
    assert analysis.names == {1: "node1", 2: "node2", 3: "node3"}
    assert outline(analysis) == outline(night().analysis())


def test_the_state_is_that_of_the_side_with_quorum():
    states = night().analysis().states
    seen = [
        (sorted(one.offline), one.quorate) for at in (50, 150, 9100, 9306, 9400) if (one := state_at(states, ZERO + at))
    ]
    assert seen == [([], True), (["node1"], True), (["node2"], True), (["node2"], True), ([], True)]
    assert state_at(states, 0).quorate is None
