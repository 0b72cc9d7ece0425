"""Two of three nodes are gone for good: the survivor serves, and the cluster grows back."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.survivor import WAIT_S, bring_back, once_accepted, replace, wait_alarm

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=1000, lease_ms=2000, lose_unsynced=True)


def test_a_suspended_survivor_serves_and_the_cluster_grows_back(cluster):
    lab, master = cluster.lab, cluster.settle()
    other, survivor = (name for name in lab.names if name != master)
    command = ("serve-alone", master, other)
    refused = lab.ask(survivor, "coroctl", *command, "--yes")
    assert refused.returncode == 4
    for sign in ("has a majority", f"{other} answers at", f"another host answers for {cluster.ip}"):
        assert sign in refused.stderr
    once_accepted(lab, master, "suspend", survivor)

    lab.kill(*lab.names)
    cluster.checker.prove("all nodes have lost power")
    lab.start(survivor)
    lab.until(lambda: "help runbooks" in lab.ask(survivor, "coroctl", "status").stdout, WAIT_S, "the advice")
    once_accepted(lab, survivor, *command, "--dry-run")
    assert "nothing was changed" in lab.ask(survivor, "coroctl", *command).stderr
    assert f"{survivor} serves alone" in once_accepted(lab, survivor, *command)
    lab.kill(survivor)
    lab.start(survivor)
    assert "the only node already" in once_accepted(lab, survivor, *command)
    assert cluster.wait_holder() == survivor
    cluster.wait_output(survivor, "was made the only node", "coroctl", "events")
    wait_alarm(lab, survivor, "margin")

    bring_back(lab, survivor, master, other)
    wait_alarm(lab, master, "master.none", "is ignored by")
    assert "was removed" in lab.ask(master, "coroctl", "serve-alone", other, survivor, "--yes").stderr
    leases = cluster.leases()
    once_accepted(lab, survivor, "node", "add", "mistake", lab.plan.node(master).addresses[0])
    once_accepted(lab, survivor, "node", "remove", "mistake")
    replace(lab, survivor, master)
    wait_alarm(lab, survivor, "failover.two-voters", f"losing {survivor} stops")
    replace(lab, survivor, other)
    assert cluster.leases() == leases
    lab.kill(survivor)
    lab.until(lambda: cluster.wait_holder() != survivor, WAIT_S, "a failover")
    cluster.finish(answered=(master, survivor, master))
