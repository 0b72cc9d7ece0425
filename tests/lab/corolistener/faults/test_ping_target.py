"""Two hosts with two links, of which one carries the virtual IP. The witness plays the gateway."""

from __future__ import annotations

import json

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.faults.test_service_network import cut, wait_check

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(nodes=2, witness=True, networks=2)


def test_ping_target_is_asked_for_and_then_decides(cluster):
    lab, first = cluster.lab, cluster.settle()
    second = cluster.best(without=first)
    wait_check(cluster, second, "no failover would follow if the network fails on eth0")
    gateway = lab.plan.node("witness").addresses[0]
    cluster.edit(lambda text: text.replace("corolistener {", f"corolistener {{\n  ping_target: {gateway}"))
    assert "clients would not be served" in lab.ask(second, "coroctl", "what-if", "--lose", first, "--link", "0").stdout
    lab.until(lambda: not lab.ask(second, "coroctl", "promote", second, "--yes").returncode, 60, "the switchover")
    cluster.wait_eligible(first)

    cut(cluster, second)
    cluster.checker.wait_answer(first)
    assert cluster.wait_master() == first
    own = json.loads(lab.run(second, "coroctl", "node", "probe"))["probes"]
    assert [one["served"] for one in own if one["node"] == cluster.nodeid(second)] == [None]
    cluster.finish(answered=(first, second, first))
