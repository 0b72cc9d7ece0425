"""One outage is one incident, and a takeover needs an answer. The journals are those of five labs with three nodes."""

from __future__ import annotations

import lzma
from functools import cache

import pytest

from coroctl.analysis.history.incidents import chain, text
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import History, Past, PeriodState
from coroctl.catalogue.row import Severity
from coroctl.cli.account import account_of
from coroctl.tui.history_cursor import initial
from coroctl.tui.presenters.history import entries
from tests.incidents.logs import Cluster, evidence_of_lines
from tests.incidents.test_labs import DATA

NAMES = {1: "node1", 2: "node2", 3: "node3"}
LABS = {
    "release": {
        "a crash loop": "warning: the service failed on node1; node2 took over in 26 s",
        "a bad release, 27 s later": "critical: the service did not start on 3 nodes; node3 took over in 86 s",
        "a power cut, 29 s after the repair": "warning: node3 failed; node2 took over in 5.0 s",
    },
    "pause": {
        "a stop during a pause": "info: outage on node1 during a pause; down for 35 s",
        "a broken node is promoted": "warning: the switchover to node2 failed; node3 took over in 3.2 s",
        "maintenance of a standby": "info: maintenance of node1 by root on node1",
        "two kills within 10 s": "warning: the service failed on node3 (2 times); down for 0.59 s",
    },
    "maintenance": {
        "it is taken back": "warning: the switchover to node2 and node3 failed; no master for 7.2 s",
        "a release that opens no port": "critical: the service does not start on node1 and node2",
    },
    "check": {"service_check fails everywhere": "critical: the service failed on node1; node2 took over in 3 min"},
    "drill": {
        "a drill of node3": "info: drill by root on node1; 2 switchovers, 0.67 s of downtime",
        "a broken service, 8 s after its end": "warning: the service failed on node1; node2 took over in 1.6 s",
    },
}


@cache
def evidence(lab, missing):
    paths = {node: DATA / "outages" / lab / f"{node}.log.xz" for node in NAMES.values() if node != missing}
    logs = {node: lzma.decompress(path.read_bytes()).decode().splitlines() for node, path in paths.items()}
    return evidence_of_lines(logs, NAMES, 0, 2e9, keeps_rare=False)


def story(lab, until=None, missing=""):
    """Return the history as it was at a moment, or at the end."""
    logs = evidence(lab, missing)
    until = until or max(clue.at for clue in logs.clues)
    clues = tuple(clue for clue in logs.clues if clue.at <= until)
    boots = tuple(boot._replace(last=min(boot.last, until)) for boot in logs.boots if boot.first <= until)
    return story_of(Past((), NAMES, 0, until), logs._replace(clues=clues, boots=boots, until=until))


@pytest.mark.parametrize("lab", LABS)
def test_each_outage_is_one_incident_and_one_line(lab):
    whole = story(lab)
    told = [f"{incident.severity.value}: {text.summary(incident)}" for incident in whole.incidents[1:]]
    assert told == list(LABS[lab].values())
    others = {line.source.code for line in entries(History(whole)) if line.source not in whole.incidents}
    assert others <= {"pause-began", "pause-ended", "changed/set"}


@pytest.mark.parametrize(
    ("lab", "place", "title"),
    [
        ("release", 1, "the service failed on node1"),
        ("release", 2, "the service does not start on 3 nodes"),
        ("pause", 1, "outage on node1 during a pause"),
        ("check", 1, "the service failed on node1"),
    ],
)
def test_nobody_takes_over_while_an_outage_lasts(lab, place, title):
    whole = story(lab).incidents[place]
    for until in range(int(whole.begin) + 20, int(whole.end), 3):
        so_far = story(lab, until)
        [outage] = so_far.incidents[place:]
        assert (outage.end, outage.successor, text.title(outage)) == (None, "", title)
        assert "nft" not in text.advice(outage)
        assert so_far.address[-1].state is PeriodState.SILENT
        assert so_far.address[-1].begin < whole.begin + 20
        assert initial(so_far.incidents).incident == account_of(so_far, "", "").lead == outage


@pytest.mark.parametrize("missing", NAMES.values())
@pytest.mark.parametrize("lab", ["release", "check", "drill"])
def test_a_missing_log_changes_neither_the_outages_nor_who_took_over(lab, missing):
    successors = [incident.successor for incident in story(lab).incidents]
    assert [incident.successor for incident in story(lab, missing=missing).incidents] == successors


@pytest.mark.parametrize("missing", NAMES.values())
def test_a_vote_for_a_node_without_a_log_does_not_end_a_bad_release(missing):
    begin = story("release").incidents[2].begin
    for seconds in (30, 34, 38):
        [outage] = story("release", begin + seconds, missing).incidents[2:]
        assert (outage.cause.code, outage.successor, outage.is_still_down) == ("service/no-start", "", True)


def test_a_failover_after_a_drill_is_no_part_of_it_although_the_masters_log_is_missing():
    drill, failover = story("drill", missing="node1").incidents[1:]
    assert text.summary(drill).startswith("drill by root on node1; 2 switchovers")
    assert text.summary(failover) == "node1 gave up or lost the master role; node2 took over in 1.6 s"


def test_history_opens_on_the_gravest_incident_although_another_has_followed():
    whole = story("release")
    assert initial(whole.incidents).incident == account_of(whole, "", "").lead == whole.incidents[2]


def test_an_outage_that_lasts_comes_before_a_graver_one_that_is_over():
    pause = story("pause", story("pause").incidents[1].begin + 10).incidents[-1]
    assert chain.gravest([*story("release").incidents, pause]) == pause


def test_a_service_that_is_still_broken_after_a_pause_is_a_failure():
    cluster = Cluster().event(10, 1, "master").event(100, 1, "down-in-pause why=stopped")
    cluster.event(900, 1, "alarm what=service").event(901, 1, "service-back")
    [incident] = cluster.event(901.1, 1, "service-answers downtime_ms=801500").analysis().incidents
    assert (incident.cause.code, incident.severity) == ("service", Severity.CRITICAL)


def test_probes_that_fail_during_a_slow_restart_do_not_blame_the_firewall():
    cluster = Cluster().event(10, 1, "master").event(102, 2, "unreachable why=refused")
    [incident] = cluster.event(108, 1, "service-answers downtime_ms=8000").analysis().incidents
    assert text.summary(incident) == "the service did not answer on node1; down for 8.0 s"


def test_a_standby_that_fails_during_an_outage_is_part_of_it_but_a_spare_link_is_not():
    cluster = Cluster().event(10, 1, "master").event(100, 1, "alarm what=service")
    cluster.links(105, 2, [3], link=1).links(110, 2, [3], "up", 1).lose(150, [1, 2], [3]).boot(170, 3, [1, 2])
    cluster.event(200, 1, "service-back").event(200.1, 1, "service-answers downtime_ms=100500")
    outage, link = cluster.analysis().incidents
    assert (outage.cause.code, outage.affected) == ("service", ("node3",))
    assert link.cause.code.startswith("network/link")


def test_an_outage_that_counts_from_the_end_of_a_switchover_is_no_part_of_it():
    cluster = Cluster().event(10, 1, "master").event(59, 1, "changed verb=promote node=2").event(60, 1, "hand-over")
    cluster.event(60.2, 2, 'step step="add address" silent_ms=50').event(61, 2, "service-answers downtime_ms=1000")
    cluster.event(90, 3, "unreachable why=x").event(100, 2, "master-unreachable failing_ms=39010")
    switchover, failure = cluster.analysis().incidents
    assert switchover.end is not None
    assert {step.code for step in failure.steps} == {"address-unreachable", "master-unreachable"}


def test_a_service_that_breaks_long_after_a_failover_is_an_outage_of_its_own():
    cluster = Cluster().event(10, 1, 'step step="add address"').event(10.5, 1, "master").lose(100, [2, 3], [1])
    cluster.event(101.2, 2, 'step step="add address" silent_ms=1200').event(101.9, 2, "master")
    cluster.event(102, 2, "service-answers downtime_ms=2000")
    cluster.event(400, 2, 'alarm what=service detail="web.service has ended"')
    cluster.event(400.2, 2, 'step-error step="start the manager" why=broken').event(400.8, 2, "step step=disarm")
    cluster.event(400.9, 2, "hand-over to=3").event(401, 3, 'step step="add address" silent_ms=301000')
    cluster.event(401.2, 3, 'step-error step="start the manager" why=broken')
    cluster.event(401.7, 3, "alarm what=promotion detail=broken").event(401.8, 3, "step step=disarm")
    assert [text.summary(one) for one in cluster.analysis(until=500).incidents] == [
        "node1 failed; node2 took over in 2.0 s; still offline",
        "the service does not start on node2 and node3",
    ]
