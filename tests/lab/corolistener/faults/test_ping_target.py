"""Two hosts with two links, of which one carries the virtual IP. The witness plays the gateway."""

from __future__ import annotations

import json

import pytest

from coroctl.lab.host import network
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.cluster import edit

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(nodes=2, witness=True, networks=2)


def test_ping_target_is_asked_for_and_then_decides(listening_lab):
    lab, plan = listening_lab, listening_lab.plan

    def server():
        return lab.ask("witness", "curl", "-sm1", f"http://{plan.cloud_ip}:1500/").stdout.strip() or None

    def wait_for(words, name, *command):
        lab.until(lambda: words in lab.ask(name, "coroctl", *command).stdout, 60, f"{command[0]} to say {words}")

    first = lab.until(server, 60, "the first master")
    (second,) = {"node1", "node2"} - {first}
    wait_for("no failover would follow if the network fails on eth0", second, "check", "-v")
    gateway = plan.node("witness").addresses[0]
    edit(lab, lambda text: text.replace("corolistener {", f"corolistener {{\n  ping_target: {gateway}"))
    wait_for("clients would not be served", second, "what-if", "--lose", first, "--link", "0")
    lab.until(lambda: not lab.ask(second, "coroctl", "promote", second, "--yes").returncode, 60, "the switchover")
    wait_for(f"{first} takes over", first, "what-if", "--lose", second, "--link", "0")

    network.isolate(plan, plan.ports(plan.node(second))[:1], inward=True, outward=True)
    lab.until(lambda: server() == first, 60, f"{first} to serve again")
    wait_for(f"AT RISK, {first} serves", second, "check")
    probes = json.loads(lab.run(second, "coroctl", "node", "probe"))["probes"]
    assert [one["served"] for one in probes if one["node"] == plan.node(second).nodeid] == [None]
