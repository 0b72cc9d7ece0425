"""``suspend``, ``resume`` and ``maintenance`` on Debian's Pacemaker, on a node and over ssh."""

from __future__ import annotations

import json
import os
import re
from xml.etree import ElementTree

import pytest

from coroctl.lab import lifecycle
from tests import foreign_clusters
from tests.lab.test_remote import typed

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(300)]
STANDBY = "crm_attribute --node node1 --name standby --update on"
PROGRAM = "/usr/local/bin/coroctl"
READING = ("corosync-cmapctl", "corosync-quorumtool", "crm_mon", "cibadmin")
"""The tools that docs/reference/remote.md names for sudo."""


@pytest.fixture(scope="module")
def running():
    name = f"t{os.getpid()}-drain"
    try:
        yield foreign_clusters.healthy_pacemaker(name)
    finally:
        lifecycle.down(name)


@pytest.fixture
def lab(running):
    """All nodes are in service. node1 runs the group and the promoted instance, and both prefer it."""
    yield running
    running.run("node1", "crm_attribute", "--name", "maintenance-mode", "--delete")
    for name in running.names:
        for lifetime in ("forever", "reboot"):
            running.run("node1", "crm_attribute", "--node", name, "-n", "standby", "-D", "--lifetime", lifetime)
    settle(running)


@pytest.fixture
def without_coroctl(lab):
    """The usual nodes behind ``--host``. Only on these does coroctl use the sudo rules for single tools."""
    for name in lab.names:
        lab.run(name, "mv", PROGRAM, f"{PROGRAM}.away")
    yield lab
    for name in lab.names:
        lab.run(name, "mv", f"{PROGRAM}.away", PROGRAM)


def settle(lab):
    lab.run("node1", "crm_resource", "--wait", timeout_s=60)


def status(lab):
    return ElementTree.fromstring(lab.run("node2", "crm_mon", "--output-as=xml"))  # noqa: S314


def active_on(lab, name):
    """Return Pacemaker's own word on the role of each resource there."""
    resources = status(lab).findall("resources//resource")
    return {row.get("id"): row.get("role") for row in resources if row.find(f"node[@name='{name}']") is not None}


def in_standby(lab):
    return [node.get("name") for node in status(lab).findall("nodes/node[@standby='true']")]


def configuration(lab):
    return lab.run("node1", "cibadmin", "--query", "--scope", "configuration")


def change(lab, *words):
    """Return the exit code and the JSON of a command on node2."""
    ended = lab.ask("node2", "coroctl", *words, "--yes", "--json", timeout_s=120)
    assert ended.stdout, ended.stderr
    return ended.returncode, json.loads(ended.stdout)


def effects(told, what):
    return [effect["text"] for effect in told["preflight"]["effects"] if effect["what"] == what]


def failed_checks(told):
    return {check["name"]: check["reason"] for check in told["preflight"]["checks"] if check["verdict"] == "fail"}


def test_a_group_and_a_promoted_clone_leave_the_node_and_return(lab):
    at_home = active_on(lab, "node1")
    assert at_home == {"db": "Promoted", "files": "Started", "web": "Started"}
    code, told = change(lab, "maintenance", "node1", "--dry-run")
    assert (code, effects(told, "command"), in_standby(lab)) == (0, [STANDBY], [])
    foretold = "\n".join(effects(told, "moves"))
    group_host = re.search(r"files and web move to (\w+)", foretold)[1]
    promoted_host = re.search(r"db is promoted on (\w+)", foretold)[1]

    code, told = change(lab, "maintenance", "node1")
    assert (code, told["outcome"]["ok_to_stop"]) == (0, "yes"), told
    assert (in_standby(lab), active_on(lab, "node1")) == (["node1"], {})
    assert active_on(lab, group_host).items() >= {"files": "Started", "web": "Started"}.items()
    assert active_on(lab, promoted_host)["db"] == "Promoted"
    assert lab.run("node3", "coroctl", "maintenance").strip() == "node1: in standby, empty; may be switched off"

    code, told = change(lab, "maintenance", "node1", "--end")
    assert (code, in_standby(lab), active_on(lab, "node1")) == (0, [], at_home), told
    assert "files and web move to node1" in effects(told, "moves")


def test_resume_ends_a_standby_until_reboot(lab):
    lab.run("node1", *STANDBY.split(), "--lifetime", "reboot")
    lab.until(lambda: not active_on(lab, "node1"), 30, "an empty node1")
    settle(lab)
    code, told = change(lab, "resume", "node1")
    assert (code, in_standby(lab)) == (0, []), told
    assert active_on(lab, "node1")["web"] == "Started"


def test_the_last_node_is_refused(lab):
    lab.run("node1", "pcs", "node", "standby", "node2", "node3")
    settle(lab)
    before = configuration(lab)
    code, told = change(lab, "suspend", "node1")
    assert (code, configuration(lab)) == (4, before)
    assert {"db", "files", "web"} <= set(re.findall(r"\w+", failed_checks(told)["resources"]))


def test_maintenance_mode_is_refused(lab):
    lab.run("node1", "crm_attribute", "--name", "maintenance-mode", "--update", "true")
    settle(lab)
    before = configuration(lab)
    code, told = change(lab, "suspend", "node1")
    assert (code, configuration(lab)) == (4, before)
    assert "maintenance-mode" in failed_checks(told)["manager"]


def over_ssh(lab, user, *words):
    return typed(lab, "--host", f"{user}@node3", *words, "--yes", "--timeout", "30")


def with_account(lab, user, programs):
    """Give every node an account that may run these programs with sudo."""
    script = f"""
        useradd --password '*' --home-dir / {user}
        paths=$(for program; do command -v $program; done | paste -sd,)
        echo "{user} ALL=(root) NOPASSWD: $paths" > /etc/sudoers.d/{user}
    """
    for name in lab.names:
        lab.run(name, "sh", "-ec", script, "sh", *programs)


def assert_refused(lab, user):
    before = configuration(lab)
    code, output = over_ssh(lab, user, "suspend", "node1")
    assert (code, configuration(lab)) == (4, before), output
    assert "this needs root, or sudo for crm_attribute" in output


def test_sudo_for_the_reading_tools_changes_nothing(without_coroctl):
    with_account(without_coroctl, "watcher", READING)
    assert_refused(without_coroctl, "watcher")


def test_sudo_for_coroctl_changes_nothing(lab):
    with_account(lab, "monitor", ("coroctl", "cibadmin"))
    assert_refused(lab, "monitor")


def test_a_node_is_drained_over_ssh_as_root_and_resumed_with_sudo(without_coroctl):
    lab = without_coroctl
    code, output = over_ssh(lab, "root", "suspend", "node1")
    assert (code, in_standby(lab), active_on(lab, "node1")) == (0, ["node1"], {}), output
    assert f"ran {STANDBY}" in output
    assert "ok-to-stop: yes" in output
    with_account(lab, "patcher", (*READING, "crm_attribute"))
    code, output = over_ssh(lab, "patcher", "resume", "node1")
    assert (code, in_standby(lab), active_on(lab, "node1")["web"]) == (0, [], "Started"), output
