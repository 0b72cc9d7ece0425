"""Daemons are restarted one by one, and somebody else takes the dead-man or the address away, or all
places of a daemon's port.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest

from coroctl.conf.schema import PRIVILEGED_PORT
from coroctl.lab.host.run import until
from tests.checker.intervals import FOREVER, Interval, levels
from tests.checker.recorder import now_us
from tests.checker.records import Held, Open
from tests.lab.corolistener.changes import LATER_S, Files, change_took_s, settled_master
from tests.lab.corolistener.cluster import LAST_S, LEASE_S
from tests.lab.marks import VARIANT
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow]

HAND_OVER_MS = 400
DEAD_MAN_BACK_MS = 200
FLOODED_MS = 200
"""The kernel of the master is busy with thousands of connections, too."""
FLOOD = f"""
import socket, sys
opened = []
while True:
    opened.append(socket.socket())
    opened[-1].setblocking(False)
    opened[-1].connect_ex((sys.argv[1], {PRIVILEGED_PORT}))
    if len(opened) > 900:
        opened.pop(0).close()
"""
IDLE_AT_COROSYNC = """
import resource, signal, socket
resource.setrlimit(resource.RLIMIT_NOFILE, (4000, 4000))
opened = [socket.socket(socket.AF_UNIX) for _ in range(1500)]
for one in opened:
    one.connect((bytes(1) + b"cfg").ljust(108, bytes(1)))
signal.pause()
"""
TAKE_PORT = f"""
import signal, socket
with socket.create_server(("", {PRIVILEGED_PORT})):
    signal.pause()
"""


def test_a_rolling_restart(cluster: Cluster) -> None:
    """At most one hand-over a node, and nobody is surprised; the next is restarted when the last is eligible again."""
    leases, marks = cluster.leases(), cluster.marks()
    for name in cluster.lab.names:
        before = cluster.main_pid(name, "corolistener")
        cluster.lab.run(name, "systemctl", "restart", "corolistener", timeout_s=60)
        cluster.checker.prove(f"corolistener on {name} was {before}, is {cluster.main_pid(name, 'corolistener')}")
        cluster.settle()
        cluster.wait_hold_offs()
    assert cluster.leases() - leases <= len(cluster.lab.names)
    assert not [line for name in cluster.lab.names for line in cluster.lines(name, "lease-lost", since=marks)]
    cluster.finish(silence_ms=HAND_OVER_MS)


@VARIANT
def test_the_masters_daemon_stops_right_after_a_slaves(cluster: Cluster) -> None:
    """The slave may not vote yet, so the successor needs the vote of the one that stops."""
    master = cluster.settle()
    following = cluster.best(without=master)
    (third,) = set(cluster.lab.names) - {master, following}
    cluster.wait_hold_offs()
    cluster.lab.run(third, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.lab.run(master, "systemctl", "stop", "corolistener", timeout_s=60)
    cluster.checker.wait_answer(following)
    cluster.wait_service(following, running=True)
    cluster.checker.prove(f"corolistener on {master} has ended: {cluster.main_pid(master, 'corolistener')}")
    cluster.finish(silence_ms=HAND_OVER_MS, answered=(master, following))


def test_nodes_are_rebooted_one_by_one(cluster: Cluster) -> None:
    leases, marks = cluster.leases(), cluster.marks()
    for name in cluster.lab.names:
        cluster.reboot(name)
        cluster.make_whole()
        assert not cluster.lines(name, "alarm", "what=service", since=marks)
    assert cluster.leases() - leases <= len(cluster.lab.names)
    cluster.finish()


def without_dead_man(cluster: Cluster, name: str) -> tuple[Interval, ...]:
    """When nothing on the node could silence the address."""
    report = cluster.checker.report()
    received = [one for one in cluster.checker.records().of(Open) if one.node == name]
    changes = [(one.moment, FOREVER if one.until == FOREVER else 0) for one in received]
    return tuple(each for each in levels(changes, report.window.end_us) if each.end_us > report.window.start_us)


@pytest.mark.parametrize("on_master", [True, pytest.param(False, marks=VARIANT)], ids=["master", "slave"])
def test_the_ruleset_is_flushed(cluster: Cluster, *, on_master: bool) -> None:
    master = cluster.settle()
    name = master if on_master else cluster.best(without=master)
    cluster.lab.run(name, "nft", "flush", "ruleset")
    until(lambda: bool(without_dead_man(cluster, name)), 60, "the checker to miss the dead-man")
    until(
        lambda: without_dead_man(cluster, name)[-1].end_us < cluster.checker.report().window.end_us,
        60,
        "the dead-man again",
    )
    (opened,) = without_dead_man(cluster, name)
    cluster.checker.prove(f"the dead-man of {name} was gone for {opened.length_us / 1e3:.1f} ms")
    assert cluster.checker.own_s(*opened) * 1000 <= DEAD_MAN_BACK_MS
    assert cluster.settle() == master
    cluster.finish(silence_ms=200, answered=(master,))


def test_the_ruleset_is_flushed_while_the_daemon_is_frozen(cluster: Cluster) -> None:
    """The address's own lifetime ends it: lease + 1.3 s. This is the one overlap that the documentation allows."""
    master = cluster.settle()
    following = cluster.best(without=master)
    cluster.checker.provoked = True
    with cluster.checker.frozen(master):
        frozen = now_us()
        cluster.lab.run(master, "nft", "flush", "ruleset")
        try:
            cluster.checker.wait_answer(following)
            until(lambda: not cluster.has_address(master), 60, f"the address of {master} to end")
        finally:
            report = cluster.checker.report()
            must_hold(sum(each.interval.length_us for each in report.holders) <= LAST_S * 1e6, report)
    print(report)
    gone = [one.moment for one in cluster.checker.records().of(Held) if one.node == master][-1]
    print(f"the address was gone {(gone - frozen) / 1e6:.2f} s after the freeze")
    assert gone - frozen <= (LEASE_S + LAST_S) * 1e6
    cluster.make_whole()


def test_the_address_is_removed_by_somebody_else(cluster: Cluster) -> None:
    master, leases, marks = cluster.settle(), cluster.leases(), cluster.marks()
    cluster.lab.run(master, "ip", "address", "del", f"{cluster.ip}/32", "dev", "eth0")
    cluster.checker.prove(cluster.wait_line(master, "alarm", "what=address-gone", since=marks))
    assert cluster.settle() == master
    cluster.finish(silence_ms=1000, answered=(master,))
    assert cluster.leases() == leases


@VARIANT
def test_an_ordinary_users_connections_hold_no_change_up(cluster: Cluster) -> None:
    master = settled_master(cluster)
    user_at = cluster.best(without=master)
    undisturbed = change_took_s(cluster, user_at)
    with flooded(cluster, user_at, master):
        took = [change_took_s(cluster, user_at) for _ in range(3)]
    print(f"a change took {undisturbed:.2f} s, and while a user held the port's places {took}")
    assert max(took) <= undisturbed + LATER_S
    cluster.finish(silence_ms=FLOODED_MS, answered=(master,))


@VARIANT
def test_an_ordinary_users_connections_to_corosync_hold_no_change_up(cluster: Cluster) -> None:
    master = settled_master(cluster)
    undisturbed = change_took_s(cluster, master)
    files = f"ls /proc/{cluster.main_pid(master, 'corosync')}/fd | wc -l"
    with run_by("nobody", cluster, master, IDLE_AT_COROSYNC):
        until(
            lambda: int(cluster.shell(master, files)) >= 1024, 60, "corosync to have as many files as is usual at most"
        )
        assert change_took_s(cluster, master) <= undisturbed + LATER_S
        cluster.checker.prove(f"corosync had {cluster.shell(master, files).strip()} open files")
    cluster.finish(answered=(master,))


@VARIANT
def test_a_change_does_not_wait_for_a_node_whose_corosync_is_stopped(cluster: Cluster) -> None:
    master, lab = settled_master(cluster), cluster.lab
    prio, last = min((prio, name) for name, prio in cluster.priorities().items())
    lab.run(last, "systemctl", "stop", "corosync")
    until(lambda: last not in lab.run(master, "corosync-quorumtool", "-l"), 60, "the node to leave")
    changed = 2 if prio == 1 else 1
    said = lab.run(master, "coroctl", "priority", last, str(changed), "--yes", timeout_s=90)
    assert any(line.split()[:1] == [last] and " old " in line for line in said.splitlines()), said
    cluster.checker.prove(said)
    lab.run(last, "systemctl", "start", "corosync", timeout_s=60)
    Files(cluster).insist_priority(last, changed)
    cluster.wait_eligible(last)
    cluster.finish(answered=(master,))


@VARIANT
def test_only_root_can_take_a_stopped_daemons_port_and_then_every_node_warns(cluster: Cluster) -> None:
    master, lab = settled_master(cluster), cluster.lab
    slave = cluster.best(without=master)

    def warning() -> set[str]:
        return {name for name in lab.names if "Address already in use" in str(lab.snapshot(name))}

    lab.run(slave, "systemctl", "stop", "corolistener")
    assert "PermissionError" in lab.ask(slave, "runuser", "-u", "nobody", "--", "python3", "-c", TAKE_PORT).stderr
    with run_by("root", cluster, slave, TAKE_PORT):
        until(lambda: f":{PRIVILEGED_PORT} " in lab.run(slave, "ss", "-tln"), 60, "the port to be taken")
        lab.run(slave, "systemctl", "start", "corolistener")
        until(lambda: warning() == set(lab.names), 60, "all nodes to warn")
        checked = lab.ask(master, "coroctl", "check", "-v").stdout
        assert f"warning [corolistener.network] {slave}: network problem: other nodes cannot fetch changes" in checked
        assert f"WARNING   {slave}: network problem: other nodes cannot fetch changes" in lab.run(
            master, "coroctl", "status"
        )
        cluster.checker.prove(checked)
    until(lambda: not warning(), 60, "the warning to end")
    cluster.wait_eligible(slave)
    cluster.finish(answered=(master,))


@contextmanager
def run_by(user: str, cluster: Cluster, name: str, script: str, *arguments: str) -> Iterator[None]:
    """Run a Python script on a node as that user, until the block ends."""
    command = ("nice", "-n", "19", "runuser", "-u", user, "--", "python3", "-c", script, *arguments)
    cluster.lab.run(name, "systemd-run", "--quiet", "--collect", "--unit=intruder", *command)
    try:
        yield
    finally:
        cluster.lab.ask(name, "systemctl", "stop", "intruder")


@contextmanager
def flooded(cluster: Cluster, name: str, target: str) -> Iterator[None]:
    """Somebody without any rights on one node connects to the daemon of another one as fast as possible."""
    with run_by("nobody", cluster, name, FLOOD, cluster.lab.plan.node(target).addresses[0]):
        sockets = ("ss", "--no-header", "--tcp", "--numeric", "--all", "dport", "=", str(PRIVILEGED_PORT))
        until(lambda: len(cluster.lab.run(name, *sockets).splitlines()) > 500, 60, "the connections")
        yield
        cluster.checker.prove(f"{len(cluster.lab.run(name, *sockets).splitlines())} connections of nobody")


@VARIANT
def test_a_service_check_that_is_added_counts_on_the_master_that_serves(cluster: Cluster) -> None:
    master, lab = settled_master(cluster), cluster.lab
    cluster.shell(master, r"printf '#!/bin/sh\ntouch /run/checked\n' > /etc/check && chmod 755 /etc/check")
    until(lambda: len({Files(cluster).version(name) for name in lab.names}) == 1, 60, "all nodes to have one file")
    line = "\nservice_check: /etc/check"
    cluster.edit(lambda text: text.replace("corolistener {", "corolistener {" + line))
    until(lambda: lab.ask(master, "rm", "/run/checked").returncode == 0, 60, "the check to be run")
    cluster.checker.prove("the check was run")
    cluster.finish(answered=(master,))
    cluster.edit(lambda text: text.replace(line, ""))
