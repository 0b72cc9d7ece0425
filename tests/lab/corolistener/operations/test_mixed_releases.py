"""node2 runs a release that knows neither node_check nor replica_position."""

from __future__ import annotations

import pytest

from coroctl.cli.main import main
from coroctl.lab import ssh
from coroctl.lab.lifecycle import Wanted
from tests.lab.corolistener.cluster import CONF
from tests.lab.corolistener.operations.test_upgrade import install, unpack
from tests.lab.recipes.page import wait_check

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="packages"), pytest.mark.timeout(600)]

FORMER_RELEASE = "ace2a5d7"
PROGRAMS = """
cd /etc/corolistener
printf '#!/bin/sh\\n[ ! -e /run/ill ]\\n' > check
printf '#!/bin/sh\\necho 0 0\\n' > position
chmod 755 check position
"""


@pytest.fixture(scope="module")
def wanted():
    return Wanted(lease_ms=4000, ssh=True)


def add_key(cluster, line):
    cluster.edit(lambda text: text.replace("service: vmmgr.service", f"service: vmmgr.service\n  {line}"))


def promote(cluster, name, *, at):
    """The request is refused while the master raises its priority."""
    cluster.lab.until(
        lambda: not cluster.lab.ask(at, "coroctl", "promote", name, "--yes", timeout_s=90).returncode, 90, "promote"
    )
    cluster.checker.wait_answer(name)
    assert cluster.settle() == name
    cluster.checker.prove(f"{name} was promoted")


@pytest.fixture(autouse=True)
def _mixed(cluster, tmp_path):
    """node2 runs the former release, and node1 is master."""
    if cluster.lab.ask("node2", "test", "-e", "/etc/corolistener/position").returncode:
        cluster.lab.run("node2", "systemctl", "stop", "corolistener", "corolistener-guard", timeout_s=60)
        install(cluster, "node2", unpack(FORMER_RELEASE, tmp_path))
        cluster.lab.run("node2", "systemctl", "start", "corolistener", timeout_s=60)
        for name in cluster.lab.names:
            cluster.shell(name, PROGRAMS)
    if cluster.settle() != "node1":
        promote(cluster, "node1", at="node3")
    cluster.checker.mark()


def add_node_check(cluster):
    if "node_check" not in cluster.shell("node1", f"cat {CONF}"):
        add_key(cluster, "node_check: /etc/corolistener/check\n  node_check_timeout_ms: 20000")


def test_the_role_moves_both_ways_without_the_new_keys(cluster):
    promote(cluster, "node2", at="node3")
    promote(cluster, "node1", at="node2")
    cluster.finish(answered=("node1", "node2", "node1"))


def test_a_maintenance_through_it_asks_for_an_upgrade(cluster, monkeypatch, capsys):
    monkeypatch.setenv("COROCTL_SSH", ssh.command(cluster.lab.plan))
    promote(cluster, "node2", at="node3")
    assert main(["--host", "node2", "maintenance", "node3", "--yes"]) != 0
    assert "coroctl on node2 is of an earlier release" in "".join(capsys.readouterr())
    promote(cluster, "node1", at="node2")
    cluster.finish(answered=("node1", "node2", "node1"))


def test_it_takes_over_from_a_master_that_fails_node_check(cluster):
    add_node_check(cluster)
    cluster.wait_eligible("node2")
    for name in ("node3", "node1"):
        cluster.shell(name, "touch /run/ill")
        wait_check(cluster.lab, "node3", 1, "node_check fails", name)
    cluster.checker.wait_answer("node2")
    for name in ("node3", "node1"):
        cluster.shell(name, "rm /run/ill")
    promote(cluster, "node1", at="node3")
    cluster.finish(answered=("node1", "node2", "node1"))


def test_it_is_passed_over_with_replica_position(cluster):
    add_node_check(cluster)
    assert cluster.best(without="node1") == "node2"
    cluster.edit(lambda text: text.replace("replication: on", "").replace("prio:", "replication: on\n    prio:"))
    add_key(cluster, "replica_position: /etc/corolistener/position")
    wait_check(cluster.lab, "node3", 2, "an earlier release ignores replica_position", "node2")
    assert "upgrade coroctl there" in cluster.lab.ask("node1", "coroctl", "promote", "node2", "--yes").stdout
    cluster.shell("node1", "touch /run/ill")
    cluster.checker.wait_answer("node3")
    assert cluster.settle() == "node3"
    assert cluster.lines("node3", "newest-data")
