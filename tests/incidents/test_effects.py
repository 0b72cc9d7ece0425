"""A change of master belongs to the incident that caused it."""

from __future__ import annotations

import pytest

from coroctl.analysis.history.incidents import text
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past, Record
from tests.incidents.logs import ZERO, Cluster

PLANS = {
    "start": lambda cluster: cluster.start(70, 1).start(70, 2).start(70, 3).join(71, [1], [2]).join(72, [1, 2], [3]),
    "promotion": lambda cluster: cluster.event(75, 2, "changed configuration=2:f1 verb=promote node=1 value=0"),
}


@pytest.mark.parametrize("plan", PLANS)
def test_a_failover_soon_after_a_planned_change_is_no_switchover(plan):
    cluster = PLANS[plan](Cluster()).event(76, 1, "master")
    cluster.event(101.2, 2, 'step step="add address" silent_ms=1200').event(101.3, 2, "master")
    cluster.lose(101, [2, 3], [1]).boot(120, 1, [2, 3])
    planned, failure = map(text.summary, cluster.analysis().incidents)
    assert "switchover" not in planned
    assert failure == "node1 failed; node2 took over in 1.2 s"


@pytest.mark.parametrize("logs", [(1, 2, 3), (2, 3)])
def test_a_failure_soon_after_a_switchover_is_no_failover(logs):
    cluster = Cluster().event(10, 1, "master").event(10, 2, "granted tenure=1/1").event(100, 1, "hand-over")
    cluster.event(100.1, 2, 'step step="add address" silent_ms=80').event(100.2, 2, "master")
    cluster.lose(113, [2, 3], [1]).boot(130, 1, [2, 3])
    change, failure = cluster.analysis(logs).incidents
    assert change.successor == "node2"
    assert text.summary(failure) == "node1 failed"


@pytest.mark.parametrize("is_completed", [True, False])
def test_a_switchover_stays_one_however_long_the_service_takes_to_stop(is_completed):
    cluster = Cluster().event(10, 1, "master").event(99, 1, "changed configuration=2:f1 verb=promote node=2 value=0")
    cluster.event(100, 1, "hand-over")
    if is_completed:
        cluster.event(300, 1, "step step=disarm")
    cluster.event(301, 2, 'step step="add address" silent_ms=1000').event(302, 2, "master")
    summaries = [text.summary(one) for one in cluster.analysis().incidents]
    assert len(summaries) == (1 if is_completed else 2)
    assert ("node2 was promoted; switchover" if is_completed else "stopped responding") in summaries[-1]


@pytest.mark.parametrize(("uptime_s", "died"), [(90, False), (500, True)])
def test_a_daemon_that_starts_long_after_a_boot_has_not_died(uptime_s, died):
    cluster = Cluster().event(10, 3, "incarnation life=1 uptime_s=300")
    if not died:
        cluster.lose(100, [1, 2], [3]).boot(120, 3, [1, 2])
    cluster.log(209.5, 3, "systemd[1]: Started cron.service.").event(210, 3, f"incarnation life=2 uptime_s={uptime_s}")
    assert ("likely daemon-died node3" in cluster.causes()) is died


@pytest.mark.parametrize(
    ("events", "downtime"),
    [
        ({100: "node-check-fails why=refused failing_ms=4000"}, "at least 6.2 s"),
        ({100: "node-check-fails why=refused"}, "at least 2.2 s"),
        ({95: "alarm what=service detail=ended"}, "at least 7.2 s"),
        ({90: "node-check-fails why=refused failing_ms=4000", 99: "node-check-passes"}, "0.2 s"),
    ],
)
def test_the_downtime_includes_the_time_in_which_the_master_was_failing(events, downtime):
    cluster = Cluster().event(10, 1, "master").event(102, 1, "hand-over")
    for at, event in events.items():
        cluster.event(at, 1, event)
    cluster.event(102.2, 2, 'step step="add address" silent_ms=200').event(102.3, 2, "master")
    [incident] = (one for one in cluster.analysis().incidents if one.successor)
    assert text.downtime(incident) == downtime
    assert f"took over from node1, after {downtime} of downtime" in map(text.sentence, incident.steps)


def test_a_measured_downtime_spans_a_failed_promotion():
    cluster = Cluster().event(10, 1, "master").lose(101, [2, 3], [1]).boot(130, 1, [2, 3])
    cluster.event(101.2, 2, 'step step="add address" silent_ms=1200').event(104, 2, "alarm what=promotion detail=x")
    cluster.event(104.1, 2, "step step=disarm").event(105, 3, 'step step="add address" silent_ms=5000')
    cluster.event(106, 3, "master").event(108.4, 3, "service-answers downtime_ms=8400")
    incidents = cluster.analysis().incidents
    assert text.summary(incidents[0]) == "node1 failed; node3 took over in 8.4 s"
    assert text.downtime(*incidents) == "8.4 s"


def test_a_restart_in_place_has_a_downtime():
    cluster = Cluster().event(10, 1, "master").event(100, 1, "alarm what=service detail=hangs")
    cluster.event(101, 1, "service-back").event(102, 1, "service-answers downtime_ms=9000")
    [incident] = cluster.analysis().incidents
    assert text.summary(incident).endswith("; down for 9.0 s")
    assert incident.end - incident.begin == pytest.approx(9)


def test_a_lost_service_network_is_the_cause_of_its_hand_over_and_of_the_failed_link():
    cluster = Cluster().event(10, 1, "master").event(100, 1, "service-network-lost failing_ms=2000")
    cluster.event(99.5, 2, "link-down of=1 link=0").event(100.1, 1, "hand-over")
    cluster.event(100.3, 2, 'step step="add address" silent_ms=80').event(100.5, 2, "service-answers downtime_ms=2500")
    cluster.event(150, 1, "service-network-back").event(151, 2, "link-up of=1 link=0")
    [incident] = cluster.analysis().incidents
    assert text.summary(incident) == "node1 was cut off from the service network; node2 took over in 2.5 s"


@pytest.mark.parametrize(("node", "outcome"), [(1, "down for 9.0 s"), (2, "node2 took over in 9.0 s")])
def test_a_closed_switch_explains_the_failed_probes_and_the_downtime(node, outcome):
    cluster = Cluster().event(10, 1, "master").event(100, 1, "gate-closed failing_ms=1000")
    cluster.event(104, 2, "unreachable why=timeout")
    if node == 1:
        cluster.event(107.9, 1, "gate-open")
    else:
        cluster.event(106.9, 1, "master-unreachable failing_ms=25000")
        cluster.event(107, 1, "hand-over").event(107.2, 2, 'step step="add address" silent_ms=80')
        cluster.event(107.9, 2, "master")
    [incident] = cluster.event(108, node, "service-answers downtime_ms=9000").analysis().incidents
    assert text.summary(incident) == f"the dead-man switch blocked node1; {outcome}"


def test_an_unreachable_master_is_the_cause_of_its_hand_over_and_of_the_failed_probes():
    cluster = Cluster().event(10, 1, "master").event(90, 2, "unreachable why=x").event(91, 3, "unreachable why=x")
    cluster.event(100, 1, "master-unreachable failing_ms=30000").event(100.1, 1, "hand-over")
    cluster.event(100.2, 1, "alarm what=was-unreachable").event(100.3, 2, 'step step="add address" silent_ms=80')
    cluster.event(100.5, 2, "master").event(101, 2, "service-answers downtime_ms=31000")
    [incident] = cluster.analysis().incidents
    assert text.summary(incident) == "node1 was unreachable at the virtual IP; node2 took over in at most 31 s"


def test_an_outage_that_moves_with_the_role_is_one_incident_until_it_ends():
    cluster = Cluster().event(10, 1, "master")
    for at, node in ((100, 1), (121, 2)):
        cluster.event(at - 10, 3, "unreachable why=x").event(at, node, "master-unreachable failing_ms=20500")
        cluster.event(at + 0.1, node, "hand-over").event(at + 0.3, node + 1, 'step step="add address" silent_ms=80')
        cluster.event(at + 0.5, node + 1, "master").event(at + 0.5, node + 1, "service-answers downtime_ms=21000")
    [incident] = cluster.event(142, 3, "master-unreachable failing_ms=20500").analysis().incidents
    assert text.still_open(incident) == ["node3 is unreachable at the virtual IP"]
    assert text.effects(incident) == "still down"
    assert text.advice(incident).startswith("on node1, node2 and node3: `nft")
    cluster.event(200, 3, "master-unreachable-over").event(200.1, 3, "service-answers downtime_ms=78000")
    [incident] = cluster.analysis().incidents
    assert incident.downtime_s == 120
    assert "and node3 were unreachable at the virtual IP; down for at most " in text.summary(incident)


def test_a_failed_drill_is_an_incident():
    [incident] = Cluster().event(10, 1, "master").event(100, 2, "drill-failed why=timeout").analysis().incidents
    assert text.summary(incident) == "a drill failed on node2"
    assert text.cause(incident).startswith("The drill reported: timeout.")


def spare_link(cluster, at):
    for node, peer in ((1, 2), (2, 1)):
        cluster.links(at, node, [peer], link=1)
        cluster.corosync(at, node, f"[KNET  ] host: host: {peer} (passive) best link: 0 (pri: 1)")
    return cluster


def failover(cluster):
    return cluster.event(104, 2, 'step step="add address" silent_ms=4000').event(104.1, 2, "master")


HIDDEN = {
    "a spare link": lambda cluster: spare_link(cluster, 98.5),
    "a repaired link": lambda cluster: spare_link(cluster, 80).links(99, 1, [2], "up", 1).links(99, 2, [1], "up", 1),
    "a VM": lambda cluster: cluster.event(99, 1, "machine-command-failed machine=vm1"),
    "a standby's check": lambda cluster: cluster.event(99, 3, "node-check-fails why=refused"),
    "a standby": lambda cluster: cluster.lose(90, [1, 2, 3, 4], [5]),
    "a priority": lambda cluster: cluster.event(99, 2, "changed configuration=2:f1 verb=priority node=1 by=root"),
}


@pytest.mark.parametrize("hidden", HIDDEN)
@pytest.mark.parametrize("is_back", [True, False])
def test_a_failover_belongs_to_the_loss_of_its_master(hidden, is_back):
    cluster = HIDDEN[hidden](Cluster(5).event(10, 1, "master").event(10, 2, "granted tenure=1/1"))
    others = [2, 3, 4] if hidden == "a standby" else [2, 3, 4, 5]
    failover(cluster).lose(102, others, [1])
    analysis = cluster.boot(150, 1, others).analysis() if is_back else cluster.analysis(others)
    [incident] = (one for one in analysis.incidents if one.successor)
    assert text.summary(incident) == "node1 failed; node2 took over in 4.0 s" + "; still offline" * (not is_back)
    has_symptom = hidden == "a VM" and is_back  # What fails on a node just before its loss is told with that.
    assert incident.begin == pytest.approx(ZERO + (99 if has_symptom else 100), abs=0.01)


@pytest.mark.parametrize("hidden", HIDDEN)
def test_a_failover_that_nothing_explains_is_an_incident_of_its_own(hidden):
    cluster = failover(HIDDEN[hidden](Cluster(5).event(10, 1, "master")))
    assert [one.cause.code for one in cluster.analysis().incidents if one.successor] == ["master-silent"]


def test_a_power_cut_during_a_hand_over_gets_the_failover():
    cluster = Cluster().event(10, 1, "master").event(99, 1, "changed configuration=2:f1 verb=promote node=2")
    failover(cluster.event(99.5, 1, "hand-over")).lose(102, [2, 3], [1]).boot(150, 1, [2, 3])
    told = map(text.summary, cluster.analysis().incidents)
    assert list(told) == ["node2 was promoted", "node1 failed; node2 took over in 4.0 s"]


def test_a_spare_link_is_no_first_sign_of_a_stop():
    cluster = spare_link(Cluster(), 80).form(100, [2, 3], left=[1], announced=True)
    assert [one.begin - ZERO for one in cluster.analysis([2, 3]).incidents] == [80, 100]


def test_the_node_that_takes_the_quorum_also_takes_the_master():
    cluster = Cluster().event(10, 1, "master").lose(80, [1, 2], [3]).lose(100, [1], [2]).event(101, 1, "lease-lost")
    told = map(text.summary, cluster.analysis([1]).incidents)
    assert list(told) == [
        "node3 failed; still offline",
        "node2 stopped responding; no reachable master; no quorum; still unreachable",
    ]


@pytest.mark.parametrize("announced", [True, False])
def test_a_voter_alone_gives_a_switchover_to_its_promotion(announced):
    cluster = Cluster().event(10, 3, "granted tenure=1/1").event(99, 3, "changed verb=promote node=2")
    cluster.event(100, 3, "granted tenure=2/2").form(110, [2, 3], left=[1], announced=announced)
    assert [one.successor for one in cluster.analysis([3]).incidents] == ["node2", ""]


def test_a_link_that_is_recorded_late_does_not_split_a_failure():
    cluster = Cluster().lose(100, [2, 3], [1]).event(106, 3, "link-down of=1 link=0")
    assert [one.begin - ZERO for one in cluster.analysis([3]).incidents] == [100.5]


@pytest.mark.parametrize(("journals", "switchover"), [((1, 2, 3), ", 0.2 s of downtime"), ((2, 3), "")])
def test_the_past_stays_the_same_when_a_node_has_lost_its_records(journals, switchover):
    cluster = Cluster().event(10, 2, "master").event(89, 2, "changed verb=promote node=1").event(90, 2, "hand-over")
    cluster.event(90.1, 2, "step step=disarm").event(90.1, 2, "granted tenure=2/1").event(90.2, 1, "master")
    failover(cluster.event(90.2, 1, "service-answers downtime_ms=200")).lose(102, [2, 3], [1]).boot(150, 1, [2, 3])
    logs = cluster.evidence(journals)
    past = Past((Record(1, 1, ZERO + 900, "slave", "notice", {}),), logs.names, logs.since, logs.until)
    told = map(text.summary, story_of(past, logs).incidents)
    assert list(told) == [f"node1 was promoted; switchover{switchover}", "node1 failed; node2 took over in 4.0 s"]


def last_link(cluster, at):
    for node, peer in ((1, 2), (1, 3), (2, 1), (3, 1)):
        cluster.links(at, node, [peer]).corosync(at, node, f"[KNET  ] host: host: {peer} has no active links")
    return cluster


def repaired(cluster, at, link=1):
    return cluster.links(at, 1, [2, 3], "up", link).links(at, [2, 3], [1], "up", link)


@pytest.mark.parametrize("leaves", [True, False])
@pytest.mark.parametrize("periods", [[(96, 200)], [(92, 200)], [(40, 97)], [(80, 83), (86, 89), (92, 95)]], ids=str)
def test_a_spare_link_neither_dates_nor_names_the_cut_that_follows(periods, leaves):
    cluster = failover(last_link(Cluster().event(10, 1, "master"), 100.5))
    if leaves:
        cluster.cut(100, [1], [2, 3]).join(130, [1], [2, 3])
    else:
        repaired(cluster, 105, link=0)
    [alone] = cluster.analysis().incidents
    for down, up in periods:
        repaired(spare_link(cluster, down), up)
    spare, cut = cluster.analysis().incidents
    assert (spare.begin, spare.successor) == (ZERO + periods[0][0], "")
    assert (cut.begin, cut.successor, text.summary(cut)) == (ZERO + 100, "node2", text.summary(alone))


def test_links_that_flap_one_after_the_other_are_one_incident():
    cluster = Cluster()
    for at in (100, 112, 124):
        last_link(spare_link(cluster, at), at + 2)
        repaired(repaired(cluster, at + 6), at + 6, link=0)
    assert cluster.causes() == ["known network/flapping node1"]


def test_packet_loss_that_takes_a_spare_link_first_is_one_incident():
    cluster = last_link(spare_link(Cluster(), 94), 100.5).cut(100, [1], [2, 3]).join(130, [1], [2, 3])
    for at in range(86, 100):
        cluster.corosync(at, 2, f"[TOTEM ] Retransmit List: {at}")
    assert cluster.causes() == ["likely network/packet-loss node1"]


@pytest.mark.parametrize(("asked", "restarted"), [(95, ("shop",)), (103, ())])
def test_a_stop_moves_only_the_resources_that_start_after_it_was_requested(asked, restarted):
    cluster = Cluster()
    for at, node in ((10, 1), (100, 2)):
        cluster.log(at, node, f"pacemaker-controld[42]:  notice: Result of start operation for shop on node{node}: ok")
    cluster.log(asked, 2, "pacemaker-attrd[40]:  notice: Setting shutdown[node1]: (unset) -> 1750000100")
    cluster.corosync(104, 1, "[MAIN  ] Node was shut down by a signal").form(104.2, [2, 3], left=[1], announced=True)
    [stop] = cluster.analysis().incidents
    assert (stop.is_planned, stop.restarted) == (True, restarted)


def test_the_effect_of_a_failure_is_not_added_to_an_earlier_complaint():
    unfenced = "Resource start-up disabled since no STONITH resources have been defined"
    cluster = Cluster().log(50, 2, f"pacemaker-schedulerd[41]:  error: {unfenced}")
    cluster.log(100, 3, "pacemaker-controld[42]:  notice: Result of start operation for shop on node3: error")
    banned = "shop cannot run on node3 due to reaching migration threshold (clean up resource to allow again)"
    complaint, failure = cluster.log(104, 2, f"pacemaker-schedulerd[41]:  warning: {banned}").analysis().incidents
    assert (complaint.end, failure.cause.code) == (ZERO + 50, "resource")


def test_an_incident_that_is_only_a_message_is_one_line_of_the_history():
    message = "Resource start-up disabled since no STONITH resources have been defined"
    cluster = Cluster().log(100, 1, f"pacemaker-schedulerd[7]: error: {message}")
    story = story_of(Past((), {}, 0, ZERO + 1000), cluster.evidence())
    assert [line.text for line in story.happenings] == [f'node1 logged "{message}"']
