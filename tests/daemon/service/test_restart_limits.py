"""The time limits of a requested restart. With a real systemd: tests/on_node/daemon/test_restarts.py."""

from __future__ import annotations

import pytest

from coroctl.daemon.service.restarts import Restarts
from coroctl.daemon.service.systemctl import Unit
from tests.daemon.master_configs import master_config

LIMITS = master_config(service_stop_s=20, service_start_s=30).listener
STOPPING = Unit("a", ActiveState="deactivating", Job="7")
STOPPED = Unit("a", ActiveState="inactive")
STARTING = Unit("a", ActiveState="activating", Job="7")
RUNNING = Unit("a", ActiveState="active")


def after(looks: dict[int, Unit]) -> Restarts:
    restarts = Restarts()
    for now, unit in looks.items():
        assert not restarts.overdue(now, LIMITS)
        restarts.seen(unit, now, is_new_run=unit is STARTING, was_stopped=unit is STOPPED)
    return restarts


@pytest.mark.parametrize(
    ("looks", "end", "why"),
    [
        ({0: STOPPING, 19: STOPPING}, 20, "a did not stop within 20 s"),
        ({0: STOPPING, 19: STOPPED, 38: STARTING, 67: RUNNING}, 97, "a was restarted, and did not answer within 30 s"),
        ({0: STOPPING, 19: STARTING, 48: STOPPING, 67: STARTING}, 97, "a did not start within 30 s"),
        ({0: STOPPED._replace(Id="b", Job="8"), 1: STOPPING, 20: STARTING}, 50, "a did not start within 30 s"),
        ({0: STARTING, 29: STARTING._replace(StatusText="coroctl-progress=25.0")}, 55, "a did not start within 30 s"),
        ({0: STARTING, 29: STARTING._replace(StatusText="coroctl-progress=99.0")}, 30, "a did not start within 30 s"),
    ],
    ids=["stop", "every phase", "twice", "one waits for another", "progress", "progress in the future"],
)
def test_when_the_time_is_up(looks, end, why):
    restarts = after(looks)
    assert not restarts.overdue(end - 0.1, LIMITS)
    assert restarts.overdue(end, LIMITS) == why


def test_endless_restarts_end_at_a_start():
    restarts = after({0: STARTING, 10: STARTING, 20: STARTING, 45: STOPPING, 60: STARTING})
    assert restarts.overdue(60, LIMITS) == "a was restarted 4 times, and did not answer within 50 s"


@pytest.mark.parametrize(
    "unit",
    [
        STOPPING._replace(Job=""),
        STARTING._replace(NRestarts="1"),
        STARTING._replace(SubState="auto-restart"),
        STARTING._replace(Type="oneshot", RemainAfterExit="no"),
        RUNNING._replace(ActiveState="reloading", Job="7"),
    ],
)
def test_what_begins_no_restart(unit):
    assert after({0: unit}).awaited is None


def test_only_a_later_check_of_a_running_member_completes_its_restart():
    restarts = after({0: STARTING, 5: RUNNING})
    assert restarts.answered(4, set()) == restarts.answered(6, {"a"}) == []
    assert restarts.answered(6, set()) == ["a"]
    assert restarts.awaited is None
