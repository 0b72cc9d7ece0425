"""What the verdict says during a pause."""

import pytest

from coroctl.analysis.alarms import State, alarms, all_alarms, judge
from coroctl.analysis.alarms.verdict import CRITICAL, WARNING, code_of
from coroctl.model import ServicePause, Trouble
from coroctl.words import clock
from tests.alarms.build import NOW, THREE, TWO, WELL, changed

REFUSED = (Trouble("port 80: connection refused", code="UNREACHABLE"),)
UNREACHABLE = changed(TWO, changed(THREE, WELL, alarms=REFUSED), alarms=REFUSED)


def paused(snapshot, problem, **more):
    pause = ServicePause("ann on n2", "migration", int(NOW) + 600, problem)
    return snapshot._replace(mastership=snapshot.mastership._replace(pause=pause, **more))


@pytest.mark.parametrize(
    ("snapshot", "state"),
    [
        (paused(WELL, ""), State.AT_RISK),
        (paused(WELL, "app.service is stopped"), State.DOWN),
        (paused(UNREACHABLE, "app.service is stopped"), State.DOWN),
        (paused(UNREACHABLE, ""), State.DOWN),
    ],
)
def test_one_warning_says_who_why_and_until_when(snapshot, state):
    found = alarms(snapshot, NOW)
    verdict = judge(snapshot, found)
    code = "manager.down-in-pause" if state is State.DOWN else "manager.paused"
    assert ([alarm.code for alarm in found], code_of(found), verdict.state) == ([code], WARNING, state)
    assert "manager.paused" in {alarm.code for alarm in all_alarms(snapshot, NOW)}
    assert f"until {clock(NOW + 600)} by ann on n2 (migration)" in verdict.reason
    assert ("serves" in verdict.reason) is (state is State.AT_RISK)


def test_ignoring_the_pause_does_not_hide_an_outage():
    snapshot = paused(WELL, "app.service is stopped")
    kept = [alarm for alarm in all_alarms(snapshot, NOW) if alarm.code != "manager.paused"]
    assert (code_of(kept), judge(snapshot, kept).state) == (WARNING, State.DOWN)


def test_other_faults_stay_critical():
    snapshot = paused(WELL, "app.service is stopped", alarms=(Trouble("disk full", code="STORE"),))
    found = alarms(snapshot, NOW)
    assert (code_of(found), judge(snapshot, found).state) == (CRITICAL, State.DOWN)
