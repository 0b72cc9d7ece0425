"""Wrong clocks change neither the causes nor the times, and node IDs are learnt without a nodelist."""

from __future__ import annotations

import pytest

from coroctl.analysis.history.incidents.states import state_at
from tests.incidents.logs import ZERO, Cluster, spaced, told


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


def set_up_anew(*, reuses_rings):
    """Stop corosync everywhere, start a new cluster in another order, and cut the power of node1."""
    cluster = Cluster()

    def start(at, second, third):
        for node in cluster.nodes:
            cluster.start(at, node)
        cluster.join(at + 2, [1], [second]).join(at + 4, [1, second], [third])

    def record(at, members):
        ring = f"{min(members)}.{cluster.ring:x}"
        for node in members:
            cluster.event(at, node, f'members nodes="{spaced(members)}" ring={ring} quorate=yes')

    start(10, 3, 2)
    for node in cluster.nodes:
        cluster.corosync(100 + node, node, "[MAIN  ] Node was shut down by a signal")
        if others := [other for other in cluster.nodes if other > node]:
            cluster.form(100.1 + node, others, left=[node], announced=True)
    if reuses_rings:
        cluster.ring = 0
    start(400, 2, 3)
    record(404, [1, 2, 3])
    cluster.lose(900, [2, 3], [1])
    record(906.6, [2, 3])
    return cluster.boot(1000, 1, [2, 3])


@pytest.mark.parametrize(("logs", "cause"), [([1, 2, 3], "likely down/crashed"), ([2, 3], "unknown down/silent")])
def test_ring_ids_that_a_new_cluster_uses_again_show_no_wrong_clock(logs, cause):
    analysis = set_up_anew(reuses_rings=True).analysis(logs)
    assert analysis.offsets == {}
    assert [told(one) for one in analysis.incidents if not one.is_planned] == [f"{cause} node1"]
    assert outline(analysis) == outline(set_up_anew(reuses_rings=False).analysis(logs))


def test_a_wrong_clock_is_corrected_in_a_cluster_that_was_set_up_anew():
    analysis = set_up_anew(reuses_rings=True).analysis(clocks={2: lambda at: at + 60})
    assert analysis.offsets == {"node2": 60}
    assert outline(analysis) == outline(set_up_anew(reuses_rings=False).analysis())


def test_terms_that_a_new_cluster_uses_again_show_no_wrong_clock():
    cluster = Cluster()
    for at, tenure, voters in ((100, "1/1", [1, 3]), (200, "2/3", [1, 3]), (900, "1/1", [1, 2])):
        for node in voters:
            cluster.event(at, node, f"granted tenure={tenure}")
    assert cluster.analysis().offsets == {}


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
