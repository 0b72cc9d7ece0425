"""Nodes that boot after a power failure are not fenced by those that were faster."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.catalogue import reasons
from coroctl.lab.fencing import fencing
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.vms.vm_cluster import VmCluster

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants"), pytest.mark.timeout(400)]

LATER_S = 20


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, vms=3, fencing="agent", lose_unsynced=True)


def test_two_of_three_nodes_lose_power_and_one_boots_20_s_later(cluster: Cluster) -> None:
    lab, vm_cluster = cluster.lab, VmCluster(cluster)
    vm_cluster.make_whole()
    cluster.checker.mark()
    early, (late, names) = cluster.wait_master(), vm_cluster.victim()
    [survivor] = set(lab.names) - {early, late}
    lab.kill(early)
    lab.kill(late)
    cluster.checker.prove(f"{early} and {late} were switched off")
    lab.until(lambda: not lab.snapshot(survivor)["corosync"]["quorate"], 60, f"{survivor} to lose quorum")
    lab.start(early)
    cluster.checker.watch(LATER_S)
    assert reasons.sentence("boot-grace") in lab.ask(survivor, "coroctl", "vms").stdout
    lab.start(late)
    cluster.settle()
    vm_cluster.make_whole()
    assert not [line for line in fencing.log(lab.plan) if ": off " in line]
    assert all(vm_cluster.runs_on(name) == {late} for name in names)
    cluster.finish()
