"""The preflight of a move repeats what the target has found that it lacks."""

from __future__ import annotations

import pytest

from coroctl.changes import Verdict
from coroctl.daemon.preflight.inputs import Draft, Fit, Known, LookedUp, Lookup, Plan
from coroctl.daemon.preflight.preflight import run_checks
from coroctl.daemon.status.facts import DaemonFacts
from coroctl.decision.operator_requests import ChangeKind, Edit
from coroctl.decision.vms.events import Inspected
from coroctl.decision.vms.facts import facts_of
from coroctl.decision.vms.types import Notice
from coroctl.model import NodeId
from coroctl.sim.clock import SECOND
from tests.schedules.scenario import build, parse


def test_only_the_targets_warning_about_that_vm_is_shown() -> None:
    cluster = build(parse("cluster nodes=3 replicas=3\n5 guest 1 a\n6 ask 1 MACHINE_ADOPT 1 a\n"))
    cluster.run(10 * SECOND)
    lacking = cluster.sim_nodes[NodeId(2)]
    lacking.vm_core.deliver_to(lacking.incarnation, Inspected((Notice("a", "no disk"), Notice("b", "no bridge"))))
    cluster.run(2 * SECOND)
    asked = cluster.sim_nodes[NodeId(1)]
    assert asked.state is not None
    assert asked.vm_core.state is not None
    now, settings = asked.clock.read(cluster.timeline.now), asked.state.files.settings
    known = Known(asked.vm_core.state, facts_of(asked.state, now))
    for target, warnings in ((NodeId(2), ["a on node 2: no disk"]), (NodeId(3), [])):
        plan = Plan(Edit(ChangeKind.VM_MOVE, target, text="a"), target, settings, settings.identity)
        found = run_checks(
            asked.state, now, DaemonFacts("c"), plan, None, LookedUp(Draft(), Fit("", ""), Lookup()), known
        )
        assert [one.reason for one in found.checks if one.verdict is Verdict.WARN] == warnings


@pytest.mark.parametrize(
    ("vm", "seconds", "then"),
    [("a", 27, ""), ("a", 12, ""), ("d", 27, ""), ("a", 16, "13 stop 3\n")],
    ids=["warned", "early", "no room", "owner unreachable"],
)
def test_a_vm_that_may_run_elsewhere_is_moved_only_by_force(vm, seconds, then) -> None:
    adoptions = "".join(f"6.{at} ask 1 MACHINE_ADOPT 3 {name}\n" for at, name in enumerate("abcd"))
    story = f"5 guest 3 a b c d\n{adoptions}8 stop 2\n10 arrives 2 a b c d\n{then}"
    cluster = build(parse(f"cluster nodes=3 replicas=3 migration=on\n{story}"))
    cluster.run(seconds * SECOND)
    asked = cluster.sim_nodes[NodeId(1)]
    now, settings = asked.clock.read(cluster.timeline.now), asked.state.files.settings
    known = Known(asked.vm_core.state, facts_of(asked.state, now))
    plan = Plan(Edit(ChangeKind.VM_MOVE, NodeId(1), text=vm), NodeId(1), settings, settings.identity)
    found = run_checks(asked.state, now, DaemonFacts("c"), plan, None, LookedUp(Draft(), Fit("", ""), Lookup()), known)
    assert "elsewhere" in [one.name for one in found.failing(())]
    assert "elsewhere" not in [one.name for one in found.failing(("elsewhere",))]
