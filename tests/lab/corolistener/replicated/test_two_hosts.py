"""Two hosts and a witness that has nothing but corosync and corolistener: any one of the three may fail."""

from __future__ import annotations

import json
import os
import re
from threading import Event

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker.client import Client
from tests.lab.corolistener.cluster import LEASE_S, edit
from tests.lab.corolistener.replicated.faults import WAIT_S
from tests.lab.corolistener.replicated.test_faults import must_be_safe
from tests.lab.corolistener.replicated.writers import Writers
from tests.lab.marks import VARIANT
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.thorough, pytest.mark.timeout(1200)]

LEASE_MS = int(os.environ.get("COROCTL_LEASE_MS", LEASE_S * 1000))
TWO_HOSTS = {"listener": True, "witness": True, "lease_ms": LEASE_MS, "lose_unsynced": True}


def status(lab, name="witness"):
    return json.loads(lab.ask(name, "coroctl", "status", "--json").stdout or "{}")


def wait_for(lab, condition, what, name="witness"):
    seen = set()

    def holds():
        found = status(lab, name)
        for alarm in found.get("alarms", ()):
            if alarm["code"] not in seen:
                seen.add(alarm["code"])
                print(f"{name} says {alarm['code']}: {alarm['text']}", flush=True)
        return found if found.get("mastership") and condition(found) else Event().wait(0.5)  # spare the nodes' CPU

    print(f"waiting for: {what}", flush=True)
    return lab.until(holds, WAIT_S, what)


def wait_alarm(lab, words):
    return wait_for(lab, lambda found: any(words in one["text"] for one in found["alarms"]), words)


def wait_output(lab, name, text, *words):
    """Wait until a command of coroctl on the node prints the text."""
    lab.until(lambda: text in lab.ask(name, "coroctl", *words).stdout, 60, f"coroctl {words[0]} to say {text!r}")


def wait_healthy(lab):
    """Wait until the only alarms are about restarts, load and having two copies. Return master and standby."""

    def is_healthy(found):
        copies = [node["replica"] for node in found["nodes"] if node["replica"]]
        current = all(one["lag_bytes"] == 0 and one["stale"] == "off" for one in copies)
        settled = not found["verdict"]["work"] and all(node["barred"] != "handed-over" for node in found["nodes"])
        return (
            current
            and settled
            and all(re.search(r"flapping|starved|token|latency|margin\.copies", one["code"]) for one in found["alarms"])
        )

    for name in lab.names:
        master = wait_for(lab, is_healthy, f"no alarm on {name}", name)["mastership"]["master"]
    return f"node{master}", f"node{3 - master}"


def wait_rows_on(lab, writers, name):
    """Wait for commits, which that node must acknowledge. If the other one does, its copy must not be stale."""
    master = writers.wait_rows().node
    must_be_safe(lab, writers, master)
    assert master == name


def test_the_other_host_has_every_commit_after_the_master_loses_power(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql-replicated"))
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        first = writers.wait_rows(count=20).node
        [second] = {"node1", "node2"} - {first}
        lab.kill(first)
        wait_alarm(lab, f"writes are waiting: there is no working replica on {first}")
        must_hold(all(row.node == first for row in writers.rows), f"{second} has acknowledged a single copy")
        lab.run("witness", "coroctl", "accept-single-copy", second, "--yes")
        writers.wait_rows(not_on=first)
    must_be_safe(lab, writers, second)


@VARIANT
def test_the_master_is_rebooted_as_the_manual_says(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql-replicated"))
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        first, second = wait_healthy(lab)
        refused = lab.ask("witness", "coroctl", "maintenance", first, "--yes")
        assert refused.returncode
        assert "writing needs 2" in refused.stderr
        said = lab.run("witness", "coroctl", "maintenance", first, "--force", "ok-to-stop", "--yes")
        assert "NOT safe to switch it off" in said
        writers.wait_rows(not_on=first)
        lab.kill(first)
        wait_alarm(lab, f"writes are waiting: there is no working replica on {first}")
        lab.run("witness", "coroctl", "accept-single-copy", second, "--yes")
        writers.wait_rows(count=20)
        lab.start(first)

        def has_caught_up(found):
            """Until then the master changes the mark, and no other change is accepted meanwhile."""
            return [node["replica"]["stale"] for node in found["nodes"] if node["replica"]] == ["off", "off"]

        wait_for(lab, has_caught_up, f"{first} to catch up")
        end = ("coroctl", "maintenance", first, "--end")
        lab.until(lambda: lab.ask("witness", *end, "--dry-run").returncode == 0, WAIT_S, f"{first} to be back")
        lab.run("witness", *end, "--yes")
        assert wait_healthy(lab) == (second, first)
    must_be_safe(lab, writers, second)


@VARIANT
def test_a_drill_under_load_loses_no_commit(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql-replicated"))
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        first, second = wait_healthy(lab)
        for name in lab.names:
            lab.run(name, "corolistener", "--try-config")
        print(said := lab.run("witness", "coroctl", "drill", "--yes", timeout_s=600))
        assert re.search(rf"{second} +passed .* reached from {first}\n{first} \(back\) +passed .*\nwitness +skip", said)
        assert second in {row.node for row in writers.rows}
        assert wait_healthy(lab) == (first, second)
    must_be_safe(lab, writers, first)


@pytest.mark.slow
def test_writes_wait_and_a_stale_host_is_barred(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql-replicated"))
    assert lab.ask("witness", "sh", "-c", "command -v nft || ls /usr/lib/postgresql/*/bin/postgres").returncode
    assert lab.ask("witness", "corolistener", "--check-config").stderr == ""
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        first, second = wait_healthy(lab)
        lab.kill("witness")
        writers.wait_rows(count=50)
        lab.start("witness")
        assert wait_healthy(lab) == (first, second)

        lab.kill(second)
        wait_alarm(lab, "writes are waiting")
        lab.start(second)
        writers.wait_rows()
        assert wait_healthy(lab) == (first, second)

        lab.kill(first)
        wait_alarm(lab, f"writes are waiting: there is no working replica on {first}")
        wait_output(lab, "witness", f"coroctl accept-single-copy {second}", "check")
        must_hold(all(row.node == first for row in writers.rows), f"{second} has acknowledged a single copy")
        lab.run("witness", "coroctl", "accept-single-copy", second, "--yes")
        writers.wait_rows(not_on=first, count=20)

        lab.kill(second, "witness")
        lab.start(first)
        lab.start("witness")
        stale = wait_alarm(lab, f"the copy on {first} is stale")
        must_hold(stale["mastership"]["master"] is None, "there is a master, though only the stale copy is online")
        lab.start(second)
        wait_rows_on(lab, writers, second)
        assert wait_healthy(lab) == (second, first)

        lab.kill(second)
        wait_alarm(lab, f"writes are waiting: there is no working replica on {second}")
        must_be_safe(lab, writers, first)
        lab.start(second)
        writers.wait_rows(not_on=second)
    print(f"{len(writers.rows)} rows acknowledged")
    must_be_safe(lab, writers, first)


@VARIANT
def test_with_single_copy_after_s_writes_resume_without_an_operator(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql-replicated"))
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        first, second = wait_healthy(lab)
        edit(lab, lambda text: text.replace("replica_sync: 1", "replica_sync: 1\n    single_copy_after_s: 5"))
        wait_for(lab, lambda found: "margin.copies" not in [one["code"] for one in found["alarms"]], "a margin")
        assert wait_healthy(lab) == (first, second)

        lab.kill(first)
        writers.wait_rows(not_on=first, count=20)
        wait_alarm(lab, f"new commits are only on {second}, as single_copy_after_s allows")
        wait_output(lab, second, "was accepted by single_copy_after_s", "events")

        lab.kill(second)
        lab.start(first)
        stale = wait_alarm(lab, f"the copy on {first} is stale")
        must_hold(stale["mastership"]["master"] is None, "there is a master, though only the stale copy is online")
        lab.start(second)
        wait_rows_on(lab, writers, second)
        assert wait_healthy(lab) == (second, first)

        lab.kill(second)
        writers.wait_rows(not_on=second, count=20)
    must_be_safe(lab, writers, first)


@VARIANT
def test_vms_are_recovered_on_the_other_host_and_the_witness_is_not_fenced(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, vms=2, adopt=True, fencing="agent"))
    master, standby = wait_healthy(lab)
    assert "is a witness" in lab.ask(master, "coroctl", "promote", "witness", "--yes").stderr
    lab.kill("witness")
    wait_for(lab, lambda found: "the witness, is offline" in json.dumps(found["alarms"]), "the alarm", master)
    lab.start("witness")
    assert wait_healthy(lab) == (master, standby)
    lab.kill(master)
    lab.until(lambda: len(lab.run(standby, "virsh", "list", "--name").split()) == 2, WAIT_S, "both VMs")
    assert "witness" not in (lab.plan.folder / "power/log").read_text()


@VARIANT
def test_the_witness_knows_that_a_shared_disk_needs_fencing(make_lab):
    lab = make_lab(Wanted(**TWO_HOSTS, service="postgresql"))
    wait_for(lab, lambda found: found["mastership"]["master"] and not found["alarms"], "a master, and no alarm")
    edit(lab, lambda text: text.replace("fencing: agent", "fencing: none"))
    wait_for(lab, lambda found: "margin.no-fencing" in [one["code"] for one in found["alarms"]], "the alarm")
    wait_output(lab, "witness", "confirm-dead", "what-if", "--lose", "node1")
