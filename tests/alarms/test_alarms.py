"""Every alarm: silent on a cluster that is well, told with a reason and a remedy when that one thing is wrong."""

from __future__ import annotations

import pytest

from coroctl.alarms import Kind, Severity, alarms
from coroctl.alarms import vms as machine_alarms
from coroctl.alarms.alarm import to_json
from coroctl.alarms.corolistener import ADVICE
from coroctl.alarms.links import FLAPS, LOSSES, MANY_RETRANSMITS, RETRANSMITS
from coroctl.alarms.samples import FLAP_S, LinkSamples
from coroctl.catalogue import reasons
from coroctl.decision.actions import Alarm as DaemonAlarm
from coroctl.decision.vms.actions import Alarm as EstateAlarm
from coroctl.decision.vms.types import BY_ITSELF, WaitsFor
from coroctl.model import (
    Availability,
    Configuration,
    Manager,
    MissingData,
    NodeId,
    NodeStatus,
    Pause,
    Qdevice,
    Role,
    Snapshot,
    Token,
    Trouble,
    VmSummary,
    Wait,
)
from tests.alarms.build import NOW, ONE, SERVED, THREE, TWO, WELL, changed, found, link, only, with_reachability

LEFT = changed(THREE, status=NodeStatus.LEFT, role=None, links=(), hears=None, eligible=None)
ALONE = LEFT._replace(quorum=WELL.quorum and WELL.quorum._replace(present=2))


def served(**how: object) -> Snapshot:
    return WELL._replace(mastership=SERVED._replace(**how))  # type: ignore[arg-type]


def test_a_cluster_that_is_well_has_none() -> None:
    assert alarms(WELL, NOW) == ()


def test_every_alarm_says_what_to_do() -> None:
    broken = (
        ALONE,
        served(master=None, lease=None, alarms=(Trouble("the state file is lost or damaged", code="STATE_LOST"),)),
        with_reachability({TWO: (ONE,)}),
    )
    received = [alarm for snapshot in broken for alarm in alarms(snapshot, NOW)]
    assert {Kind.MARGIN, Kind.MASTER, Kind.LISTENER, Kind.CUT} <= {alarm.kind for alarm in received}
    assert all(alarm.text and alarm.todo for alarm in received)


def test_the_critical_ones_come_first() -> None:
    received = alarms(ALONE._replace(quorate=False), NOW)
    assert received[0].severity is Severity.CRITICAL
    assert received[-1].severity is Severity.WARNING


@pytest.mark.parametrize(
    ("availability", "kind", "severity"),
    [
        (Availability.DOWN, Kind.COROSYNC, Severity.CRITICAL),
        (Availability.SILENT, Kind.COROSYNC, Severity.CRITICAL),
        (Availability.DENIED, Kind.BLIND, Severity.WARNING),
        (Availability.UNUSABLE, Kind.BLIND, Severity.WARNING),
    ],
)
def test_without_an_answer_only_that_is_told(availability: Availability, kind: Kind, severity: Severity) -> None:
    silent = ALONE._replace(availability=availability, reason="why", quorate=None, quorum=None, mastership=None)
    [alarm] = alarms(silent, NOW)
    assert (alarm.kind, alarm.severity, alarm.text) == (kind, severity, "why")


def test_quorum_and_its_margin() -> None:
    lost = ALONE._replace(quorate=False)
    assert only(lost, Kind.QUORUM).text == "n1 has no quorum, with 2 of 3 votes"
    assert (
        only(lost, Kind.QUORUM).todo
        == "bring n3 back, or their network; if they run without this node, it may have been removed"
    )
    assert only(ALONE, Kind.MARGIN).todo == "bring n3 back: look at power and network"
    assert not found(lost, Kind.MARGIN)


def test_without_a_daemon_the_advice_is_to_mend_it_and_not_to_add_a_node() -> None:
    silent = changed(THREE, role=None, can_vote=False, eligible=None)
    assert only(silent, Kind.MARGIN).todo.startswith("let the corolistener of n3 vote again")


def test_a_node_that_hears_no_majority_of_daemons_does_not_claim_that_nobody_serves() -> None:
    unserved = changed(THREE, served(master=None, lease=None), role=None)
    assert only(unserved, Kind.MASTER).text.startswith("nobody serves")
    assert only(changed(TWO, unserved, role=None), Kind.MASTER).text.startswith("nobody heard here serves")


def test_the_advice_about_the_service_names_its_unit() -> None:
    ended = served(service="web.service", alarms=(Trouble("it has ended", code="SERVICE"),))
    assert only(ended, Kind.LISTENER).todo.startswith("see journalctl -u web.service,")


def test_a_node_that_is_gone_is_one_alarm_not_one_for_each_of_its_links() -> None:
    down = link(0, THREE)._replace(connected=False)
    gone = changed(THREE, ALONE, links=(down, down))
    assert {alarm.kind for alarm in alarms(gone, NOW) if alarm.node == THREE} == {Kind.NODE}
    assert (
        only(changed(THREE, status=NodeStatus.ABSENT, links=()), Kind.NODE).text
        == "n3 is configured and was never seen"
    )


def test_a_node_that_has_left_and_is_heard_runs() -> None:
    parted = changed(THREE, status=NodeStatus.LEFT, heard_ms=200, links=())
    assert "the host runs" in only(parted, Kind.NODE).todo
    assert "power" in only(changed(THREE, parted, heard_ms=9000), Kind.NODE).todo


def test_a_stale_configuration() -> None:
    other = only(changed(TWO, current=False, config_version=6), Kind.CONFIGURATION)
    assert "6, which is not the cluster's 7" in other.text
    assert "conf adopt" in other.todo
    untold = changed(TWO, current=None, config_version=6)
    assert only(untold, Kind.CONFIGURATION).node == TWO
    assert not found(changed(TWO, current=None), Kind.CONFIGURATION)
    same_number = changed(TWO, current=False)
    assert only(same_number, Kind.CONFIGURATION).text.endswith("7, which is not the cluster's")


def test_a_file_that_is_not_loaded() -> None:
    ahead = WELL._replace(configuration=Configuration("/f", 7, 8, "cd" * 32))
    assert only(ahead, Kind.CONFIGURATION).text == "/f is version 8, corosync has loaded 7"


def test_a_starved_corosync_is_told_for_ten_minutes() -> None:
    pauses = (Pause(NOW - 5, 900), Pause(NOW - 100, 1200), Pause(NOW - 4000, 9000))
    assert only(WELL._replace(pauses=pauses), Kind.STARVED).text == (
        "corosync was not scheduled for up to 1200 ms, 2 times in 10 minutes"
    )
    assert not found(WELL._replace(pauses=pauses[2:]), Kind.STARVED)
    assert not found(WELL._replace(pauses=None), Kind.STARVED)


def test_a_link_that_is_down() -> None:
    one_left = changed(TWO, links=(link(0, TWO), link(1, TWO)._replace(connected=False)))
    alarm = only(one_left, Kind.LINK)
    assert (alarm.severity, alarm.text) == (Severity.WARNING, "link 1 to n2 is down; 1 other left")
    assert "10.1.0.1 to 10.1.0.2" in alarm.todo
    none_left = changed(TWO, links=(link(0, TWO)._replace(connected=False),))
    assert only(none_left, Kind.LINK).severity is Severity.CRITICAL


def test_a_link_that_flaps_is_known_to_who_watches() -> None:
    samples = LinkSamples()
    for downs in range(FLAPS + 1):
        samples.take(changed(TWO, links=(link(0, TWO)._replace(downs=10 + downs),)), 100.0 + downs)
    assert samples.flaps() == {(TWO, 0): FLAPS}
    received = alarms(WELL, NOW, samples.flaps())
    assert [alarm.text for alarm in received] == ["link 0 to n2 is flapping: it failed 3 times in 10 minutes"]
    samples.take(changed(TWO, links=(link(0, TWO)._replace(downs=0),)), 104.0)
    assert samples.flaps() == {(TWO, 0): FLAPS}
    samples.take(changed(TWO, links=(link(0, TWO)._replace(downs=0),)), 105.0 + FLAP_S)
    assert samples.flaps() == {}


def test_latencies_are_remembered_once_a_second() -> None:
    samples = LinkSamples()
    for at, latency in ((0.0, 100), (0.5, 200), (1.0, 300)):
        samples.take(changed(TWO, links=(link(0, TWO, latency),)), at)
    samples.take(changed(TWO, links=(link(0, TWO)._replace(connected=False),)), 2.0)
    assert samples.latencies((TWO, 0)) == (100, 300, None)
    assert samples.latencies((NodeId(9), 0)) == ()


def test_a_latency_outlier_is_one_among_its_like() -> None:
    slow = changed(TWO, links=(link(0, TWO, 300), link(1, TWO, 40_000)))
    assert only(slow, Kind.LATENCY).text == "link 1 to n2 takes 40.0 ms, the links' median is 0.3 ms"
    nobody_suffers = changed(TWO, links=(link(0, TWO, 300), link(1, TWO, 2_900)))
    assert not found(nobody_suffers, Kind.LATENCY)
    everything = tuple(
        node._replace(links=tuple(each._replace(latency_us=40_000) for each in node.links)) for node in WELL.nodes
    )
    assert not found(WELL._replace(nodes=everything), Kind.LATENCY)


@pytest.mark.parametrize(
    ("rows", "text"),
    [
        ({TWO: (ONE,)}, "ONE WAY: n2 does not hear n3, which hears n2"),
        ({TWO: (ONE,), THREE: (ONE,)}, "CUT: n2 and n3 do not hear each other, though others hear both"),
        ({ONE: (TWO,), THREE: None}, "n1 does not hear n3, though others do"),
    ],
)
def test_partial_cuts_stand_out(rows: dict[NodeId, tuple[NodeId, ...] | None], text: str) -> None:
    assert only(with_reachability(rows), Kind.CUT).text == text


def test_a_node_that_nobody_hears_is_no_partial_cut() -> None:
    assert not found(with_reachability({ONE: (TWO,), TWO: (ONE,), THREE: None}), Kind.CUT)
    assert not found(with_reachability({ONE: None, TWO: None, THREE: None}), Kind.CUT)


def test_a_daemon_that_is_not_heard() -> None:
    silent = changed(TWO, role=None, reason="its corolistener was not heard for 9 s", eligible=None)
    assert only(silent, Kind.DAEMON).text == "n2: its corolistener was not heard for 9 s"
    assert not found(changed(TWO, silent, status=NodeStatus.LEFT), Kind.DAEMON)


def test_a_daemon_that_is_missing_here_is_missed_only_where_one_is_wanted() -> None:
    without = WELL._replace(mastership=None, gaps=(MissingData("roles", "no corolistener runs on this node"),))
    assert only(without, Kind.DAEMON).node == ONE
    bare = without._replace(nodes=tuple(node._replace(prio=None, role=None) for node in without.nodes))
    assert alarms(bare, NOW) == ()
    silent = bare._replace(gaps=(MissingData("corolistener", "corolistener does not answer"),))
    assert only(silent, Kind.DAEMON).text == "corolistener does not answer"


@pytest.mark.parametrize(("skew_ms", "text"), [(61_000, "61.0 s ahead of"), (-1_000, "1.0 s behind")])
def test_clocks_that_differ(skew_ms: int, text: str) -> None:
    assert text in only(changed(TWO, skew_ms=skew_ms), Kind.CLOCK).text
    assert not found(changed(TWO, skew_ms=999), Kind.CLOCK)


def test_a_late_lease() -> None:
    assert SERVED.lease is not None
    assert only(served(lease=SERVED.lease._replace(age_ms=1001)), Kind.LEASE).node == ONE
    assert not found(served(lease=SERVED.lease._replace(age_ms=1000)), Kind.LEASE)


def test_nobody_is_master() -> None:
    assert only(served(master=None, lease=None), Kind.MASTER).text.startswith("nobody serves 10.0.0.100: n2: ")
    keeps = changed(ONE, served(master=None), eligible=False, reason="suspended by an operator", role=Role.SUSPENDED)
    assert only(keeps, Kind.MASTER).text == "nobody serves 10.0.0.100: n1 may not (suspended by an operator)"
    assert not found(keeps._replace(quorate=False), Kind.MASTER)


def test_a_manager_that_does_not_answer() -> None:
    trying = changed(ONE, served(master=None), reason="being promoted: check the ports", role=Role.SLAVE)
    alarm = only(trying, Kind.SERVICE)
    assert alarm.text == (
        "nobody serves 10.0.0.100: n1 takes over, and is not ready yet (being promoted: check the ports)"
    )
    assert "m.service" in alarm.todo


def test_nobody_could_take_over() -> None:
    idle = changed(THREE, changed(TWO, eligible=False, reason="priority 0"), eligible=None, reason="")
    assert only(idle, Kind.FAILOVER).text == "no other node could be master now (n2: priority 0; n3: it is not known)"
    two = WELL._replace(nodes=WELL.nodes[:2])
    assert only(two, Kind.FAILOVER).text.startswith("with two voters")
    witness = changed(THREE, votes=0)
    assert only(witness, Kind.FAILOVER).text.startswith("with two voters")


def test_a_majority_that_needs_the_quorum_device() -> None:
    device = Qdevice("net", 1, alive=True, casts_vote=True)
    parted = changed(TWO, LEFT, status=NodeStatus.LEFT)._replace(qdevice=device)
    assert any("quorum device" in alarm.text for alarm in found(parted, Kind.FAILOVER))
    assert not found(WELL._replace(qdevice=device), Kind.FAILOVER)


def test_a_quorum_device_that_does_not_vote_says_at_which_end_to_look() -> None:
    device = Qdevice("Qdevice", 1, alive=True, casts_vote=False, server="10.0.0.9:5403", server_state="Connect failed")
    for state, text, todo in (
        (device, "casts no vote: it has no connection to 10.0.0.9:5403", "does corosync-qnetd run there?"),
        (device._replace(server_state=""), "casts no vote", "does corosync-qnetd run there?"),
        (device._replace(server_state="Connected"), "casts no vote", "corosync-qdevice-tool -s -v says why"),
        (device._replace(alive=False), "has stopped answering on this node", "systemctl restart corosync-qdevice"),
        (device._replace(alive=False, registered=False), "does not run on this node", "enable --now corosync-qdevice"),
    ):
        [alarm] = [one for one in found(WELL._replace(qdevice=state), Kind.QUORUM) if one.code == "quorum.device"]
        assert alarm.text == f"the quorum device {text}"
        assert alarm.todo.endswith(todo)


def test_a_token_that_is_lost_or_slow_and_messages_that_are_sent_again() -> None:
    samples = LinkSamples()
    well = WELL._replace(token=Token(3650, 47, 5, 1000))
    for at, token in ((100.0, well.token), (101.0, Token(3650, 47, 6, 1000 + MANY_RETRANSMITS))):
        samples.take(well._replace(token=token), at)
    assert samples.flaps() == {LOSSES: 1, RETRANSMITS: MANY_RETRANSMITS}
    assert alarms(well, NOW) == ()
    lost, again = alarms(well, NOW, samples.flaps())
    assert (lost.code, lost.text) == ("token.lost", "the token was lost once in 10 minutes")
    assert (again.code, f"send {MANY_RETRANSMITS} messages again" in again.text) == ("token.retransmits", True)
    missing = changed(THREE, well, status=NodeStatus.LEFT)
    assert "token.lost" not in {alarm.code for alarm in alarms(missing, NOW, {LOSSES: 1})}, "the lost node says why"
    assert "token.lost" in {alarm.code for alarm in alarms(missing, NOW, {LOSSES: 2})}
    slow = only(WELL._replace(token=Token(1000, 500, 0, 0)), Kind.TOKEN)
    assert slow.text == "the token takes 500 ms to come round, and is given up after 1000 ms"


def test_what_the_daemon_has_found() -> None:
    snapshot = served(
        alarms=(Trouble("a promotion failed", "start the manager", code="PROMOTION"), Trouble("something new")),
        warnings=(
            Trouble("not safe against a frozen process", code="NO_DEAD_MAN"),
            Trouble("no guard", code="NO_GUARD"),
            Trouble("link 1 is not usable: no such address", code="NETWORK"),
        ),
    )
    assert [alarm.severity for alarm in found(snapshot, Kind.LISTENER)] == [Severity.CRITICAL] * 2 + [Severity.WARNING]
    assert "service's unit" in found(snapshot, Kind.LISTENER)[0].todo
    assert [alarm.code for alarm in found(snapshot, Kind.LISTENER)] == [
        "corolistener.promotion",
        "corolistener",
        "corolistener.network",
    ]
    assert only(snapshot, Kind.DEAD_MAN).severity is Severity.WARNING
    assert only(snapshot, Kind.GUARD).todo.startswith("systemctl start corolistener-guard")


@pytest.mark.parametrize("code", ["NO_DEAD_MAN", "NO_GUARD", "NO_SYSTEMD", "SERVICE_CHECK", "NETWORK"])
def test_a_warning_is_the_same_warning_on_every_node(code: str) -> None:
    warnings = (Trouble("something is unsafe", code=code),)
    nodes = tuple(node._replace(alarms=warnings) if node.nodeid == TWO else node for node in WELL.nodes)
    [own], [told] = alarms(served(warnings=warnings), 0), alarms(WELL._replace(nodes=nodes), 0)
    assert (told.severity, told.code, told.node) == (Severity.WARNING, own.code, TWO)
    assert (own.text, told.text) == ("n1: something is unsafe", "n2: something is unsafe")
    assert told.todo == f"there: {own.todo}"


def waiting(waits_for: WaitsFor, until: float | None = None, why: str = "") -> Snapshot:
    by_hand = waits_for not in BY_ITSELF
    return WELL._replace(
        vm_summary=VmSummary(3, (Wait(TWO, reasons.sentence(waits_for.value), until, why, by_hand),), (), ())
    )


@pytest.mark.parametrize("waits_for", list(WaitsFor))
def test_what_recovery_waits_for(waits_for: WaitsFor) -> None:
    """Critical is what does not pass by itself."""
    alarm = only(waiting(waits_for), Kind.RECOVERY)
    by_hand = waits_for not in (WaitsFor.AGENT, WaitsFor.RETRY, WaitsFor.WATCHDOG)
    assert (alarm.severity is Severity.CRITICAL, "coroctl confirm-dead n2" in alarm.todo) == (by_hand, by_hand)
    text = f"n2 is lost, and its VMs wait for {reasons.sentence(waits_for.value)}"
    if by_hand:
        why = reasons.sentence(waits_for.value).removeprefix("confirm-dead: ")
        text = f"n2 is lost; until you confirm that it is off, its VMs wait ({why})"
    assert (alarm.text, alarm.node) == (text, TWO)


def test_the_wait_counts_down_and_says_what_went_wrong() -> None:
    assert only(waiting(WaitsFor.WATCHDOG, NOW + 12), Kind.RECOVERY).text.endswith("to expire, 12 s more")
    failed = only(waiting(WaitsFor.RETRY, NOW - 1, "no route"), Kind.RECOVERY)
    assert failed.text.endswith("the next fencing attempt, 0 s more (no route)")
    assert (failed.severity, "coroctl fence test n2" in failed.todo) == (Severity.CRITICAL, True)


@pytest.mark.parametrize("alarm", list(EstateAlarm))
def test_every_alarm_about_machines_has_a_remedy(alarm: EstateAlarm) -> None:
    snapshot = WELL._replace(vm_summary=VmSummary(3, (), (), (Trouble(alarm.value, "2", TWO, alarm.name),)))
    if alarm is EstateAlarm.NOT_RECOVERED:  # what recovery waits for says more
        assert alarm.name == machine_alarms.NOT_RECOVERED
        assert not found(snapshot, Kind.VMS)
    else:
        shown = only(snapshot, Kind.VMS)
        assert (shown.text, shown.todo) == (f"{alarm.value}: n2", machine_alarms.ADVICE[alarm.name])


def test_every_alarm_of_the_daemon_has_a_remedy() -> None:
    assert ADVICE.keys() == {alarm.name for alarm in DaemonAlarm}


def test_a_node_that_cannot_vote_is_an_alarm_and_no_reserve() -> None:
    assert WELL.can_lose == 1
    deaf = changed(THREE, can_vote=False, eligible=False, reason="it cannot store its state")
    assert (deaf.votes_can_lose, deaf.can_lose) == (1, 0)
    [alarm] = alarms(deaf, NOW)
    assert (alarm.severity, alarm.kind, alarm.node) == (Severity.CRITICAL, Kind.FAILOVER, THREE)
    assert alarm.text == "n3 cannot vote for a master, nor be one: it cannot store its state"


def test_without_a_successor_no_node_can_be_lost() -> None:
    alone = WELL._replace(nodes=tuple(node._replace(eligible=node.nodeid == ONE) for node in WELL.nodes))
    assert (alone.votes_can_lose, alone.can_lose) == (1, 0)


def test_a_takeover_that_waits_names_the_former_master_and_nothing_else() -> None:
    waits, mastership = Trouble(f"{DaemonAlarm.TAKEOVER.value}: 1", code="TAKEOVER"), WELL.mastership
    assert mastership is not None
    for snapshot in (
        WELL._replace(mastership=mastership._replace(master=None, alarms=(waits,))),
        changed(TWO, alarms=(waits,))._replace(mastership=mastership._replace(master=None)),
    ):
        [alarm] = [one for one in alarms(snapshot, NOW) if one.kind in (Kind.MASTER, Kind.SERVICE, Kind.LISTENER)]
        assert alarm.text.startswith("nobody serves 10.0.0.100: the next master waits until n1 has confirmed its stop")
        assert "if n1 surely has no power" in alarm.todo
        assert to_json(alarm)["former_masters"] == [ONE]


def test_a_holder_whose_service_has_not_surely_ended_is_why_nobody_serves() -> None:
    trouble, mastership = Trouble(DaemonAlarm.NOT_ENDED.value, code="NOT_ENDED"), WELL.mastership
    assert mastership is not None
    for snapshot in (
        WELL._replace(mastership=mastership._replace(master=None, alarms=(trouble,))),
        changed(ONE, alarms=(trouble,))._replace(local=TWO, mastership=mastership._replace(master=None)),
    ):
        alarm = only(snapshot, Kind.MASTER)
        assert alarm.text == "nobody serves 10.0.0.100: no node may start the service until n1 has confirmed its end"
        assert "reset that node" in alarm.todo


@pytest.mark.parametrize(
    ("version", "manager", "todo"),
    [
        (8, None, "corosync.conf has been updated since: systemctl reset-failed corosync"),
        (7, None, "corolistener fetches the file; if it cannot, coroctl events says why"),
        (7, Manager("Proxmox VE", ()), "copy corosync.conf from a node that runs"),
    ],
)
def test_a_corosync_that_exited_for_an_old_file(version: int, manager: Manager | None, todo: str) -> None:
    down = WELL._replace(
        availability=Availability.DOWN,
        reason="its last error: Received config version (8) is different than my config version (7)! Exiting",
        configuration=Configuration("corosync.conf", None, version, ""),
        manager=manager,
    )
    assert only(down, Kind.COROSYNC).todo.startswith(todo)
