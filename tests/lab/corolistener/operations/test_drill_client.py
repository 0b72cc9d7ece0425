"""Drills of ordinary hosts, started over ssh by a client behind a router, which tests the service with curl."""

from __future__ import annotations

import json
import re

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.recipes.page import wait_check
from tests.lab.visitor import Visitor

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants"), pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def wanted():
    return Wanted(lease_ms=3000, heartbeat_ms=300, ssh=True, ordinary=True)


@pytest.fixture
def lab(cluster):
    for name in cluster.lab.names:
        cluster.wait_eligible(name)
    cluster.lab.until(lambda: not drill(cluster.lab, "--dry-run").returncode, 60, "a drill to be accepted")
    before = cluster.settle(), cluster.priorities()
    yield cluster.lab
    assert (cluster.settle(), cluster.priorities()) == before


def drill(lab, *words):
    ended = lab.ask("client", "coroctl", "drill", "--host", "node3", "node2", "--yes", *words, timeout_s=300)
    print(ended.stdout, ended.stderr)
    return ended


def curl(lab):
    return rf"printf 'hunter2\033[2J\n'; curl -fsS -u me:hunter2 http://{lab.plan.cloud_ip}:1500/"


def test_a_lost_route_fails_the_test_and_only_a_test_ends_the_alarm(lab):
    route = lab.run("node2", "ip", "route", "show", "default").split()
    lab.run("node2", "ip", "route", "del", "default")
    ended = drill(lab, "--test", curl(lab))
    assert ended.returncode == 1
    assert re.search(r"node2 +FAILED +- +the test did not end.*\nnode1 \(back\) +passed", ended.stdout)
    assert r"| hunter2\x1b[2J" in ended.stdout
    assert lab.ask("client", "pgrep", "curl").returncode == 1
    wait_check(lab, "node1", 1, "the last drill failed")
    for name in lab.names:
        stored = "journalctl; coroctl events --json; grep -ra '' /var/lib/corolistener"
        assert lab.ask(name, "sh", "-c", f"({stored}) | grep -c 'hunter[2]'").stdout == "0\n"

    assert drill(lab).returncode == 5
    wait_check(lab, "node2", 1, "the last drill failed")

    lab.run("node2", "ip", "route", "add", *route)
    outcome = json.loads(drill(lab, "--test", curl(lab), "--json").stdout)["outcome"]
    assert (outcome["verdict"], outcome["not_tested"]) == ("ok", ["host-failure"])
    assert [one["test"]["passed"] for one in outcome["trials"]] == [True, True]
    wait_check(lab, "node1", 0)
    assert "node2 now has no alarm" in lab.run("node1", "coroctl", "node", "drilled", "node2")
    assert "node2 is a node" in lab.ask("node1", "coroctl", "drill", "--dry-run", "--test", "node2").stderr


@pytest.mark.long(piece="variants")
def test_a_signal_ends_a_hung_test_and_puts_the_service_back(lab):
    ended = drill(lab, "--test", f"{curl(lab)} | grep node1 || {{ kill -INT $PPID; sleep 1000; }}")
    assert ended.returncode == 5
    assert re.search(r"the drill was interrupted\nnode1 \(back\) +passed", ended.stdout)
    assert lab.ask("client", "pgrep", "sleep").returncode == 1


@pytest.mark.long(piece="variants")
def test_a_node_that_hands_over_by_itself_fails_and_passes_after_the_repair(lab):
    assert drill(lab).returncode == 0  # The probes of node1 count only after one has succeeded.
    lab.run("node2", "ufw", "delete", "allow", "1500/tcp")
    # A slow first run extends the time limit, so that the daemons act while the test hangs.
    ended = drill(lab, "--test", f"mkdir /run/first && sleep 20; {curl(lab)} -m 5 || sleep 1000")
    lab.run("node2", "ufw", "allow", "1500/tcp")
    assert re.search(r"node2 +FAILED +- +did not stay master \(port 1500 .*\nnode1 \(back\) +passed", ended.stdout)
    assert drill(lab, "--test", curl(lab)).returncode == 0
    wait_check(lab, "node1", 0)


@pytest.mark.long(piece="variants")
def test_the_client_decides_behind_a_firewall_that_shuts_the_nodes_out(lab):
    rule = ("deny", "proto", "tcp", "from", f"{lab.plan.cloud_ip}/24", "to", "any", "port", "1500")
    for name in lab.names:
        lab.run(name, "ufw", "prepend", *rule)
    with Visitor(lab):
        codes = drill(lab).returncode, drill(lab, "--test", curl(lab)).returncode
    for name in lab.names:
        lab.run(name, "ufw", "delete", *rule)
    assert codes == (4, 0)
