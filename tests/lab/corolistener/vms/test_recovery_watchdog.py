"""Machines of a node whose watchdog must have fired: the lab plays the watchdog, and switches the node off."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.fencing import fencing
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.vms.vm_cluster import RECOVERED_S, VmCluster

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, vms=6, fencing="watchdog")


@pytest.fixture
def vm_cluster(cluster: Cluster) -> VmCluster:
    """All machines are managed and run, each somewhere; every watchdog counts."""
    vm_cluster = VmCluster(cluster)
    vm_cluster.make_whole()
    cluster.checker.mark()
    return vm_cluster


@pytest.mark.parametrize("how", ["cut off", pytest.param("frozen", marks=pytest.mark.long(piece="repetitions"))])
def test_a_node_that_does_not_feed_is_off_before_its_machines_run_elsewhere(vm_cluster: VmCluster, how: str) -> None:
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    if how == "frozen":
        cluster.checker.freeze_until_off(victim, RECOVERED_S)
    else:
        cluster.lab.isolate(victim)
    until(lambda: not cluster.lab.is_on(victim), RECOVERED_S, f"the watchdog of {victim} to fire")
    assert not any(vm_cluster.where(name) for name in names)
    cluster.checker.prove(fencing.log(cluster.lab.plan)[-1])
    vm_cluster.wait_elsewhere(names, victim, 2 * RECOVERED_S)
    print(vm_cluster.wait_told("node-failed", without=victim, since=marks))
    cluster.lab.heal()
    cluster.lab.start(victim)
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


def test_a_daemon_that_is_restarted_or_stopped_costs_no_node(vm_cluster: VmCluster) -> None:
    """What is disarmed does not fire, and nothing is recovered."""
    cluster, (victim, names) = vm_cluster.cluster, vm_cluster.victim()
    cluster.lab.run(victim, "systemctl", "kill", "--kill-whom=main", "--signal=KILL", "corolistener")
    cluster.settle()
    cluster.lab.run(victim, "systemctl", "stop", "corolistener", timeout_s=60)
    cluster.checker.prove(f"corolistener on {victim} was killed, then stopped: {fencing.log(cluster.lab.plan)[-1]}")
    cluster.checker.watch(3 * fencing.WATCHDOG_S)
    assert cluster.lab.is_on(victim)
    assert all(vm_cluster.runs_on(name) == {victim} for name in names)
    cluster.make_whole()
    cluster.finish()
