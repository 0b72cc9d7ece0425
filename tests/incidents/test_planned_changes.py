"""A planned change explains only the handover that it has asked for, even if the former master's log is missing."""

from __future__ import annotations

import pytest

from tests.incidents.logs import Cluster

WITHOUT_MASTER = (2, 3)
OWN_RAISE = 'changed verb=priority node=3 value=101 actor="node 3 itself"'


def changed(changes):
    """Return a cluster whose master is node1, with an operator's changes by their time."""
    cluster = Cluster().event(10, 1, "master").event(10, 2, "granted tenure=1/1")
    for at, change in changes.items():
        cluster.event(at, 2, f"changed configuration={at}:ab verb={change} by=root")
    return cluster


def node3_takes_over(cluster, silent_ms=40, downtime_ms=2000):
    cluster.event(120, 2, "granted tenure=9/3").event(120, 3, f'step step="add address" silent_ms={silent_ms}')
    return cluster.event(120.2, 3, "master").event(120.2, 3, f"service-answers downtime_ms={downtime_ms}")


def cause_of_takeover(cluster, logs=WITHOUT_MASTER):
    [incident] = (incident for incident in cluster.analysis(logs).incidents if incident.successor == "node3")
    return incident.cause.code


UNRELATED = {
    "a drill restores the master's priority": {117: "priority node=1 value=100 drill=a"},
    "a drill restores the successor's priority": {117: "priority node=3 value=10 drill=a"},
    "the master is promoted": {117: "promote node=1"},
    "a third node is promoted": {117: "promote node=2"},
    "a promotion is taken back": {100: "promote node=3", 110: "promote node=1"},
    "a third node's priority": {117: "priority node=2 value=5"},
    "the master's priority, without an effect": {100: "priority node=1 value=90"},
    "the successor's priority, without an effect": {100: "priority node=3 value=50"},
    "a standby is suspended": {117: "suspend node=2"},
    "a standby's maintenance": {116: "mark node=2 stage=out", 117: "suspend node=2"},
}


@pytest.mark.parametrize("change", UNRELATED)
@pytest.mark.parametrize(("silent_ms", "cause"), [(40, "master-changed"), (1500, "master-silent")])
def test_a_takeover_that_no_change_has_asked_for_is_an_incident_of_its_own(change, silent_ms, cause):
    assert cause_of_takeover(node3_takes_over(changed(UNRELATED[change]), silent_ms)) == cause


@pytest.mark.parametrize("node", [1, 3])
def test_no_priority_has_chosen_a_successor_that_has_to_raise_its_own(node):
    cluster = node3_takes_over(changed({117: f"priority node={node} value=50"})).event(120.4, 3, OWN_RAISE)
    assert cause_of_takeover(cluster) == "master-changed"


@pytest.mark.parametrize("change", ["promote node=3", "suspend node=1"])
def test_a_change_that_has_had_its_handover_explains_no_second_one(change):
    cluster = node3_takes_over(changed({117: change}))
    cluster.event(130, 2, 'step step="add address" silent_ms=40').event(130.2, 2, "service-answers downtime_ms=2000")
    planned, failover = cluster.analysis([2]).incidents
    assert (planned.is_planned, failover.cause.code, failover.successor) == (True, "master-changed", "node2")


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        ("promote node=3", "promoted"),
        ("promote node=3 drill=a", "drill"),
        ("priority node=3 value=200", "priority"),
        ("priority node=1 value=1", "priority"),
        ("suspend node=1", "suspended"),
    ],
)
@pytest.mark.parametrize(("at", "downtime_ms"), [(118, 400), (100, 19000)], ids=["quick stop", "slow stop"])
def test_a_change_keeps_the_handover_that_it_has_asked_for(change, cause, at, downtime_ms):
    assert cause_of_takeover(node3_takes_over(changed({at: change}), downtime_ms=downtime_ms)) == cause


def test_a_priority_keeps_a_late_handover_that_the_master_has_logged():
    cluster = changed({100: "priority node=3 value=200"}).event(119, 1, "hand-over to=3")
    assert cause_of_takeover(node3_takes_over(cluster), logs=(1, 2, 3)) == "priority"


def test_a_promotion_keeps_its_handover_although_another_node_ends_up_as_master():
    cluster = changed({117: "promote node=2"}).event(118.5, 1, "hand-over to=2").event(118.6, 1, "step step=disarm")
    assert cause_of_takeover(node3_takes_over(cluster), logs=(1, 2, 3)) == "promoted"
