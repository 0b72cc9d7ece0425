"""The virtual IP's network fails or its device is missing, while the cluster's network stays up."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.conf.schema import PRIVILEGED_PORT
from coroctl.lab.lifecycle import Wanted
from tests.checker import proof
from tests.lab.corolistener.changes import change_took_s, settled_master

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

HAND_OVER_MS = 5000
LATER_S = 1.5
"""Waiting for a dead link would take 2 s or more; the next link is tried after 0.2 s."""


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    """Two networks; the address is on the first."""
    return Wanted(token_ms=1000, networks=2)


@pytest.mark.slow
def test_a_dead_first_link_holds_no_change_up(cluster: Cluster) -> None:
    """One link of the master swallows all TCP, so both slaves must fetch the new file over the other one.

    Slaves try the link that answered last. So the second link dies first: after that they surely try the first one.
    """
    master = settled_master(cluster)
    undisturbed = change_took_s(cluster, master)
    for device in ("eth1", "eth0"):
        rule = f"type filter hook input priority 0; iifname {device} tcp dport {PRIVILEGED_PORT} counter drop;"
        cluster.lab.run(master, "nft", f"table inet dead {{ chain input {{ {rule} }}; }}")
        try:
            assert change_took_s(cluster, master) <= undisturbed + LATER_S
            counted = cluster.lab.run(master, "nft", "list table inet dead")
        finally:
            cluster.lab.run(master, "nft", "delete table inet dead")
    assert "packets 0 " not in counted
    cluster.checker.prove("the first link has dropped connections")
    cluster.finish(answered=(master,))


def test_the_uplink_of_the_master_loses_carrier(cluster: Cluster) -> None:
    master = cluster.settle()
    following, marks = cluster.best(without=master), cluster.marks()
    cluster.unplug(master, 0)
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")
    cluster.lab.wait(f"quorate@{master}")
    cluster.checker.wait_answer(following)
    assert cluster.settle() == following
    cluster.wait_line(master, "hand-over", since=marks)
    assert not cluster.lines(master, "lease-lost", since=marks)
    cluster.finish(silence_ms=HAND_OVER_MS, answered=(master, following))


@pytest.mark.long(piece="variants")
def test_the_device_of_the_master_vanishes(cluster: Cluster) -> None:
    master = cluster.settle()
    following = cluster.best(without=master)
    cluster.lab.run(master, "ip", "link", "delete", "eth0")
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")
    cluster.checker.wait_answer(following)
    assert cluster.settle() == following
    cluster.finish(silence_ms=HAND_OVER_MS, answered=(master, following))
    cluster.lab.kill(master)
