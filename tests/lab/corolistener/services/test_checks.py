"""Checks and hooks under a real systemd: the processes that they leave behind, and `service_check_fall`."""

from __future__ import annotations

import pytest

from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FOLDER = "/etc/corolistener"
SERVER = "setsid tail -f /dev/null >/dev/null 2>&1 &"
HARMLESS = "(sleep 0.2; true) >/dev/null 2>&1 & sleep 100 >/dev/null 2>&1 & systemd-run -q timeout 5 tail -f /dev/null"


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=1000, lease_ms=3000, heartbeat_ms=300)


@pytest.fixture
def set_keys(cluster):
    """Return a function that adds keys to corosync.conf, until the test ends."""
    added = []

    def add(**keys):
        added.append("".join(f"\n  {key}: {value}" for key, value in keys.items()))
        cluster.edit(lambda text: text.replace("corolistener {", "corolistener {" + added[0]))

    yield add
    cluster.edit(lambda text: text.replace(added[0], ""))


def put(cluster, names, file, script):
    for name in names:
        write = f"printf '#!/bin/sh\\n%s\\n' '{script}' > new; chmod 755 new; mv new {file}"
        cluster.shell(name, f"cd {FOLDER}; mkdir -p hooks.d; {write}")


def wait_alarm(cluster, name, *sources):
    """Wait until the node shows the alarm for exactly these programs."""

    def is_shown():
        output = " ".join(cluster.lab.ask(name, "coroctl", "check", "-v").stdout.split())
        shown = [one for one in ("node_check", "service_check") if f"started by {one}" in output]
        named = all(f"tail, started by {one} {FOLDER}/" in output for one in sources)
        return bool(output) and shown == list(sources) and named

    until(is_shown, 60, f"the alarm about {sources}", every_s=1)


@pytest.mark.long(piece="variants")
def test_processes_that_are_left_behind_are_an_alarm_until_the_program_is_mended(cluster, set_keys):
    master, names = cluster.settle(), cluster.lab.names
    other = next(name for name in names if name != master)
    put(cluster, names, "check", "true")
    put(cluster, [other], "check", SERVER)
    set_keys(node_check=f"{FOLDER}/check", service_check=f"{FOLDER}/check", service_check_interval_ms=1000)
    wait_alarm(cluster, master, "node_check")
    cluster.wait_eligible(other)
    cluster.lab.run(other, "coroctl", "promote", other, "--yes", timeout_s=90)
    wait_alarm(cluster, master, "node_check", "service_check")

    put(cluster, [other], "check", HARMLESS)
    wait_alarm(cluster, master)

    put(cluster, [master], "check", "setsid tail -f /dev/null &")  # it keeps the check's output open
    wait_alarm(cluster, master, "node_check")


def test_a_hooks_delivery_outlives_the_hook_and_the_daemon(cluster):
    master = cluster.settle()
    cluster.shell(master, "mkfifo /run/relay")
    put(cluster, [master], "hooks.d/mail", "[ $COROLISTENER_EVENT = demote ] || exit 0; echo mail >/run/relay &")
    cluster.lab.run(master, "systemctl", "stop", "corolistener", timeout_s=60)
    delivered = cluster.lab.ask(master, "timeout", "20", "cat", "/run/relay").stdout
    cluster.shell(master, f"rm /run/relay {FOLDER}/hooks.d/mail; systemctl start corolistener")
    assert delivered == "mail\n"


def test_a_hung_service_that_would_not_stop_fails_over(cluster, set_keys):
    master = cluster.settle()
    unit = "/run/systemd/system/vmmgr.service.d/deaf.conf"
    deaf = r"[Service]\nKillSignal=SIGWINCH\nTimeoutStopSec=infinity\n"
    cluster.shell(master, f"printf '{deaf}' > {unit}; systemctl daemon-reload")
    put(cluster, cluster.lab.names, "page", "curl -sf http://127.0.0.1:1500/ && touch /run/answered")
    check = {"service_check_interval_ms": 500, "service_check_timeout_ms": 1000, "service_check_fall": 2}
    set_keys(service_check=f"{FOLDER}/page", service_restarts=0, service_stop_s=3600, **check)
    until(lambda: not cluster.lab.ask(master, "test", "-e", "/run/answered").returncode, 60, "a check", every_s=0.2)
    cluster.lab.freeze(master, "vmmgr")
    until(lambda: cluster.settle() != master, 60, "another master", every_s=0.5)
    assert any("no end within 1 s" in line for line in cluster.lab.log(master))
    cluster.shell(master, f"rm {unit}; systemctl daemon-reload")
