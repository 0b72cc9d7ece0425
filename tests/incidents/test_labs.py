"""The trimmed journals of three labs, in which the faults were made one after the other, give each fault its cause."""

from __future__ import annotations

from pathlib import Path

import pytest

from coroctl.analysis.history.incidents import text
from coroctl.analysis.history.incidents.rules import analysed
from tests.incidents.logs import evidence_of_lines

DATA = Path(__file__).parents[1] / "data/incidents"
LABS = {
    "corolistener": {
        "lab up": "known: node1, node2 and node3 started",
        "kill node1": "likely: node1 failed; node2 took over in 1.2 s; fenced; 1 VM restarted",
        "freeze node2 corolistener": "known: corolistener on node2 hung; node1 took over in 1.2 s",
        "coroctl promote node3": "known: node3 was promoted; switchover",
        "kill-process node3 corolistener": "known: corolistener died on node3",
        "systemctl kill vmmgr": "known: the service failed on node3",
        "cut node3 --silent": "known: node3 was cut off; node1 took over in 1.2 s; fenced; 1 VM restarted",
        "systemctl reboot": "known: node1 was rebooted; switchover to node3",
        "coroctl suspend node1": "known: node1 was suspended",
        "kill node1, node2": "likely: node1 and node2 failed; no master for 15 s; no quorum for 14 s",
    },
    "corosync": {
        "lab up": "known: node1, node2 and node3 started",
        "kill node1": "likely: node1 failed",
        "freeze node2 corosync": "known: corosync on node2 stalled for 7.3 s",
        "cut node3 --silent": "known: node3 was cut off",
        "systemctl stop corosync": "known: corosync was stopped on node2",
        "cut node1 --one-way in": "known: node1 was cut off",
        "cut node1 --from node2": "likely: node2 could not reach node1",
        "cut node3, four times": "known: the network of node3 was flapping (4 times)",
        "loss node2 40": "likely: packet loss at node2",
    },
    "pacemaker": {
        "lab up": "known: node1, node2 and node3 started",
        "remove the state file of web": "known: web failed on node2",
        "kill node2": "likely: node2 failed; fenced; 1 resource restarted on node3",
        "stonith_admin --reboot node1": "known: node1 was fenced on request; 1 resource restarted on node2",
        "cut node3 --silent": "known: node3 was cut off; fenced; 1 resource restarted on node1",
        "systemctl reboot": "known: node2 was rebooted; 1 resource restarted on node1",
    },
}


def evidence(lab):
    logs = {path.stem: path.read_text().splitlines() for path in sorted((DATA / lab).iterdir())}
    return evidence_of_lines(logs, {}, 0, 2e9)


def incidents(evidence):
    return analysed(evidence).incidents


def lines(found):
    return [f"{one.cause.certainty.value}: {text.summary(one)}" for one in found]


@pytest.mark.parametrize("lab", LABS)
def test_each_fault_has_its_cause(lab):
    assert lines(incidents(evidence(lab))) == list(LABS[lab].values())


@pytest.mark.parametrize("lab", LABS)
def test_no_step_lacks_a_field(lab):
    assert [said for one in incidents(evidence(lab)) for said in map(text.line, one.steps) if "?" in said] == []


@pytest.mark.parametrize("lab", LABS)
@pytest.mark.parametrize("node", ["node1", "node3"])
def test_a_log_from_another_time_zone_changes_nothing(lab, node):
    real = evidence(lab)
    clues = tuple(one._replace(at=one.at + 7200 * (one.node == node)) for one in real.clues)
    boots = [
        one._replace(first=one.first + 7200, last=one.last + 7200) if one.node == node else one for one in real.boots
    ]
    analysis = analysed(real._replace(clues=clues, boots=tuple(boots)))
    assert analysis.offsets == {node: pytest.approx(7200, abs=0.1)}
    assert [one.cause.code for one in analysis.incidents] == [one.cause.code for one in incidents(real)]


def test_the_events_alone_show_the_same_incidents():
    real = evidence("corolistener")
    found = incidents(real._replace(clues=tuple(one for one in real.clues if one.recorded), boots=()))
    expected = [one.cause.code.replace("daemon-hung", "daemon-died") for one in incidents(real)]
    assert [one.cause.code for one in found if one.cause.code != "start"] == expected[1:]


def test_a_power_cut_quotes_no_unrelated_line_from_before_it():
    cut = incidents(evidence("corolistener"))[-1]
    assert cut.cause.code == "down/crashed"
    assert cut.cause.evidence
    assert all(clue.at >= cut.begin - 1 for clue in cut.cause.evidence)
