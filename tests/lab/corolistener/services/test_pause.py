"""A pause under a real systemd: it outlasts the master's daemon, but not the master."""

from __future__ import annotations

import pytest

from coroctl.lab.lifecycle import Wanted

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module")
def wanted():
    """A busy machine may need longer than the default lease to start a daemon again."""
    return Wanted(token_ms=1000, lease_ms=6000)


def restart_daemon(cluster, master):
    marks = cluster.marks()
    cluster.lab.run(master, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.wait_line(master, "renewed-after-restart", since=marks)
    assert "guard.unguarded" not in cluster.wait_output(master, "schema migration", "coroctl", "check", "-v")


def test_a_pause_outlasts_restarts_of_the_daemon_and_ends_with_the_master(cluster):
    lab = cluster.lab
    master = cluster.settle()
    heir = cluster.best(without=master)
    leases = cluster.leases()
    server = cluster.main_pid(master, "vmmgr")
    lab.run(heir, "coroctl", "pause", "--reason", "schema migration", "--yes", timeout_s=60)

    restart_daemon(cluster, master)
    assert cluster.main_pid(master, "vmmgr") == server

    lab.run(master, "systemctl", "stop", "vmmgr")
    restart_daemon(cluster, master)
    cluster.wait_output(heir, "vmmgr.service is stopped", "coroctl", "check", "-v")
    assert cluster.main_pid(master, "vmmgr") == 0
    lab.run(master, "systemctl", "start", "vmmgr")
    cluster.wait_service(master, running=True)
    assert cluster.leases() == leases

    lab.kill(master)
    cluster.checker.prove(f"{master} was switched off")
    cluster.wait_service(heir, running=True)
    assert "schema migration" not in cluster.wait_output(heir, f"{heir} serves", "coroctl", "check", "-v")
    cluster.finish(answered=(master, heir))
