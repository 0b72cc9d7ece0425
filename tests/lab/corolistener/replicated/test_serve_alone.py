"""The only surviving node serves a database, from its own copy or from a shared disk, and recovers VMs."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker.checker import Checker
from tests.checker.client import Client
from tests.lab.corolistener.cluster import Cluster
from tests.lab.corolistener.replicated.test_faults import must_be_safe
from tests.lab.corolistener.replicated.writers import Writers
from tests.lab.corolistener.survivor import WAIT_S, alarms, bring_back, once_accepted, replace
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(1200)]


def wait_synchronous(lab, name):
    def is_synchronous():
        seen = lab.snapshot(name)
        copies = [(node["replica"]["lag_bytes"], node["replica"]["stale"]) for node in seen["nodes"]]
        return copies == [(0, "off")] * 3 and seen["mastership"]["replica_sync"] == 1

    lab.until(is_synchronous, WAIT_S, "three current copies")


def test_a_standby_accepts_writes_alone_and_is_synchronous_again_with_three_nodes(make_lab):
    lab = make_lab(Wanted(listener=True, lease_ms=2000, service="postgresql-replicated"))
    with Checker(lab) as checker, Client(lab.plan) as client, Writers(lab, client) as writers:
        master = writers.wait_rows().node
        other, survivor = (name for name in lab.names if name != master)
        wait_synchronous(lab, survivor)
        lab.kill(other)
        writers.wait_rows()  # The survivor acknowledges these, so it has every commit.
        lab.kill(master)
        assert f"last known master: {master}" in once_accepted(lab, survivor, "serve-alone", master, other)
        assert writers.wait_rows().node == survivor

        bring_back(lab, survivor, master, other)
        replace(lab, survivor, master)
        lab.until(lambda: "failover.two-voters" in alarms(lab, survivor), 60, "the alarm about two voters")
        replace(lab, survivor, other)
        wait_synchronous(lab, survivor)
        lab.kill(survivor)
        successor = writers.wait_rows(not_on=survivor).node
        checker.report().must_be_clean()
    must_be_safe(lab, writers, successor)


@pytest.mark.long(piece="variants")
def test_the_survivor_mounts_the_shared_disk_and_starts_the_vms(make_lab):
    lab = make_lab(Wanted(listener=True, lease_ms=2000, service="postgresql", vms=3, adopt=True))
    with Checker(lab) as checker:
        cluster = Cluster(lab, checker)
        master = cluster.settle(WAIT_S)
        other, survivor = (name for name in lab.names if name != master)
        lab.kill(master, other)
        once_accepted(lab, survivor, "serve-alone", master, other)

        def running(name):
            return lab.run(name, "virsh", "list", "--name", "--state-running").split()

        lab.until(lambda: len(running(survivor)) == 3, WAIT_S, "all VMs")
        bring_back(lab, survivor, master, other)
        twice = running(master) + running(other)
        must_hold(not twice, f"the lost nodes run {twice}, as {survivor} does")
        assert cluster.wait_holder() == survivor
        checker.report().must_be_clean()
