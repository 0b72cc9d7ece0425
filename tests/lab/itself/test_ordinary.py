"""With --ordinary, the nodes have ext4 and ufw, and a client reaches them through a router."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host.run import run
from coroctl.lab.lifecycle import Wanted, down
from tests.lab.itself.test_life import assert_nothing_new, coroctl
from tests.lab.itself.test_power_loss import loop_devices, wait_released
from tests.lab.setting_up.bare_hosts import bare_hosts
from tests.lab.visitor import Visitor
from tests.leftovers import residue

if TYPE_CHECKING:
    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="lab"), pytest.mark.timeout(900)]

CLUSTER_PORTS = {"5405/udp", "420/udp", "420/tcp"}


def open_ports(lab: Lab, name: str) -> set[str]:
    status = lab.run(name, "ufw", "status", "verbose")
    assert "deny (incoming)" in status
    return set(re.findall(r"(?m)^(\S+) +ALLOW", status))


def test_the_client_depends_on_the_firewall_and_the_router(make_lab: MakeLab) -> None:
    lab = make_lab(Wanted(listener=True, ordinary=True, networks=2, extra_ips=("ipv6", "ipv4@eth1")))
    status = json.loads(coroctl("lab", "status", "--name", lab.plan.name, "--json").stdout)
    assert {each["name"]: each["state"] for each in status["outsiders"]} == {"router": "running", "client": "running"}
    assert open_ports(lab, "node1") == {*CLUSTER_PORTS, "5406/udp", "1500/tcp"}
    assert "the client is not in the cluster" in coroctl("lab", "wait", "--name", lab.plan.name, "client=left").stderr
    for ip in lab.plan.virtual_ips:
        with Visitor(lab, address=ip.ip) as visitor:
            assert visitor.servers == ["node1"]

    with Visitor(lab) as visitor:
        lab.run("node1", "sh", "-ec", "ufw delete allow 1500/tcp; sync -f /etc")
        lab.until(lambda: bool(visitor.failed), 30, "a request to fail")
        lab.kill("node1")
        visitor.wait_served("node2")
        lab.kill("router")
        assert lab.ask("client", "curl", "-m1", f"{lab.plan.cloud_ip}:1500").returncode
        lab.start("router")
        visitor.wait_served("node2")

    lab.start("node1")
    assert open_ports(lab, "node1") == {*CLUSTER_PORTS, "5406/udp"}
    lab.run("node1", "ping", "-c1", "-w10", "client")


def test_the_client_reaches_a_database_on_two_hosts_with_a_witness(make_lab: MakeLab) -> None:
    lab = make_lab(Wanted(listener=True, ordinary=True, witness=True, service="postgresql", lease_ms=2000))
    assert open_ports(lab, "witness") == CLUSTER_PORTS
    query = ("psql", "-Atc", "SELECT node()", f"postgresql://lab:lab@{lab.plan.cloud_ip}/lab?connect_timeout=2")
    lab.until(lambda: lab.ask("client", *query).stdout == "node1\n", 120, "the database to answer")


def test_a_frozen_disk_prevents_neither_a_power_cut_nor_the_removal(make_lab: MakeLab) -> None:
    before = residue()
    lab = make_lab(Wanted(nodes=2, ordinary=True))
    for each in lab.plan.nodes:
        run(["fsfreeze", "--freeze", str(lab.plan.node_folder(each) / "disk")])
        lab.run(each.name, "systemd-run", "--service-type=exec", "touch", "/etc/note")
    devices = loop_devices(lab.plan.name)
    lab.kill("node1")
    lab.start("node1")
    assert lab.ask("node1", "test", "-e", "/etc/note").returncode
    down(lab.plan.name)
    wait_released(lab.plan.name, devices)
    assert_nothing_new(before)


def test_bare_hosts_admit_only_ssh() -> None:
    with bare_hosts(1, ordinary=True) as hosts:
        hosts.kill("node1")
        hosts.start("node1")
        assert open_ports(hosts, "node1") == {"22/tcp"}
        assert hosts.run("client", "ssh", "node1", "hostname") == "node1\n"
