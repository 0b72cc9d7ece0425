"""A side without quorum says what it knows, and blames neither the unread nodes nor the service."""

from __future__ import annotations

import pytest

from coroctl.analysis.history.incidents import text
from coroctl.analysis.history.incidents.rules import analysed
from coroctl.analysis.history.periods import address_periods
from coroctl.analysis.history.values import Past, PeriodState
from tests.incidents.logs import ZERO, Cluster, told
from tests.incidents.test_outages import evidence

FRESH_OR_KEPT = pytest.mark.parametrize("is_kept", [False, True], ids=["why", "console"])


def seen_from(logs, side, cut_at, is_kept):
    return analysed_by(logs, side, cut_at, is_kept).incidents


def analysed_by(logs, side, cut_at, is_kept):
    """Analyse the logs that a side can read. A console has kept the others' logs from before the cut."""
    missing = {node: "it is unreachable" for node in logs.names.values() if node not in side}
    clues = (clue for clue in logs.clues if clue.node in side or (is_kept and clue.at < cut_at))
    boots = [boot for boot in logs.boots if boot.node in side]
    if is_kept:
        boots += [boot._replace(last=min(boot.last, cut_at)) for boot in logs.boots if boot.node in missing]
    return analysed(logs._replace(clues=tuple(clues), boots=tuple(boots), missing=missing))


def cut(count, side, master):
    cluster = Cluster(count).event(10, master, "master")
    if master in side:
        cluster.event(103, master, "lease-lost cause=not-renewed")
    return cluster.cut(100, side, [node for node in cluster.nodes if node not in side])


@FRESH_OR_KEPT
def test_the_master_of_a_lab_that_is_cut_off_silently(is_kept):
    logs = evidence("cut-off", "")
    cut_at = analysed(logs).incidents[-1].begin - 1
    incident = seen_from(logs, ["node2"], cut_at, is_kept)[-1]
    assert text.summary(incident) == "node2 lost contact with all other nodes; no quorum on node2"
    assert "no master is known here, but the other nodes may be serving" in text.still_open(incident)
    assert not incident.is_still_down


@FRESH_OR_KEPT
@pytest.mark.parametrize("master", [1, 2])
def test_the_time_line_of_the_virtual_ip_ends_at_the_cut(master, is_kept):
    analysis = analysed_by(cut(3, [2], master).evidence(), ["node2"], ZERO + 99, is_kept)
    periods = list(address_periods(Past((), analysis.names, ZERO, ZERO + 500), analysis))
    assert [period for period in periods if period.state is PeriodState.SILENT or period.end > ZERO + 110] == []
    assert periods or (master == 1 and not is_kept)


def test_all_logs_of_that_lab_show_the_failover():
    incident = analysed(evidence("cut-off", "")).incidents[-1]
    assert text.summary(incident).startswith("node2 was cut off; node1 took over")


@FRESH_OR_KEPT
@pytest.mark.parametrize("master", [1, 2])
@pytest.mark.parametrize("has_carrier", [True, False])
def test_an_isolated_node_speaks_only_of_itself(master, has_carrier, is_kept):
    cluster = cut(3, [2], master)
    title = "node2 lost contact with all other nodes"
    if not has_carrier:
        cluster.log(100, 2, "kernel: e1000e 0000:00:19.0 eth0: NIC Link is Down")
        title = "the network interface of node2 failed"
    [incident] = seen_from(cluster.evidence(), ["node2"], ZERO + 99, is_kept)
    assert text.summary(incident) == f"{title}; no quorum on node2"
    assert not incident.is_still_down


@FRESH_OR_KEPT
@pytest.mark.parametrize("master", [1, 3])
@pytest.mark.parametrize("read", [["node1", "node2"], ["node1"]])
def test_two_of_five_nodes_speak_only_of_themselves(master, read, is_kept):
    [incident] = seen_from(cut(5, [1, 2], master).evidence(), read, ZERO + 99, is_kept)
    assert text.summary(incident) == "node1 and node2 lost contact with all other nodes; no quorum on node1 and node2"
    assert not incident.is_still_down


@FRESH_OR_KEPT
def test_two_nodes_that_die_minutes_apart_are_two_failures(is_kept):
    cluster = Cluster().event(10, 2, "master").lose(100, [1, 2], [3]).lose(400, [2], [1])
    cluster.event(403, 2, "lease-lost cause=not-renewed")
    first, second = seen_from(cluster.evidence(), ["node2"], ZERO + 399, is_kept)
    assert (told(first), told(second)) == ("unknown down/silent node3", "unknown down/silent node1")
    assert second.is_still_down


def test_a_split_in_which_no_side_has_quorum_is_an_outage():
    [incident] = cut(4, [1, 2], 1).analysis().incidents
    assert incident.is_still_down
