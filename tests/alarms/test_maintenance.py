"""A node in maintenance is expected to go offline."""

import pytest

from coroctl.analysis.alarms import Severity, alarms, all_alarms
from coroctl.model import Maintenance, NodeStatus, Stage
from tests.alarms.build import NOW, TWO, WELL, changed, link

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
