"""A master whose service fails when no restart is left."""

from __future__ import annotations

import pytest

from coroctl.decision.actions import Step
from coroctl.decision.events import ServiceLost
from coroctl.model import NodeId
from coroctl.sim.clock import MS, SECOND
from tests.schedules.scenario import build, parse


@pytest.mark.parametrize(("hung", "step"), [(False, Step.STOP_SERVICE), (True, Step.KILL_SERVICE)])
def test_it_hands_over_as_soon_as_the_service_has_ended(hung: bool, step: Step) -> None:
    cluster = build(parse("cluster nodes=3 prios=30,20,10"))
    master, standby = cluster.sim_nodes[NodeId(1)], cluster.sim_nodes[NodeId(2)]
    for second in (8, 9, 10):
        cluster.run(second * SECOND)
        assert master.service_runs
        master.deliver(ServiceLost("no answer", hung=hung))
    assert master.state is not None
    assert master.state.role_change.steps[0] is step
    cluster.run(10 * SECOND + 400 * MS)
    assert (master.service_runs, standby.service_runs) == (False, True)
    assert cluster.checker.violations == []
