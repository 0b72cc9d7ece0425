"""The master dies while it recovers another node's machines: the next one completes it. Five nodes, for a majority."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.fencing import fencing
from coroctl.lab.fencing.fencing import Mode
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.vms.vm_cluster import RECOVERED_S, VmCluster

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(nodes=5, token_ms=1000, vms=10, fencing="agent")


def test_the_master_dies_while_it_fences(cluster: Cluster) -> None:
    vm_cluster = VmCluster(cluster)
    vm_cluster.make_whole()
    cluster.checker.mark()
    master, marks = cluster.wait_master(), cluster.marks()
    victim = next(name for name in cluster.lab.names if name != master and vm_cluster.of(name))
    names = (*vm_cluster.of(victim), *vm_cluster.of(master))
    cluster.lab.treat(victim, Mode.SLOW)
    cluster.lab.kill(victim)
    cluster.wait_line(master, "fencing", since=marks, timeout_s=60)
    cluster.lab.kill(master)
    assert not cluster.lines(master, "node-failed", since=marks)
    cluster.checker.prove(f"{master} was switched off while it fenced {victim}")
    vm_cluster.wait_elsewhere(names, victim, 2 * RECOVERED_S)
    print(vm_cluster.wait_told("node-failed", without=master, since=marks))
    print("\n".join(fencing.log(cluster.lab.plan)))
    for name in (victim, master):
        cluster.lab.start(name)
        vm_cluster.wait_nothing_of(names, name)
    vm_cluster.finish(names, victim)
