"""Rows 21 and 22: the address cannot be had, or the manager does not do what it should."""

from __future__ import annotations

import os
import signal
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host.run import attempt, run, until
from tests.checker.records import Spoken
from tests.lab.corolistener.cluster import edit

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster
    from tests.lab.lab import Lab

pytestmark = pytest.mark.lab

FORWARDING = "3"
"""Of a bridge's port."""
SHORT_TIMES = "  service_start_s: 2\n  service_stop_s: 2"
DROP_IN = "/run/systemd/system/vmmgr.service.d/fault.conf"


@pytest.fixture(scope="module")
def listening_lab(listening_lab: Lab) -> Lab:
    """Times in which a test can see retries."""
    edit(listening_lab, lambda text: text.replace("corolistener {", f"corolistener {{\n{SHORT_TIMES}"))
    return listening_lab


@pytest.fixture
def cluster(cluster: Cluster) -> Iterator[Cluster]:
    """At the end managers are as they were, and failures are forgotten."""
    yield cluster
    for name in cluster.lab.names:
        if not cluster.lab.is_on(name):
            cluster.lab.start(name)
        cluster.shell(name, f"rm -f {DROP_IN}; systemctl daemon-reload; systemctl reset-failed")
    cluster.forget_failures()


def manager_with(cluster: Cluster, name: str, *lines: str) -> None:
    """Change the manager's unit on one node."""
    text = "\\n".join(("[Service]", *lines, ""))
    cluster.shell(name, f"mkdir -p {DROP_IN.rpartition('/')[0]}; printf '{text}' > {DROP_IN}; systemctl daemon-reload")


@pytest.mark.parametrize(
    "fault",
    [
        ("ExecStart=", "ExecStart=/bin/false"),
        pytest.param(("ExecStartPre=/bin/sleep 600",), marks=pytest.mark.slow),
    ],
    ids=["fails", "hangs"],
)
def test_row_22_a_manager_that_does_not_start(cluster: Cluster, fault: tuple[str, ...]) -> None:
    """Three times on the best node, then the next one."""
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    manager_with(cluster, second, *fault)
    marks = cluster.marks()
    cluster.lab.kill(master)
    cluster.checker.wait_answer(third, timeout_s=60)
    assert cluster.settle() == third
    failed = cluster.lines(second, "step-failed", since=marks)
    cluster.checker.prove(f"{len(failed)} steps failed on {second}: {failed[0]}")
    assert len(failed) >= 3
    cluster.wait_line(second, "alarm", "what=promotion", since=marks)
    cluster.finish()


def test_row_22_a_manager_that_does_not_answer_on_its_port(cluster: Cluster) -> None:
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    manager_with(cluster, second, "ExecStart=", "ExecStart=/bin/sleep 600")
    marks = cluster.marks()
    cluster.lab.kill(master)
    cluster.checker.wait_answer(third, timeout_s=60)
    assert cluster.settle() == third
    failed = cluster.lines(second, "step-failed", "ports", since=marks)
    cluster.checker.prove(f"{len(failed)} checks failed on {second}: {failed[0]}")
    cluster.finish()


def test_row_22_a_manager_that_does_not_stop(cluster: Cluster) -> None:
    """It is killed when its time is up, so that the hand-over goes on."""
    master = cluster.settle()
    manager_with(cluster, master, "ExecStop=/bin/sleep 600", "TimeoutStopSec=600")
    marks = cluster.marks()
    cluster.lab.run(master, "systemctl", "--no-block", "stop", "corolistener")
    following = cluster.best(without=master)
    cluster.checker.wait_answer(following, timeout_s=30)
    cluster.wait_service(following, running=True)
    assert not cluster.service_on(master)
    cluster.checker.prove(cluster.wait_line(master, "step", "kill the manager", since=marks))
    cluster.finish(answered=(master, following))


def test_a_node_whose_systemd_hangs_hands_the_role_on(cluster: Cluster) -> None:
    """Any local user can hold systemd up, by a flood of its notify socket."""
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    systemd = cluster.lab.init_pid(second)
    assert systemd is not None
    marks = cluster.marks()
    os.kill(systemd, signal.SIGSTOP)
    try:
        cluster.lab.kill(master)
        cluster.checker.wait_answer(third, timeout_s=60)
        cluster.wait_service(third, running=True)
    finally:
        os.kill(systemd, signal.SIGCONT)
    cluster.checker.prove(cluster.wait_line(second, "alarm", "what=promotion", since=marks))
    assert cluster.settle() == third
    cluster.finish()


def test_a_node_without_its_guard_is_passed_over_and_every_node_says_so(cluster: Cluster) -> None:
    master, lab = cluster.settle(), cluster.lab
    second = cluster.best(without=master)
    (third,) = set(lab.names) - {master, second}
    lab.run(second, "systemctl", "stop", "corolistener-guard")

    def says_why(name: str) -> bool:
        return "no guard runs there" in lab.run(name, "coroctl", "status")

    until(lambda: all(map(says_why, lab.names)), 60, "all nodes to know that it cannot take over")
    refused = lab.ask(master, "coroctl", "promote", second, "--yes")
    assert refused.returncode == 4, refused
    cluster.checker.prove(refused.stdout)
    cluster.wait_eligible(third)
    lab.run(master, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.checker.wait_answer(third)
    assert cluster.settle() == third
    cluster.finish(answered=(master, third))
    lab.run(second, "systemctl", "start", "corolistener-guard")
    cluster.wait_eligible(second)


def test_row_21_an_address_that_cannot_be_added(cluster: Cluster) -> None:
    """A mask that would take the node's own address away with it is refused, on that node; the next one takes over."""
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    for name in cluster.lab.names:
        promoted = int(name != second)
        cluster.shell(name, f"sysctl -qw net.ipv4.conf.all.promote_secondaries={promoted}")
        cluster.shell(name, f"sysctl -qw net.ipv4.conf.eth0.promote_secondaries={promoted}")
    original = cluster.edit(lambda text: text.replace("corolistener {", "corolistener {\n  cloud_mask: 24"))
    try:
        marks = cluster.marks()
        cluster.lab.kill(master)
        cluster.checker.wait_answer(third, timeout_s=60)
        failed = cluster.wait_line(second, "step-failed", since=marks)
        cluster.checker.prove(failed)
        cluster.wait_line(second, "alarm", "what=promotion", since=marks)
        assert cluster.settle() == third
        cluster.finish()
    finally:
        cluster.make_whole()
        cluster.edit(lambda text: text.replace("\n  cloud_mask: 24", ""))
    assert "cloud_mask: 24" not in original


@pytest.fixture
def stranger(cluster: Cluster) -> Iterator[str]:
    """A machine on the bridge that is no node, has the cluster address and says so; its hardware address."""
    plan, mac = cluster.lab.plan, "02:00:00:00:00:99"
    end, namespace = f"clab{plan.index}strange", f"clab{plan.index}strange"
    run(["ip", "netns", "add", namespace])
    try:
        run(["ip", "link", "add", end, "type", "veth", "peer", "name", "eth0", "netns", namespace])
        run(["ip", "link", "set", end, "master", plan.networks[0].bridge, "up"])
        run(["ip", "-n", namespace, "address", "add", f"{cluster.ip}/32", "dev", "eth0"])
        run(["ip", "netns", "exec", namespace, "sysctl", "-qw", "net.ipv4.conf.eth0.arp_notify=1"])
        run(["ip", "-n", namespace, "link", "set", "eth0", "address", mac, "up"])
        bridged = Path("/sys/class/net", end, "brport/state")
        until(lambda: bridged.read_text().strip() == FORWARDING, 60, f"{end} to be let through")
        # The kernel announces a device's addresses when its hardware address is set.
        run(["ip", "-n", namespace, "link", "set", "eth0", "address", mac])
        yield mac
    finally:
        attempt(["ip", "netns", "delete", namespace])
        attempt(["ip", "link", "delete", end])


def test_row_21_a_stranger_has_the_address(cluster: Cluster, stranger: str) -> None:
    """Nobody can silence a stranger: the master says so, and stays."""
    master = cluster.wait_master()
    cluster.checker.prove(cluster.wait_line(master, "address-conflict", stranger))

    def spoke() -> int:
        return sum(one.mac == stranger for one in cluster.checker.records().of(Spoken))

    until(lambda: spoke() > 10, 60, "the stranger to go on answering")
    report = cluster.checker.report()
    print(report)
    assert report.holders == ()
    assert {each.first for each in report.speakers} | {each.second for each in report.speakers} == {stranger, master}
