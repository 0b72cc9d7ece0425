"""A stopped VM beside a node with release 0.2.0, which stores the inventory but cannot stop or start VMs."""

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.operations.test_upgrade import install, unpack
from tests.lab.corolistener.vms.vm_cluster import RECOVERED_S, VmCluster

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="packages"), pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=3000, vms=2, adopt=True)


def test_stop_and_start_are_refused_and_the_old_replica_follows(cluster, tmp_path):
    vm_cluster = VmCluster(cluster)
    vm_cluster.make_whole()
    lab = cluster.lab
    (owner,) = vm_cluster.runs_on("vm1")
    assert vm_cluster.order("vm", "stop", "vm1")
    assert "node3" not in (owner, cluster.wait_master())

    lab.run("node3", "systemctl", "stop", "corolistener", "corolistener-guard", timeout_s=60)
    install(cluster, "node3", unpack("4c0f8dc3", tmp_path))
    cluster.make_whole()
    lab.until(lambda: "vm1" in lab.ask("node3", "coroctl", "vms").stdout, RECOVERED_S, "the old release to list vm1")
    for verb, name in (("start", "vm1"), ("stop", "vm2")):
        refused = lab.ask("node1", "coroctl", "vm", verb, name, "--yes")
        assert refused.returncode == 4, refused
        assert "node3 runs an earlier release" in refused.stderr
        cluster.checker.prove(refused.stderr)

    lab.run(owner, "virsh", "start", "vm1")
    lab.until(lambda: vm_cluster.picture()["vm1"]["wanted"] == "running", RECOVERED_S, "vm1 to be protected")
    # The answer is ok only once the old replica has stored every operation so far.
    forgotten = lab.run("node3", "coroctl", "vm", "forget", "vm2", "--yes")
    assert "vm2" in forgotten
    assert "vm2-" in lab.run(cluster.wait_master(), "ls", "/var/lib/corolistener/kept")
    cluster.finish()
