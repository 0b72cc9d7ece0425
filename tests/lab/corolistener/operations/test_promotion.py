"""Failed promotions: the virtual IP cannot be added, or the service misbehaves."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host.run import attempt, run, until
from tests.checker.records import Spoken
from tests.lab.corolistener.changes import LATER_S, Asking, Files, change_took_s, settled_master
from tests.lab.corolistener.cluster import edit
from tests.lab.marks import VARIANT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster
    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow]

FORWARDING = "3"
"""Of a bridge's port."""
SHORT_TIMES = "  service_start_s: 2\n  service_stop_s: 2"
DROP_IN = "/run/systemd/system/vmmgr.service.d/fault.conf"
NOTIFY_FLOOD = """
import os, socket
for _ in range(3):
    os.fork()
notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
while True:
    notify.sendto(bytes([97, 10]) * 2000, "/run/systemd/notify")
"""
HoldUp = Callable[["Lab", str], AbstractContextManager[None]]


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
        pytest.param(("ExecStartPre=/bin/sleep 600",), marks=VARIANT),
    ],
    ids=["fails", "hangs"],
)
def test_a_manager_that_does_not_start(cluster: Cluster, fault: tuple[str, ...]) -> None:
    """Three times on the best node, or once if it hangs; then the next one."""
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    manager_with(cluster, second, *fault)
    marks = cluster.marks()
    cluster.lab.kill(master)
    cluster.checker.wait_answer(third, timeout_s=60)
    assert cluster.settle() == third
    cluster.wait_line(second, "alarm", "what=promotion", since=marks)
    failed = cluster.lines(second, "step-failed", since=marks)
    cluster.checker.prove(f"{len(failed)} steps failed on {second}: {failed[0]}")
    assert len(failed) == (1 if "sleep" in fault[0] else 3)
    cluster.finish()


@VARIANT
def test_a_manager_that_does_not_answer_on_its_port(cluster: Cluster) -> None:
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    manager_with(cluster, second, "ExecStart=", "ExecStart=/bin/sleep 600")
    marks = cluster.marks()
    cluster.lab.kill(master)
    cluster.checker.wait_answer(third, timeout_s=60)
    assert cluster.settle() == third
    cluster.checker.prove(cluster.wait_line(second, "step-failed", "ports", since=marks))
    cluster.finish()


def test_a_manager_that_does_not_stop(cluster: Cluster) -> None:
    """It is killed when its time is up, so that the hand-over goes on."""
    master = cluster.settle()
    manager_with(cluster, master, "ExecStop=/bin/sleep 600", "TimeoutStopSec=600")
    following, marks = cluster.best(without=master), cluster.marks()
    cluster.lab.run(master, "systemctl", "--no-block", "stop", "corolistener")
    cluster.checker.wait_answer(following, timeout_s=30)
    cluster.wait_service(following, running=True)
    cluster.checker.prove(cluster.wait_line(master, "step", "kill the manager", since=marks))
    cluster.finish(answered=(master, following))


@contextmanager
def stopped_systemd(lab: Lab, name: str) -> Iterator[None]:
    systemd = lab.init_pid(name)
    assert systemd is not None
    os.kill(systemd, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(systemd, signal.SIGCONT)


@contextmanager
def flooded_systemd(lab: Lab, name: str) -> Iterator[None]:
    """A user without rights keeps the node's systemd from doing anything else. That takes a whole core."""
    flood = f"setsid runuser -u nobody -- python3 -c '{NOTIFY_FLOOD}' >/dev/null 2>&1 & echo $!"
    session = lab.run(name, "sh", "-c", flood).strip()
    try:
        yield
    finally:
        lab.run(name, "bash", "-c", f"kill -KILL -- -{session}")


HOLD_UP = pytest.mark.parametrize("hold_up", [stopped_systemd, flooded_systemd])


def wait_until_all_warn(cluster: Cluster, name: str, *, warn: bool = True) -> None:
    def warns(at: str) -> bool:
        return f"{name}: systemd is not responding" in cluster.lab.ask(at, "coroctl", "check", "-v").stdout

    until(lambda: all(warns(at) is warn for at in cluster.lab.names), 60, "all nodes to know whether systemd answers")


def test_a_node_whose_systemd_hangs_as_it_is_elected_hands_the_role_on(cluster: Cluster) -> None:
    master = cluster.settle()
    second = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, second}
    cluster.lab.isolate(master)
    with stopped_systemd(cluster.lab, second):
        cluster.checker.wait_answer(third, timeout_s=60)
        cluster.wait_service(third, running=True)
        cluster.checker.prove(f"systemd was stopped on {second}, and {third} serves")
    cluster.lab.heal()
    assert cluster.settle() == third
    cluster.finish()


@VARIANT
@HOLD_UP
def test_a_node_whose_systemd_hangs_delays_no_change_and_no_failover(cluster: Cluster, hold_up: HoldUp) -> None:
    master, lab = settled_master(cluster), cluster.lab
    second = cluster.best(without=master)
    (third,) = set(lab.names) - {master, second}
    undisturbed = change_took_s(cluster, second)
    with hold_up(lab, second):
        wait_until_all_warn(cluster, second)
        assert change_took_s(cluster, second) <= undisturbed + LATER_S
        refused = lab.ask(master, "coroctl", "promote", second, "--yes")
        assert (refused.returncode, "systemd is not responding" in refused.stdout) == (4, True), refused
        cluster.checker.prove(refused.stdout)
        cluster.wait_eligible(third)
        lab.kill(master)
        cluster.checker.wait_answer(third)
        cluster.wait_service(third, running=True)
    cluster.wait_eligible(second)
    cluster.finish(answered=(master, third))


@VARIANT
@HOLD_UP
def test_a_master_whose_systemd_hangs_goes_on_serving_and_makes_changes(cluster: Cluster, hold_up: HoldUp) -> None:
    master, lab = settled_master(cluster), cluster.lab
    second, undisturbed = cluster.best(without=master), change_took_s(cluster, master)
    cluster.wait_eligible(second)
    with hold_up(lab, master):
        wait_until_all_warn(cluster, master)
        for at in (master, second):
            refused = lab.ask(at, "coroctl", "promote", second, "--yes")
            assert (refused.returncode, "the role cannot move" in refused.stdout) == (4, True), refused
        cluster.checker.prove(refused.stdout)
        assert change_took_s(cluster, master) <= undisturbed + LATER_S
    wait_until_all_warn(cluster, master, warn=False)
    cluster.finish(answered=(master,))


def test_a_node_without_its_guard_is_passed_over_and_every_node_says_so(cluster: Cluster) -> None:
    master, lab = cluster.settle(), cluster.lab
    second = cluster.best(without=master)
    (third,) = set(lab.names) - {master, second}
    lab.run(second, "systemctl", "stop", "corolistener-guard")

    def says_why(name: str) -> bool:
        return "the guard process is not running" in lab.run(name, "coroctl", "status")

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


@VARIANT
def test_a_mask_below_32_needs_no_setting_of_the_host(cluster: Cluster) -> None:
    """The daemon sets promote_secondaries itself, although its sandbox cannot write to /proc/sys."""
    master, files = settled_master(cluster), Files(cluster)
    files.wait_same()
    second = cluster.best(without=master)
    setting = "net.ipv4.conf.eth0.promote_secondaries"
    cluster.shell(second, f"sysctl -qw net.ipv4.conf.all.promote_secondaries=0 {setting}=0")
    cluster.edit(lambda text: text.replace("corolistener {", "corolistener {\n  cloud_mask: 24"))
    try:
        for name in cluster.lab.names:
            Asking(cluster, name).wait_loaded(files.version(name))
        promote = ("coroctl", "promote", second)
        cluster.lab.until(lambda: not cluster.lab.ask(master, *promote, "--dry-run").returncode, 60, "the preflight")
        cluster.lab.run(master, *promote, "--yes", timeout_s=90)
        assert cluster.settle() == second
        assert f"{cluster.ip}/24" in cluster.shell(second, "ip address show eth0")
        assert cluster.shell(second, f"sysctl -n {setting}").strip() == "1"
    finally:
        cluster.edit(lambda text: text.replace("\n  cloud_mask: 24", ""))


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


def test_a_stranger_has_the_address(cluster: Cluster, stranger: str) -> None:
    """Nobody can silence a stranger: the master says so, and stays."""
    cluster.checker.provoked = True
    master = cluster.wait_master()

    def spoke() -> int:
        return sum(one.mac == stranger for one in cluster.checker.records().of(Spoken))

    try:
        cluster.checker.prove(cluster.wait_line(master, "address-conflict", stranger))
        until(lambda: spoke() > 10, 60, "the stranger to go on answering")
    finally:
        report = cluster.checker.report()
        among_nodes = tuple(each for each in report.speakers if stranger not in (each.first, each.second))
        report._replace(speakers=among_nodes).must_be_safe()
    assert {each.first for each in report.speakers} | {each.second for each in report.speakers} == {stranger, master}
