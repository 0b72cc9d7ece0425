"""standby_service, start_order and a program as node_check, with real units."""

from __future__ import annotations

from itertools import pairwise

import pytest

from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.cluster import CONF
from tests.lab.marks import VARIANT
from tests.lab.recipes.page import wait_check
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

# Each unit notes its start and its end. The service notes whether the virtual IP was there before it.
UNITS = """
cd /etc/systemd/system
cat > replica.service <<'END'
[Service]
ExecStartPre=/bin/sh -c '[ ! -e /run/broken ] && echo +standby >> /run/order'
ExecStart=/bin/sleep infinity
ExecStop=/bin/sh -c '[ ! -e /run/hangs ] || sleep 1000'
ExecStopPost=/bin/sh -c 'echo -standby >> /run/order'
END
mkdir vmmgr.service.d
cat > vmmgr.service.d/order.conf <<'END'
[Service]
ExecStartPre=/bin/sh -c 'ip -4 address | grep -q /32 && echo ip >> /run/order; echo +service >> /run/order'
ExecStopPost=/bin/sh -c 'echo -service >> /run/order'
END
systemctl daemon-reload
"""
KEYS = "service: vmmgr.service\n  standby_service: replica.service\n  start_order: service-first"
CYCLE = ["+standby", "-standby", "+service", "-service", "+standby"]


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=1000, lease_ms=2000)


def order(cluster, name):
    """Return the starts and ends of the node's units. None may have started while the other one ran."""
    noted = cluster.lab.ask(name, "cat", "/run/order").stdout.split()
    at_once = {"+standby", "+service"} in map(set, pairwise(word for word in noted if word != "ip"))
    must_hold(not at_once, f"the service and the standby service ran at once on {name}: {noted}")
    return noted


def runs(cluster, name):
    return not cluster.lab.ask(name, "systemctl", "-q", "is-active", "replica").returncode


def wait_standbys(cluster, master):
    others = [name for name in cluster.on() if name != master]
    until(lambda: [name for name in cluster.on() if runs(cluster, name)] == others, 60, "the standbys", every_s=0.2)


def promote(cluster, name):
    cluster.wait_eligible(name)
    cluster.lab.run(name, "coroctl", "promote", name, "--yes", timeout_s=90)
    assert cluster.settle() == name


@pytest.fixture(autouse=True)
def _with_standbys(cluster):
    """node1 is master, and the others run the standby service."""
    if "standby_service" not in cluster.shell("node1", f"cat {CONF}"):
        for name in cluster.lab.names:
            cluster.shell(name, UNITS)
        cluster.edit(lambda text: text.replace("service: vmmgr.service", KEYS))
    if cluster.settle() != "node1":
        promote(cluster, "node1")
    wait_standbys(cluster, "node1")
    for name in cluster.lab.names:
        cluster.wait_eligible(name)
    cluster.checker.mark()


def test_standby_and_service_take_turns_and_never_overlap(cluster):
    promote(cluster, "node2")
    wait_standbys(cluster, "node2")
    assert order(cluster, "node1") == CYCLE[-2:]
    refused = cluster.lab.ask("node2", "systemctl", "start", "replica").returncode
    assert refused, order(cluster, "node2")
    cluster.lab.isolate("node2")
    cluster.checker.prove("node2 is isolated")
    until(lambda: runs(cluster, "node2"), 60, "the standby service after the lost lease", every_s=0.2)
    assert order(cluster, "node2") == CYCLE
    cluster.checker.wait_answer("node1")
    cluster.finish(answered=("node1", "node2", "node1"))


@pytest.mark.slow
def test_it_survives_a_restart_of_the_daemon_and_starts_at_boot(cluster):
    pid = cluster.main_pid("node3", "replica")
    cluster.lab.run("node3", "systemctl", "restart", "corolistener")
    cluster.wait_eligible("node3")
    assert cluster.main_pid("node3", "replica") == pid
    cluster.lab.kill("node3")
    cluster.lab.start("node3")
    wait_standbys(cluster, cluster.settle())


@pytest.mark.slow
def test_a_failure_is_a_warning_and_is_retried(cluster):
    cluster.shell("node3", "touch /run/broken; systemctl kill -s KILL replica")
    wait_check(cluster.lab, "node1", 1, "replica.service did not start", "ExecStartPre")
    assert cluster.eligible("node3")
    cluster.shell("node3", "rm /run/broken")
    wait_check(cluster.lab, "node1", 0, "SERVING")


@VARIANT
def test_a_stop_that_hangs_is_killed(cluster):
    cluster.shell("node3", "touch /run/hangs")
    promote(cluster, "node3")
    must_hold(not runs(cluster, "node3"), "the standby service still runs on the master")
    cluster.wait_line("node3", "manager", "did not stop within 5 s")
    cluster.shell("node3", "rm /run/hangs")


@VARIANT
def test_it_comes_back_after_a_failed_promotion(cluster):
    following = cluster.best(without="node1")
    cluster.shell(following, "mv /etc/coroctl-lab/vmmgr.py /root/; : > /run/order")
    cluster.lab.ask(following, "coroctl", "promote", following, "--yes", timeout_s=90)
    until(lambda: order(cluster, following)[-2:] == CYCLE[-2:], 60, "the standby service", every_s=0.2)
    assert order(cluster, following).count("+standby") == 1
    cluster.shell(following, "mv /root/vmmgr.py /etc/coroctl-lab/")


@VARIANT
def test_on_a_suspended_node_it_runs_until_somebody_stops_it(cluster):
    master = cluster.settle()
    cluster.lab.run(master, "coroctl", "suspend", master, "--yes", timeout_s=90)
    wait_standbys(
        cluster, following := cluster.lab.until(lambda: cluster.settle() != master and cluster.settle(), 60, "a move")
    )
    marks = cluster.marks()
    for name in set(cluster.lab.names) - {following}:
        cluster.lab.run(name, "systemctl", "stop", "replica")
    (third,) = set(cluster.lab.names) - {master, following}
    until(lambda: runs(cluster, third), 60, "the restart on a node that is not suspended", every_s=0.2)
    assert (runs(cluster, master), cluster.lines(master, "manager", since=marks)) == (False, [])
    cluster.lab.run(master, "coroctl", "resume", master, "--yes", timeout_s=90)
    wait_standbys(cluster, cluster.settle())


@VARIANT
def test_a_program_as_node_check_moves_the_service(cluster):
    master = cluster.settle()
    following = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, following}
    script = "printf '#!/bin/sh\\n[ ! -e /run/ill ] || sleep 1000\\n' > /etc/corolistener/check"
    for name in (master, third):
        cluster.shell(name, f"{script}; chmod 755 /etc/corolistener/check")
    cluster.edit(lambda text: text.replace("start_order:", "node_check: /etc/corolistener/check\n  start_order:"))
    wait_check(cluster.lab, master, 1, "node_check cannot be run", following)
    cluster.wait_eligible(third)
    cluster.shell(master, "touch /run/ill")
    cluster.checker.wait_answer(third)
    wait_standbys(cluster, third)
    assert "node_check of corolistener" not in cluster.lab.run(third, "journalctl", "--no-pager")
