"""A VM that no node can start is stopped, repaired with virsh, and started again."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.lifecycle import Wanted
from coroctl.lab.vms.vms import SHARED
from tests.lab.corolistener.vms.vm_cluster import RECOVERED_S, VmCluster
from tests.lab.marks import VARIANT

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, VARIANT, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(token_ms=1000, vms=1, adopt=True)


def test_a_vm_whose_start_fails_is_repaired_between_a_stop_and_a_start(cluster: Cluster) -> None:
    vm_cluster = VmCluster(cluster)
    vm_cluster.make_whole()
    lab = cluster.lab
    (first,) = vm_cluster.runs_on("vm1")
    image = f"{SHARED}/deleted.img"
    cluster.shell(first, f"truncate -s 1M {image} && virsh attach-disk vm1 {image} vdb --config")
    lab.until(lambda: image in lab.run(first, "coroctl", "inventory", "export"), RECOVERED_S, "the edit to be stored")
    assert vm_cluster.order("vm", "stop", "vm1")
    cluster.shell(first, f"rm {image}")

    failed = lab.ask(first, "coroctl", "vm", "start", "vm1", "--yes")
    assert failed.returncode == 1, failed
    assert image in failed.stderr
    cluster.checker.prove(failed.stderr)

    assert vm_cluster.order("vm", "stop", "vm1")
    owner = next(node.name for node in lab.plan.nodes if node.nodeid == vm_cluster.picture()["vm1"]["node"])
    cluster.shell(owner, "virsh detach-disk vm1 vdb --config")
    assert vm_cluster.order("vm", "start", "vm1")
    cluster.checker.wait_running("vm1", owner)
    cluster.finish()
