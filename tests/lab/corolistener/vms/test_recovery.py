"""The VMs of a failed node are recovered elsewhere, and no VM ever runs on two nodes.

The fence agent's power switch is the lab's; what the machines write is the proof of where they ran.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.fencing import fencing
from coroctl.lab.fencing.fencing import Mode
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.vms.vm_cluster import RECOVERED_S, VmCluster
from tests.lab.marks import VARIANT
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough, pytest.mark.timeout(400)]

LONG = pytest.mark.long(piece="repetitions")
QEMU = "/usr/bin/qemu-system-x86_64"


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, vms=6, fencing="agent")


@pytest.fixture
def vm_cluster(cluster: Cluster) -> Iterator[VmCluster]:
    """All machines are managed and run, each somewhere; the power switch works, and every node fences."""
    for name in cluster.lab.names:
        cluster.lab.treat(name, Mode.OK)
    vm_cluster = VmCluster(cluster)
    vm_cluster.make_whole()
    cluster.checker.mark()
    yield vm_cluster
    print("\n".join(fencing.log(cluster.lab.plan)))


def must_not_run_elsewhere(vm_cluster: VmCluster, names: tuple[str, ...], unfenced: str) -> None:
    others = {node for name in names for node in vm_cluster.where(name)} - {unfenced}
    must_hold(not others, f"VMs of {unfenced}, which was not fenced, run on {sorted(others)}")


def test_a_node_dies_and_its_machines_run_elsewhere(vm_cluster: VmCluster) -> None:
    """The history has the times of detection, fence and start; the node returns and resumes nothing."""
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    cluster.lab.kill(victim)
    cluster.checker.prove(f"{victim} was switched off")
    vm_cluster.wait_elsewhere(names, victim)
    for event in ("node-lost", "fencing", "fenced", "node-failed", "machine-granted", "recovered"):
        print(vm_cluster.wait_told(event, without=victim, since=marks))
    cluster.lab.start(victim)
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


@pytest.mark.parametrize("how", [pytest.param("cut off", marks=LONG), "frozen"])
def test_a_node_that_only_seems_dead_is_switched_off_first(vm_cluster: VmCluster, how: str) -> None:
    cluster, (victim, names) = vm_cluster.cluster, vm_cluster.victim()
    if how == "frozen":
        cluster.checker.freeze_until_off(victim)
    else:
        cluster.lab.isolate(victim)
    vm_cluster.wait_elsewhere(names, victim)
    must_hold(not cluster.lab.is_on(victim), f"the VMs of {victim} run elsewhere, although it is still on")
    cluster.checker.prove(f"{victim} was {how}, and then off")
    cluster.lab.heal()
    cluster.lab.start(victim)
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


@VARIANT
def test_a_node_thaws_before_its_agent_has_an_answer(vm_cluster: VmCluster) -> None:
    """The agent hangs; what was frozen goes on, and its machines stay where they are."""
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    cluster.lab.treat(victim, Mode.HANG)
    with cluster.checker.frozen(victim):
        vm_cluster.wait_told("fencing-failed", without=victim, since=marks)
        must_not_run_elsewhere(vm_cluster, names, victim)
        assert not any(vm_cluster.where(name) for name in names)
    cluster.lab.treat(victim, Mode.OK)
    vm_cluster.make_whole()
    print(names, {name: vm_cluster.where(name) for name in names}, cluster.lab.is_on(victim))
    cluster.finish()


@VARIANT
@pytest.mark.parametrize("mode", [Mode.FAIL, Mode.HANG, Mode.DEAF])
def test_an_agent_that_has_not_switched_it_off_recovers_nothing(vm_cluster: VmCluster, mode: Mode) -> None:
    """Until it does."""
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    cluster.lab.treat(victim, mode)
    cluster.lab.isolate(victim)
    cluster.checker.prove(vm_cluster.wait_told("fencing-failed", without=victim, since=marks))
    cluster.checker.watch(10)
    must_not_run_elsewhere(vm_cluster, names, victim)
    vm_cluster.wait_told("alarm", "not recovered", without=victim, since=marks)
    cluster.lab.treat(victim, Mode.OK)
    vm_cluster.wait_elsewhere(names, victim, 2 * RECOVERED_S)
    cluster.lab.heal()
    cluster.lab.start(victim)
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


def test_an_agent_that_lies(vm_cluster: VmCluster) -> None:
    """The node lives, and was paused by its own loss of quorum: nothing runs twice, also when it comes back."""
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    cluster.lab.treat(victim, Mode.LIE)
    cluster.lab.isolate(victim)
    vm_cluster.wait_elsewhere(names, victim)
    cluster.checker.prove(vm_cluster.wait_told("fenced", without=victim, since=marks))
    assert cluster.lab.is_on(victim)
    cluster.lab.heal()
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


def test_without_fencing_nothing_is_recovered_until_confirm_dead(vm_cluster: VmCluster) -> None:
    cluster, (victim, names) = vm_cluster.cluster, vm_cluster.victim()
    former = cluster.edit(lambda text: text.replace("fencing: agent", "fencing: none"))
    try:
        vm_cluster.wait_loaded("fencing: none")
        cluster.lab.kill(victim)
        cluster.lab.wait(f"{victim}=left")
        cluster.checker.watch(20)
        must_not_run_elsewhere(vm_cluster, names, victim)
        assert not any(vm_cluster.where(name) for name in names)
        cluster.checker.prove(f"{victim} was off, and its machines were silent")
        assert vm_cluster.order("confirm-dead", victim)
        vm_cluster.wait_elsewhere(names, victim)
        cluster.lab.start(victim)
        vm_cluster.wait_nothing_of(names, victim)
        vm_cluster.finish(names, victim)
    finally:
        cluster.make_whole()
        cluster.edit(lambda _: former)


def test_a_stopped_daemon_recovers_nothing(vm_cluster: VmCluster) -> None:
    """Nor does a node whose daemon was stopped first, whatever becomes of its corosync."""
    cluster, (victim, names) = vm_cluster.cluster, vm_cluster.victim()
    asked = len(fencing.log(cluster.lab.plan))
    cluster.lab.run(victim, "systemctl", "stop", "corolistener", timeout_s=60)
    cluster.lab.run(victim, "systemctl", "stop", "corosync", timeout_s=60)
    cluster.lab.wait(f"{victim}=left")
    cluster.checker.prove(f"corolistener and corosync on {victim} were stopped")
    cluster.checker.watch(20)
    assert all(vm_cluster.runs_on(name) == {victim} for name in names)
    assert [line for line in fencing.log(cluster.lab.plan)[asked:] if ": status " not in line] == []
    cluster.make_whole()
    vm_cluster.make_whole()
    assert all(vm_cluster.runs_on(name) == {victim} for name in names)
    cluster.finish()


@VARIANT
def test_a_machine_that_starts_nowhere_is_an_alarm_until_it_does(vm_cluster: VmCluster) -> None:
    cluster, (victim, names), marks = vm_cluster.cluster, vm_cluster.victim(), vm_cluster.cluster.marks()
    others = [name for name in cluster.lab.names if name != victim]
    for name in others:
        cluster.lab.run(name, "mount", "--bind", "/bin/false", QEMU)
    try:
        cluster.lab.kill(victim)
        for name in names:
            vm_cluster.wait_told("alarm", "could start", f"about={name}", "failed on node", without=victim, since=marks)
        cluster.checker.prove(f"qemu could be started on none of {', '.join(others)}")
        assert not any(vm_cluster.where(name) for name in names)
    finally:
        for name in others:
            cluster.lab.run(name, "umount", QEMU)
    vm_cluster.wait_elsewhere(names, victim)
    cluster.lab.start(victim)
    vm_cluster.wait_nothing_of(names, victim)
    vm_cluster.finish(names, victim)


def test_a_node_that_is_shut_down_as_a_whole_is_recovered_without_its_agent(vm_cluster: VmCluster) -> None:
    """D3, with `on_clean_stop: recover`."""
    cluster, (victim, names) = vm_cluster.cluster, vm_cluster.victim()
    former = cluster.edit(lambda text: text.replace("fencing: agent", "fencing: agent\n  on_clean_stop: recover"))
    try:
        vm_cluster.wait_loaded("on_clean_stop: recover")
        asked = len(fencing.log(cluster.lab.plan))
        cluster.lab.run(victim, "systemctl", "--no-block", "poweroff")
        vm_cluster.wait_elsewhere(names, victim)
        assert [line for line in fencing.log(cluster.lab.plan)[asked:] if ": status " not in line] == []
        cluster.checker.prove(f"{victim} was shut down")
        until(lambda: not cluster.lab.is_on(victim), 60, f"{victim} to go off")
        cluster.lab.start(victim)
        vm_cluster.wait_nothing_of(names, victim)
        vm_cluster.finish(names, victim)
    finally:
        cluster.make_whole()
        cluster.edit(lambda _: former)
