"""The downtime that coroctl reports, beside what a client has felt."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from itertools import pairwise

import pytest

from coroctl.lab.host import network
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from coroctl.words import lasting
from tests.bench import client_probe
from tests.checker.client import Client
from tests.lab.corolistener.cluster import edit

pytestmark = [pytest.mark.lab, pytest.mark.slow]

CHECK_S = 1.0
SLACK_S = 1.0
"""For a heartbeat, a run of a check, and a busy host."""


def status(lab, name="node3"):
    return json.loads(lab.ask(name, "coroctl", "status", "--json").stdout or "{}")


def downtime(lab, name="node3"):
    return (status(lab, name).get("mastership") or {}).get("downtime")


def wait_ready(lab):
    until(lambda: downtime(lab) and all(node["eligible"] for node in status(lab)["nodes"]), 90, "all nodes to be ready")


def compare(lab, folder, what, fault, *, checked_s=0.0):
    """Cause a fault on the master, and return its name. The last passed check may be `checked_s` before the fault."""
    wait_ready(lab)
    before, output = downtime(lab), folder / what

    def answers():
        return [float(line.split()[0]) for line in output.read_text().splitlines()[:-1]]

    with Client(lab.plan) as client, output.open("w") as file:
        command = client.there(sys.executable, "-IS", client_probe.__file__, "page", lab.plan.cloud_ip)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file):
            until(lambda: bool(answers()), 30, "an answer")
            fault(f"node{before['node']}")
            told = until(lambda: (now := downtime(lab)) != before and now, 120, "the service to answer")
            ended = time.monotonic()
            until(lambda: answers()[-1] > ended, 30, "the client to be served again")
    felt_s, told_s = max(later - one for one, later in pairwise(answers())), told["ms"] / 1000
    print(f"{what}: the client waited {felt_s:.2f} s, and coroctl says {told_s:.2f} s")
    assert felt_s - SLACK_S <= told_s <= felt_s + checked_s + SLACK_S
    running = [name for name in lab.names if lab.is_on(name)]
    lab.until(lambda: all(downtime(lab, name) == told for name in running), 30, "all nodes to report that downtime")
    words = f"after {lasting(told_s)} of downtime"
    until(lambda: words in lab.ask("node3", "coroctl", "events").stdout, 30, f"events to say {words!r}")
    if told_s >= 1:
        why = ("coroctl", "why", "--until", "now")
        lab.until(lambda: words in " ".join(lab.ask("node3", *why).stdout.split()), 30, f"why to say {words!r}")
    return f"node{before['node']}"


def switch_over(lab, master):
    said = lab.run("node3", "coroctl", "promote", "node2" if master == "node1" else "node1", "--yes", timeout_s=90)
    assert f"the service answers, after {lasting(downtime(lab)['ms'] / 1000)} of downtime" in said


def test_a_service_that_only_the_master_runs(make_lab, tmp_path):
    lab = make_lab(Wanted(listener=True, lease_ms=3000))
    wait_ready(lab)
    only_first = [True, False, False]
    lab.until(
        lambda: [node["has_served"] for node in status(lab)["nodes"]] == only_first, 30, "only node1 to have served"
    )
    keys = f"service_check: http://{lab.plan.cloud_ip}:1500/\n service_check_interval_ms: {CHECK_S * 1000:.0f}\n"
    edit(lab, lambda text: text.replace("cloud_ip:", f"{keys} cloud_ip:"))
    compare(lab, tmp_path, "exit", lambda name: lab.run(name, "systemctl", "kill", "vmmgr"))
    compare(lab, tmp_path, "switchover", lambda name: switch_over(lab, name))
    hang = ("systemctl", "kill", "--signal=STOP", "vmmgr")
    compare(lab, tmp_path, "hang", lambda name: lab.run(name, *hang), checked_s=CHECK_S)
    assert compare(lab, tmp_path, "power cut", lab.kill) == "node2"

    def served(name):
        return [(node["has_served"], node["last_served"]) for node in status(lab, name).get("nodes", ())][1:]

    (_, at), never = served("node3")
    assert never == (False, None)
    lab.run("node3", "systemctl", "restart", "corolistener")
    lab.start("node2")
    for name in lab.names:
        until(lambda name=name: served(name) == [(True, at), never], 60, f"{name} to know who has served")


@pytest.mark.long(piece="variants")
def test_haproxy(make_lab, tmp_path):
    lab = make_lab(Wanted(listener=True, service="haproxy", networks=2, lease_ms=3000))
    name = compare(lab, tmp_path, "stop", lambda name: lab.run(name, "systemctl", "stop", "haproxy"), checked_s=CHECK_S)
    lab.run(name, "systemctl", "start", "haproxy")
    lab.thaw(compare(lab, tmp_path, "hang", lambda name: lab.freeze(name, "haproxy"), checked_s=CHECK_S), "haproxy")
    compare(lab, tmp_path, "switchover", lambda name: switch_over(lab, name))

    def cut_off(name):
        network.isolate(lab.plan, lab.plan.ports(lab.plan.node(name))[:1], inward=True, outward=True)

    name = compare(lab, tmp_path, "service network", cut_off)
    cause = f"{name} was cut off from the service network; node"
    lab.until(lambda: cause in lab.ask("node3", "coroctl", "events").stdout, 30, f"events to say {cause!r}")
    network.heal(lab.plan)
    compare(lab, tmp_path, "power cut", lab.kill)
