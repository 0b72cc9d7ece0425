"""A node in maintenance is expected to go offline."""

import pytest

from coroctl.analysis.alarms import Severity, alarms, all_alarms
from coroctl.model import Maintenance, NodeStatus, Stage
from tests.alarms.build import NOW, TWO, WELL, changed, link, too_long
from tests.forecast.test_ok_to_stop import cluster
from tests.proxmox_recordings import Recording, cluster_with
from tests.sources.pacemaker_cib import Cib, device, primitive

SILENT = {"role": None, "eligible": False, "heard_ms": 9000, "hears": None}
NO_LINKS = {**SILENT, "links": tuple(link(number, TWO)._replace(connected=False) for number in (0, 1))}
LEFT = {**NO_LINKS, "status": NodeStatus.LEFT, "recent_departures": 3}


@pytest.mark.parametrize("phase", [SILENT, NO_LINKS, LEFT])
def test_each_phase_of_a_power_off_is_one_warning(phase):
    snapshot = changed(TWO, maintenance=Maintenance(Stage.OUT), suspended=True, **phase)
    if phase is LEFT:
        snapshot = snapshot._replace(quorum=WELL.quorum._replace(present=2))
    [alarm] = alarms(snapshot, NOW)
    assert alarm.text.startswith("n2 is in maintenance, and ")
    assert alarm.todo.endswith("coroctl maintenance n2 --end")
    assert phase is not LEFT or alarm.text.endswith("one more failure loses quorum")
    assert {one.severity for one in all_alarms(snapshot, NOW)} == {Severity.WARNING}


@pytest.mark.parametrize(("stage", "suspended"), [(Stage.OUT, False), (Stage.QUEUED, False), (Stage.RETURNING, True)])
def test_a_node_that_is_not_out_of_service_fails_like_any_other(stage, suspended):
    snapshot = changed(TWO, maintenance=Maintenance(stage), suspended=suspended, **NO_LINKS)
    assert alarms(snapshot, NOW)[0].severity is Severity.CRITICAL


@pytest.mark.parametrize("phase", [{}, SILENT, LEFT])
@pytest.mark.parametrize("stage", [Stage.OUT, Stage.COMMAND, Stage.RETURNING])
@pytest.mark.parametrize("suspended", [True, False])
def test_no_alarm_advises_to_end_the_maintenance_of_one_node_of_a_run(stage, phase, suspended):
    snapshot = changed(TWO, maintenance=Maintenance(stage, rolling=True), suspended=suspended, **phase)
    found = all_alarms(snapshot, NOW)
    assert [alarm.todo for alarm in found if "n2 --end" in alarm.todo + alarm.step or "--end" in alarm.action] == []
    assert any("let that run go on" in alarm.todo for alarm in found)
    assert too_long(snapshot) == []


def test_a_stopped_run_is_cancelled_as_a_whole():
    [alarm] = alarms(changed(TWO, maintenance=Maintenance(Stage.OUT, rolling=True), suspended=True), NOW)
    assert alarm.todo == (
        "maintenance --all has reached n2: let that run go on or, if it has stopped, run it again"
        " or cancel it with coroctl maintenance --all --end"
    )


@pytest.mark.needs("crm_simulate")
@pytest.mark.parametrize(
    ("standby", "event", "advice"),
    [
        ("on", "--node-down=n3", "n3 is in standby: if it is being rebooted, wait until it is back"),
        ("on", "--node-fail=n3", "check power and network of n3"),
        ("off", "--node-down=n3", "check power and network of n3"),
    ],
)
def test_a_node_of_pacemaker_that_shuts_down_in_standby_is_awaited(tmp_path, standby, event, advice):
    cib = Cib(tmp_path, primitive("web") + device(), options="stonith-enabled=true")
    cib.run("crm_attribute", "--node", "n3", "--name", "standby", "--update", standby)
    cib.apply("--simulate")
    cib.apply(event)
    snapshot = cluster(3, off=(3,))._replace(manager=cib.manager())
    offline = [alarm for alarm in all_alarms(snapshot, NOW) if alarm.code in ("node", "margin")]
    assert {alarm.todo[: len(advice)] for alarm in offline} == {advice}
    assert too_long(snapshot) == []


def test_a_node_of_proxmox_that_is_off_in_maintenance_is_awaited(tmp_path):
    snapshot = cluster_with(Recording("ha-maintenance-node3-off").manager(tmp_path), off=(3,))
    [offline] = [alarm for alarm in all_alarms(snapshot, NOW) if alarm.code == "node"]
    assert offline.todo.startswith("node3 is in maintenance: if it is being rebooted, wait until it is back")
    assert too_long(snapshot) == []
