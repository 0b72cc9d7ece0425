"""The probes move the role from a master that no client reaches, and only from such a one. The hosts are ordinary."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.faults.test_alarms import nftables_locked
from tests.lab.visitor import Visitor

pytestmark = [pytest.mark.lab, pytest.mark.slow]
variant = pytest.mark.long(piece="variants")
COUNT = "iifname eth0 ip saddr {} ct original ip daddr {} tcp dport 1500 tcp flags syn counter"


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(ordinary=True)


@pytest.fixture
def master(cluster):
    """The master, which both standbys have just probed. Afterwards, all nodes are eligible again."""
    lab = cluster.lab
    cluster.settle()
    for _ in range(2):  # The first master has to probe, too.
        name = cluster.best(without=cluster.settle())
        rules(cluster, name)
        lab.run(name, "coroctl", "promote", name, "--yes", timeout_s=60)
        wait_probes(cluster, name, 1)
    cluster.checker.mark()
    yield name
    for one in lab.names:
        rules(cluster, one)
        lab.run(one, "ufw", "allow", "1500/tcp")
    for one in lab.names:
        if not cluster.eligible(one):
            lab.run(one, "coroctl", "promote", one, "--yes", timeout_s=60)


def others(cluster, name):
    plan = cluster.lab.plan
    return [node.addresses[0] for node in plan.nodes if node.name != name]


def rules(cluster, name, *more, priority=-1):
    """Replace the node's extra rules, and count the SYNs of each other node from now on."""
    body = "; ".join([*(COUNT.format(one, cluster.ip) for one in others(cluster, name)), *more])
    table = f"table inet site {{ chain in {{ type filter hook input priority {priority}; {body}; }}; }}"
    cluster.lab.run(name, "nft", f"add table inet site; delete table inet site; {table}")


def wait_probes(cluster, name, syns):
    def counted():
        parts = cluster.lab.run(name, "nft", "list table inet site").split("packets ")[1:]
        return all(int(part.split()[0]) >= syns for part in parts)

    cluster.lab.until(counted, 90, f"{syns} SYNs from each standby")


def test_a_filtered_master_hands_over_and_a_drill_ends_its_alarm(cluster, master):
    lab, following = cluster.lab, cluster.best(without=master)
    with Visitor(lab) as visitor:
        lab.run(master, "ufw", "delete", "allow", "1500/tcp")
        visitor.wait_served(following, 90)
    cluster.checker.prove("the role has moved")
    cluster.finish(answered=(master, following))
    cluster.wait_output(following, f"{master} was unreachable at the virtual IP", "coroctl", "why")
    lab.run(master, "ufw", "allow", "1500/tcp")
    lab.run(master, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.wait_hold_offs()
    cluster.wait_output(following, "is now the last resort", "coroctl", "check")
    lab.run(following, "coroctl", "drill", master, "--yes", timeout_s=120)
    assert cluster.eligible(master)
    cluster.wait_output(following, "OK", "coroctl", "check")


@pytest.mark.long(piece="variants")
def test_a_master_that_serves_a_client_stays_without_pings_and_probes(cluster, master):
    marks, nodes = cluster.marks(), ", ".join(others(cluster, master))
    with Visitor(cluster.lab) as visitor:
        rules(cluster, master, "ip protocol icmp drop")
        wait_probes(cluster, master, 1)
        rules(cluster, master, "ip protocol icmp drop", f"ip saddr {{ {nodes} }} tcp dport 1500 drop")
        wait_probes(cluster, master, 16)  # More than the four probes after which an idle master would have left.
        cluster.wait_output(master, "cannot reach", "coroctl", "check")
    assert (visitor.servers, visitor.failed) == ([master], [])
    assert not cluster.lines(master, "service-network-lost", since=marks)


@variant
def test_a_fault_that_moves_with_the_role_has_each_node_tried_once(cluster, master):
    lab, leases, marks = cluster.lab, cluster.leases(), cluster.marks()
    for name in lab.names:
        lab.run(name, "ufw", "delete", "allow", "1500/tcp")
    for name in lab.names:
        cluster.wait_line(name, "master-unreachable", since=marks, timeout_s=150)
    last = cluster.wait_master()
    rules(cluster, last)
    wait_probes(cluster, last, 8)
    assert last != master
    assert (cluster.wait_master(), cluster.leases()) == (last, leases + 2)
    lab.run(master, "ufw", "allow", "1500/tcp")
    lab.run(last, "coroctl", "promote", master, "--yes", timeout_s=60)
    cluster.checker.wait_served(master)


@variant
def test_probes_that_ufw_limits_move_nothing_and_let_the_block_end(cluster, master):
    lab, leases, marks = cluster.lab, cluster.leases(), cluster.marks()
    lab.run(master, "ufw", "limit", "1500/tcp")
    lab.until(lambda: lab.run(master, "coroctl", "node", "probe").count("refused") == 2, 60, "ufw to block both")
    rules(cluster, master, priority=1)  # After ufw, only the probes that it admits are counted.
    wait_probes(cluster, master, 1)
    assert not any(cluster.lines(name, "unreachable", since=marks) for name in lab.names)
    assert cluster.leases() == leases


@variant
def test_a_master_whose_nftables_is_locked_hands_over(cluster, master):
    following = cluster.best(without=master)
    with nftables_locked(cluster, master):
        cluster.checker.wait_served(following)
    cluster.checker.prove("the role has moved")
    cluster.wait_output(following, f"the dead-man switch blocked {master}", "coroctl", "why")
    cluster.finish(answered=(master, following))


@variant
def test_clients_behind_dnat_count_as_served(cluster, master):
    lab, nodes = cluster.lab, ", ".join(others(cluster, master))
    dnat = f"ip daddr {cluster.ip} tcp dport 1500 dnat ip to {lab.plan.node(master).addresses[0]}"
    with Visitor(lab) as visitor:
        rules(cluster, master, f"ip saddr {{ {nodes} }} tcp dport 1500 drop")
        lab.run(master, "nft", f"add chain inet site nat {{ type nat hook prerouting priority -100; {dnat}; }}")
        wait_probes(cluster, master, 16)
    assert (visitor.servers, visitor.failed) == ([master], [])


@variant
def test_a_slow_restart_by_an_operator_moves_nothing(cluster, master):
    leases, folder = cluster.leases(), "/run/systemd/system/vmmgr.service.d"
    lab, marks = cluster.lab, cluster.marks()
    lab.run(master, "coroctl", "conf", "set", "service_start_s", "90", "--yes")
    slow = "[Service]\\nExecStartPre=/bin/sleep 45\\nTimeoutStartSec=90\\n"
    cluster.shell(master, f"mkdir -p {folder}; printf '{slow}' > {folder}/slow.conf; systemctl daemon-reload")
    rules(cluster, master, "iifname eth0 tcp dport 1500 drop")  # Timeouts are repeated sooner than refusals.
    lab.run(master, "systemctl", "--no-block", "restart", "vmmgr")
    cluster.wait_output(cluster.best(without=master), "does not answer during a restart", "coroctl", "check")
    cluster.wait_line(master, "service-restarted", since=marks, timeout_s=90)
    rules(cluster, master)
    cluster.shell(master, f"rm {folder}/slow.conf; systemctl daemon-reload")
    cluster.wait_output(master, "OK", "coroctl", "check")
    assert not cluster.lines(master, "alarm", "what=service", since=marks)
    assert cluster.leases() == leases
