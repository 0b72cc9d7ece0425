"""Standbys that differ from the master, on ordinary hosts with a client behind a router (docs/guide/readiness.md)."""

import json
import re
import socket
import subprocess

import pytest

from coroctl.lab.lifecycle import Wanted
from coroctl.lab.plan import gateway_of
from tests.lab.recipes.page import wait_check
from tests.lab.visitor import Visitor

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="variants"), pytest.mark.timeout(900)]

NODES = ("node1", "node2", "node3")
HOOK = "/etc/corolistener/hooks.d/50-on"
DIFFERS = "node2: differs from the master"


@pytest.fixture
def hosts(make_lab):
    lab = make_lab(Wanted(listener=True, ordinary=True, networks=2, lease_ms=3000, heartbeat_ms=300))
    wait_check(lab, "node3", 0, "node1 serves")
    with Visitor(lab):
        return lab


def sh(lab, script, *names):
    for name in names:
        lab.run(name, "sh", "-ec", script)


def bridge(address):
    return f"ip link add docker0 up type bridge; ip address add {address} dev docker0"


def test_a_bridge_that_shadows_the_clients_is_a_warning_that_can_be_accepted_and_bars_nothing(hosts):
    sh(hosts, bridge("10.78.255.1/16"), "node2", "node3")
    wait_check(hosts, "node1", 1, DIFFERS, "node3: differs", "is on docker0, while the master's is via", "can_lose=1")
    hosts.run("node1", "coroctl", "ok-to-stop", "node1")

    def said():
        return hosts.ask("node1", "coroctl", "check", "-v").stdout

    sh(hosts, re.search(r"coroctl conf set \S+ node3:[\w:./]+", said())[0] + " --yes", "node1")
    hosts.until(lambda: "node3: differs" not in said(), 60, "the accepted warning to end")
    assert DIFFERS in said()
    hosts.run("node1", "coroctl", "promote", "node2", "--yes")
    wait_check(hosts, "node1", 0, "node2 serves")


@pytest.mark.long(piece="variants")
def test_each_difference_is_shown_until_it_is_repaired(hosts):
    gateway = gateway_of(hosts.plan.cloud_ip)
    restore, forward = f"ip route replace default via {gateway}", "sysctl net.ipv4.ip_forward="
    sh(hosts, f"install -D /bin/true {HOOK}; {forward}1", *NODES)
    for words, fault, repair in (
        ("no default route", "ip route del default", restore),
        ("does not answer", f"ip route replace default via {gateway.rpartition('.')[0]}.249", restore),
        ("MTU 1400, while the master has 1500", "ip link set eth0 mtu 1400", "ip link set eth0 mtu 1500"),
        ("does not forward", f"{forward}0", f"{forward}1"),
        ("50-on cannot run", f"chmod -x {HOOK}", f"chmod +x {HOOK}"),
    ):
        sh(hosts, fault, "node2")
        wait_check(hosts, "node3", 1, DIFFERS, words)
        sh(hosts, repair, "node2")
        wait_check(hosts, "node3", 0)

    port = socket.if_indextoname(json.loads(hosts.run("node2", "ip", "-j", "link", "show", "eth0"))[0]["link_index"])
    subprocess.run(["ip", "link", "set", port, "mtu", "1400"], check=True)
    wait_check(hosts, "node3", 1, DIFFERS, "packets of 1500 bytes are lost on eth0")
    subprocess.run(["ip", "link", "set", port, "mtu", "1500"], check=True)
    wait_check(hosts, "node3", 0)


@pytest.mark.long(piece="variants")
def test_harmless_differences_and_what_a_hook_has_set_raise_nothing(hosts):
    """A small MTU shows when the standbys have compared. It must be all that they ever report."""
    gateway, other = gateway_of(hosts.plan.cloud_ip), hosts.plan.cloud_ip.rpartition(".")[0] + ".249"
    sh(hosts, f"ip address add {other}/24 dev eth0", "router")
    hook = f"#!/bin/sh\n[ $COROLISTENER_EVENT != promote ] || ip route replace 10.50.0.0/16 via {other}"
    sh(hosts, f"install -D /dev/null {HOOK}; echo '{hook}' > {HOOK}", *NODES)
    sh(hosts, f"{bridge('172.17.0.1/16')}; sysctl net.ipv4.ip_forward=1; ip address add 10.60.0.2/24 dev eth0", "node2")
    sh(hosts, "iptables -I INPUT -s 192.0.2.7 -j REJECT; ip route add unreachable 192.0.2.8", "node2")
    sh(hosts, f"ip route add default via {gateway} metric 5000; ip route del default", "node3")
    sh(hosts, "sysctl net.ipv4.icmp_echo_ignore_all=1", "router")

    def compare():
        sh(hosts, "ip link set eth0 mtu 1400", "node3")
        wait_check(hosts, "node3", 1, "node3: differs")
        sh(hosts, "ip link set eth0 mtu 1500", "node3")
        wait_check(hosts, "node3", 0)

    for master in ("node2", "node1", "node2"):
        compare()
        hosts.run("node3", "coroctl", "promote", master, "--yes")
    hosts.run("node2", "systemctl", "kill", "--kill-whom=main", "--signal=KILL", "corolistener")
    compare()
    assert other in hosts.run("node2", "ip", "route")
    logs = "".join(hosts.run(name, "cat", "/var/log/corolistener.log") for name in NODES)
    reported = [line for line in logs.splitlines() if " differs why=" in line]
    assert reported
    assert [line for line in reported if "raise it" not in line] == []
