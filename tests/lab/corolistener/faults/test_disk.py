"""The disk of a standby is full, or takes nothing any more, when the master loses its power or the file changes."""

from __future__ import annotations

import subprocess
from typing import TYPE_CHECKING

import pytest

from tests.checker import proof
from tests.lab.corolistener.cluster import CONF, STATE
from tests.lab.marks import VARIANT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FOLDER = "/var/lib/corolistener"
TAKEOVER_MS = 2500
NOTICED_S = 90
"""A disk is tried every minute."""


@pytest.fixture
def standby(cluster: Cluster) -> Iterator[str]:
    """The next master: its state stands on a small disk of its own."""
    name = cluster.best(without=cluster.settle())
    move = f"cp -a {FOLDER} /var/tmp/kept && mount -t tmpfs -o size=16M,mode=0700 tmpfs {FOLDER}"
    cluster.shell(name, f"systemctl stop corolistener && {move} && cp -a /var/tmp/kept/. {FOLDER}")
    cluster.lab.run(name, "systemctl", "start", "corolistener")
    cluster.settle()
    cluster.wait_eligible(name)
    cluster.checker.mark()
    yield name
    if cluster.lab.is_on(name):
        cluster.shell(name, f"systemctl stop corolistener && umount {FOLDER}; rm -r /var/tmp/kept")


def test_a_full_disk_keeps_nobody_from_taking_over(cluster: Cluster, standby: str) -> None:
    master = cluster.settle()
    full = cluster.shell(standby, f"dd if=/dev/zero of={FOLDER}/ballast bs=4k 2>&1; df --output=avail {FOLDER}")
    assert full.split()[-1] == "0"
    cluster.checker.prove(f"{standby}: {full.splitlines()[0]}")
    cluster.lab.kill(master)
    cluster.checker.prove(f"the link of {master}: {proof.carrier(cluster.lab, master)}")
    cluster.checker.wait_answer(standby)
    assert cluster.settle() == standby
    cluster.finish(silence_ms=TAKEOVER_MS, answered=(master, standby))


def change_attribute(cluster: Cluster, name: str, attribute: str, file: str = STATE) -> None:
    """Of a file: with "+i" nobody can write to it, root included. A node may not do this itself."""
    subprocess.run(["chattr", attribute, f"/proc/{cluster.lab.init_pid(name)}/root{file}"], check=True)


@VARIANT
def test_a_disk_that_takes_nothing_is_an_alarm_before_anybody_needs_it(cluster: Cluster, standby: str) -> None:
    master, marks = cluster.settle(), cluster.marks()
    change_attribute(cluster, standby, "+i")
    cluster.checker.prove(cluster.wait_line(standby, "alarm", "what=store", since=marks, timeout_s=NOTICED_S))
    cluster.lab.until(lambda: not cluster.eligible(standby), 60, f"{standby} to be ineligible")
    change_attribute(cluster, standby, "-i")
    cluster.wait_eligible(standby)
    cluster.finish(silence_ms=200, answered=(master,))


@VARIANT
def test_a_corosync_that_systemd_gave_up_on_is_started_when_the_file_can_be_stored(cluster: Cluster) -> None:
    lab, master = cluster.lab, cluster.settle()
    late, limit = cluster.best(without=master), "/run/systemd/system/corosync.service.d"
    prio = str(cluster.priorities()[master] + 1)
    # An immutable file stands for the full disk, and one failed start for ten.
    cluster.shell(
        late,
        f"mkdir -p {limit}; printf '[Unit]\\nStartLimitBurst=1\\n' > {limit}/once.conf; systemctl daemon-reload;"
        " systemctl stop corosync; systemctl reset-failed corosync",
    )
    change_attribute(cluster, late, "+i", CONF)
    try:
        lab.until(lambda: not lab.ask(master, "coroctl", "priority", master, prio, "--yes").returncode, 60, "a change")
        lab.run(late, "systemctl", "start", "--no-block", "corosync")
        lab.until(lambda: not lab.ask(late, "systemctl", "is-failed", "corosync").returncode, 60, "corosync to fail")
        cluster.checker.prove(f"systemd has given up on corosync of {late}")
    finally:
        change_attribute(cluster, late, "-i", CONF)
    lab.wait("formed", timeout_s=60)
    cluster.shell(late, f"rm {limit}/once.conf; systemctl daemon-reload")
    cluster.finish(answered=(master,))
