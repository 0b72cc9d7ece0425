"""The virtual IP's network fails and keeps its carrier, while corosync and the heartbeats have a second link."""

from __future__ import annotations

import pytest

from coroctl.lab.host import network
from coroctl.lab.lifecycle import Wanted

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(networks=2, extra_ips=("ipv4",))


def cut(cluster, *names):
    plan = cluster.lab.plan
    ports = [plan.ports(plan.node(name))[0] for name in names]
    everybody = tuple(plan.ports(node)[0] for node in plan.nodes)
    if len(ports) == 1:
        network.isolate(plan, tuple(ports), inward=True, outward=True)
    else:
        network.part(plan, tuple(ports), everybody, inward=True, outward=True)
    cluster.unreachable(names[0], next(name for name in cluster.lab.names if name != names[0]))


def wait_check(cluster, name, words):
    cluster.wait_output(name, words, "coroctl", "check")


def settled(cluster):
    def all_reach():
        nodes = cluster.lab.snapshot(cluster.lab.names[0])["nodes"]
        return bool(nodes) and all(
            node["attachments"] and len(node["attachments"][0]["reaches"]) == 2 for node in nodes
        )

    master = cluster.settle()
    cluster.lab.until(all_reach, 60, "the nodes to reach each other")
    return master, cluster.best(without=master)


def test_a_master_that_is_cut_off_hands_over_as_forecast(cluster):
    master, following = settled(cluster)
    cluster.wait_output(following, f"{following} takes over", "coroctl", "what-if", "--lose", master, "--link", "0")
    cut(cluster, master)
    cluster.checker.wait_answer(following)
    wait_check(cluster, following, f"{master}: cut off from the service network on eth0")
    network.heal(cluster.lab.plan)
    cluster.wait_eligible(master)
    cluster.finish(answered=(master, following))


def test_nothing_moves_if_no_node_reaches_another(cluster):
    master, following = settled(cluster)
    marks = cluster.marks()
    cut(cluster, *cluster.lab.names)
    wait_check(cluster, following, "DOWN")
    network.heal(cluster.lab.plan)
    assert settled(cluster)[0] == master
    assert not any(cluster.lines(name, "service-network-lost", since=marks) for name in cluster.lab.names)
    cluster.finish(answered=(master,))


@pytest.mark.long(piece="variants")
def test_a_firewall_at_one_address_is_an_alarm_and_moves_nothing(cluster):
    master, following = settled(cluster)
    rule = f"type filter hook input priority 0; ip daddr {cluster.checker.ips[-1]} tcp dport 1500 drop;"
    cluster.lab.run(master, "nft", f"table inet wall {{ chain in {{ {rule} }}; }}")
    wait_check(cluster, following, f"does not answer at one virtual IP: {cluster.checker.ips[-1]}")
    cluster.checker.prove("the other nodes report the firewall")
    cluster.lab.run(master, "nft", "delete table inet wall")
    cluster.finish(answered=(master,))
