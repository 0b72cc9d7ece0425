"""The alarms about the nodes of Proxmox VE, from recordings of its real programs."""

import os
import sys
import time

import pytest

from coroctl.analysis.alarms import alarms, all_alarms, judge
from coroctl.analysis.margin import can_lose
from coroctl.analysis.proxmox_nodes import armed_nodes
from coroctl.cli.commands.check import CRITICAL, OK, WARNING
from coroctl.cli.main import main
from coroctl.model import Availability, Cause
from coroctl.sources.managers.proxmox.status import HUNG, NOT_MOUNTED
from coroctl.sources.remote.answer import Answer
from coroctl.sources.remote.views import combined
from tests.alarms.build import NOW
from tests.proxmox_recordings import Recording, cluster_with
from tests.sources.test_manager_resources import checked

DROPPED_OUT = "node3 has dropped out of /etc/pve, although corosync lists it: its pmxcfs is stopped, or in local mode"
STALE = "node3 no longer writes to /etc/pve: its pmxcfs hangs, or pve-ha-lrm has died"
LOCKED_OUT = "node3 has dropped out of /etc/pve, where root's ssh keys are kept: ssh cannot log in"
RESET = "the HA watchdog resets {} after about 60 s without quorum"


def store_ring(root, number, age_s):
    """Store a membership as corosync does. That of `cluster_with` has the number 10."""
    file = root / "var/lib/corosync/ringid_1"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(number.to_bytes(8, sys.byteorder))
    os.utime(file, (time.time() - age_s,) * 2)


def answer(node, snapshot):
    return Answer(f"node{node}", node, snapshot._replace(local=node))


def refusal(node, code):
    return Answer(f"node{node}", node, problem=Cause(code))


@pytest.mark.parametrize(
    ("scene", "expected"),
    [
        ("pmxcfs-stopped-on-node3", (CRITICAL, [DROPPED_OUT])),
        ("local-mode-on-node3", (CRITICAL, [DROPPED_OUT])),
        ("disk-was-full-on-node3", (WARNING, [STALE])),
    ],
)
def test_a_healthy_node_sees_that_another_has_dropped_out(tmp_path, scene, expected):
    code, texts = checked(cluster_with(Recording(scene).manager(tmp_path)))
    assert (code, texts) == expected


def test_a_node_in_maintenance_can_drop_out_too(tmp_path):
    assert DROPPED_OUT in checked(cluster_with(Recording("ha-maintenance-node3-off").manager(tmp_path)))[1]


def test_a_node_that_is_off_has_not_dropped_out(tmp_path):
    snapshot = cluster_with(Recording("pmxcfs-stopped-on-node3").manager(tmp_path), off=(3,))
    assert "proxmox.dropped-out" not in {alarm.code for alarm in all_alarms(snapshot, NOW)}


@pytest.mark.parametrize("mode", ["restart", "shutdown"])
def test_an_agent_that_was_stopped_on_purpose_need_not_write(tmp_path, mode):
    recording = Recording("disk-was-full-on-node3")
    recording.agent("node3", mode=mode)
    assert checked(cluster_with(recording.manager(tmp_path))) == (OK, [])


def test_with_ha_guests_a_node_that_no_longer_writes_is_critical(tmp_path):
    recording = Recording("ha-healthy")
    recording.agent("node3", age_s=60)
    [alarm] = [alarm for alarm in alarms(cluster_with(recording.manager(tmp_path)), NOW) if not alarm.is_forecast]
    assert (alarm.code, "pmxcfs" in alarm.text, "pve-cluster" in alarm.step) == ("proxmox.silent", True, True)


@pytest.mark.parametrize(
    ("scene", "ring", "age_s", "code"),
    [
        ("pmxcfs-stopped-on-node3", 10, 1, OK),
        ("pmxcfs-stopped-on-node3", 10, 25, CRITICAL),
        ("pmxcfs-stopped-on-node3", 6, 900, OK),  # corosync has been read since node3 joined, but not /etc/pve.
        ("disk-was-full-on-node3", 10, 45, OK),
        ("disk-was-full-on-node3", 10, 75, WARNING),
    ],
)
def test_a_node_has_some_time_after_it_has_joined(tmp_path, scene, ring, age_s, code):
    store_ring(tmp_path, ring, age_s)
    assert checked(cluster_with(Recording(scene).manager(tmp_path)))[0] == code


@pytest.mark.parametrize(("age_s", "code"), [(4, OK), (25, CRITICAL)])
def test_pmxcfs_has_some_time_for_a_restart(tmp_path, age_s, code):
    recording = Recording("pmxcfs-stopped-on-node3")
    recording.agent("node3", age_s=age_s)
    assert checked(cluster_with(recording.manager(tmp_path)))[0] == code


@pytest.mark.parametrize(("joined_s", "state"), [(20, "idle"), (90, "silent")])
def test_a_node_without_guests_has_some_time_to_start_its_agent(tmp_path, joined_s, state):
    recording = Recording("ha-healthy")
    recording.agent("node3", age_s=900)
    with recording.editing("ha/manager_status") as status:
        status["service_status"]["ct:102"]["node"] = "node1"
    store_ring(tmp_path, 10, joined_s)
    assert recording.manager(tmp_path).state_of(3) == state


def test_a_maintenance_leads_to_the_action_that_ends_it(tmp_path):
    snapshot = cluster_with(Recording("ha-maintenance-on-node3").manager(tmp_path))
    [alarm] = [alarm for alarm in alarms(snapshot, NOW) if alarm.code == "proxmox.maintenance"]
    assert (alarm.action, alarm.todo) == ("resume", "when its maintenance is over: coroctl resume node3")


@pytest.fixture
def local_mode(tmp_path):
    recording = Recording("local-mode-on-node3", "node3")
    (tmp_path / "node3/etc/corosync").mkdir(parents=True)
    (tmp_path / "node3/etc/corosync/corosync.conf").write_text("totem {\n}\n")
    return recording


def test_a_node_knows_that_it_is_in_local_mode(tmp_path, local_mode):
    snapshot = cluster_with(local_mode.manager(tmp_path / "node3"))
    expected = "pmxcfs runs in local mode on this node: its /etc/pve is not shared with the cluster"
    assert (checked(snapshot), can_lose(snapshot)) == ((CRITICAL, [expected]), None)


def test_neither_a_single_node_nor_one_that_waits_for_corosync_is_in_local_mode(tmp_path, local_mode):
    assert local_mode.manager(tmp_path / "single").problems == ()
    local_mode.is_writable = False
    assert local_mode.manager(tmp_path / "node3").problems == (("read-only", ""),)


@pytest.mark.parametrize(
    ("scene", "code"),
    [
        ("pmxcfs-stopped-on-node3", "not-mounted"),
        ("disk-was-full-on-node3", "hung"),
        ("local-mode-on-node3", "local-mode"),
    ],
)
def test_over_ssh_a_nodes_own_word_explains_what_the_others_see(tmp_path, local_mode, scene, code):
    own = {"not-mounted": NOT_MOUNTED, "hung": HUNG, "local-mode": local_mode.manager(tmp_path / "node3")}[code]
    healthy = cluster_with(Recording(scene).manager(tmp_path))
    snapshot = combined([answer(3, cluster_with(own)), answer(1, healthy), answer(2, healthy)])
    assert [(alarm.code, alarm.node) for alarm in alarms(snapshot, NOW)] == [(f"proxmox.{code}", 3)]
    assert "proxmox.dropped-out" in {alarm.code for alarm in all_alarms(snapshot, NOW)}


@pytest.mark.parametrize(
    ("scene", "problem", "expected"),
    [
        ("pmxcfs-stopped-on-node3", "login-refused", [LOCKED_OUT]),
        ("disk-was-full-on-node3", "no-answer", [LOCKED_OUT]),
        (
            "pmxcfs-stopped-on-node3",
            "host-key-changed",
            [DROPPED_OUT, "node3 cannot be read, although corosync lists it: its ssh host key has changed"],
        ),
    ],
)
def test_it_explains_only_the_failures_of_ssh_that_it_can_cause(tmp_path, scene, problem, expected):
    healthy = cluster_with(Recording(scene).manager(tmp_path))
    assert checked(combined([answer(1, healthy), answer(2, healthy), refusal(3, problem)])) == (CRITICAL, expected)


def test_without_quorum_the_watchdog_is_announced_and_the_last_states_are_kept(tmp_path):
    snapshot = cluster_with(Recording("ha-no-quorum").manager(tmp_path), off=(2, 3))
    [alarm] = alarms(snapshot, NOW)
    assert (alarm.code, alarm.headline) == ("quorum", "the HA watchdog is about to reset node1: no quorum")
    assert judge(snapshot, [alarm]).reason.endswith(RESET.format("node1"))
    states = {guest.name: guest.state for guest in snapshot.manager.resources}
    assert states == {"ct:102": "unknown", "vm:100": "running", "vm:101": "running"}


def test_after_the_reset_the_old_status_announces_no_other(tmp_path):
    recording = Recording("ha-no-quorum")
    recording.agent("node1", age_s=150)
    with recording.editing("ha/manager_status") as status:
        status["timestamp"] -= 100
    [alarm] = alarms(cluster_with(recording.manager(tmp_path), off=(2, 3)), NOW)
    assert (alarm.code, "watchdog" in alarm.text) == ("quorum", False)


def test_over_ssh_the_watchdog_of_the_minority_is_announced(tmp_path):
    alone = cluster_with(Recording("ha-no-quorum").manager(tmp_path), off=(2, 3))
    others = cluster_with(Recording("ha-healthy", "node2").manager(tmp_path), off=(1,))
    found = alarms(combined([answer(1, alone), answer(2, others), answer(3, others)]), NOW)
    [partition] = [alarm for alarm in found if alarm.code == "cut.partition"]
    assert partition.text.endswith(RESET.format("node1"))


def test_a_read_only_etc_pve_despite_quorum_is_one_alarm(tmp_path):
    snapshot = cluster_with(Recording("ha-no-quorum").manager(tmp_path))
    assert ([alarm.code for alarm in alarms(snapshot, NOW)], can_lose(snapshot)) == (["proxmox.read-only"], None)


@pytest.mark.parametrize(
    ("scene", "armed"),
    [
        ("healthy", set()),
        ("ha-maintenance-on-node3", {"node1", "node2"}),
        ("ha-maintenance-stuck-on-node1", {"node1", "node2", "node3"}),
    ],
)
def test_a_node_in_maintenance_is_armed_while_it_has_guests(tmp_path, scene, armed):
    manager = Recording(scene).manager(tmp_path)
    assert armed_nodes(manager._replace(facts=())) == armed  # The HA master is armed in any case.


def test_an_empty_node_in_maintenance(tmp_path):
    snapshot = cluster_with(Recording("ha-maintenance-on-node3").manager(tmp_path))
    assert checked(snapshot) == (WARNING, ["node3 is in maintenance: HA runs no VMs on it"])


def test_a_maintenance_that_is_stuck(tmp_path):
    assert checked(cluster_with(Recording("ha-maintenance-stuck-on-node1").manager(tmp_path)))[1] == [
        "the migration of mail (vm:100) from node1 to node3 has failed, and HA keeps retrying it",
        "node1 is in maintenance, but mail (vm:100) is still on it",
    ]


def test_guests_without_ha_stay_on_a_node_in_maintenance(tmp_path):
    recording = Recording("ha-maintenance-on-node3")
    with recording.editing(".vmlist") as guests:
        guests["ids"]["200"]["node"] = "node3"
    expected = ["node3 is in maintenance, but build (vm:200) is still on it"]
    assert checked(cluster_with(recording.manager(tmp_path))) == (WARNING, expected)


def test_a_dead_nodes_guests_without_ha_are_named_but_not_its_templates(tmp_path):
    recording = Recording("ha-node2-dead-recovered")
    with recording.editing(".vmlist") as guests:
        guests["ids"]["900"]["node"] = "node2"
    assert checked(cluster_with(recording.manager(tmp_path), off=(2,)))[1] == [
        "node2 is offline, and nothing will restart build (vm:200)",
        "node2 is offline; one more failure loses quorum",
    ]


@pytest.mark.parametrize(("expected_off", "code"), [("node2", OK), ("node3", WARNING)])
def test_only_the_guests_of_a_node_that_is_expected_off_are_excused(tmp_path, monkeypatch, capsys, expected_off, code):
    snapshot = cluster_with(Recording("ha-node2-dead-recovered").manager(tmp_path), off=(2,))
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: snapshot)
    assert main(["check", "--ignore", "margin", "--expect-off", expected_off]) == code
    assert ("nothing will restart build" in capsys.readouterr().out) is (code == WARNING)


def test_guests_go_on_running_on_a_node_that_has_only_lost_corosync(tmp_path):
    others = cluster_with(Recording("ha-node2-dead-recovered").manager(tmp_path), off=(2,))
    down = others._replace(availability=Availability.DOWN, quorate=None, quorum=None, manager=None, reason="it is down")
    snapshot = combined([answer(1, others), answer(2, down), answer(3, others)])
    assert "proxmox.stranded" not in {alarm.code for alarm in all_alarms(snapshot, NOW)}
