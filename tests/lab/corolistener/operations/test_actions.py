"""What operators do to a real cluster: asked at one node, carried out by the holder, in the files and logs of all."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any

import pytest

from coroctl.lab.host.run import until
from tests.lab.corolistener.changes import Files

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Iterator

    from tests.lab.corolistener.cluster import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

HAND_OVER_MS = 100
CONF = "/etc/corosync/corosync.conf"


@pytest.fixture
def cluster(cluster: Cluster) -> Iterator[Cluster]:
    """At the end nobody is suspended, and everybody may be master."""
    yield cluster
    cluster.lab.heal()
    cluster.wait_master()
    held = cluster.priorities()
    for number, name in enumerate(cluster.lab.names, 1):
        if cluster.role(name) == "suspended":
            operate(cluster, "node1", "resume", name)
        if held[name] != 200 - number:
            operate(cluster, "node1", "priority", name, str(200 - number))


def operate(cluster: Cluster, at: str, *words: str) -> subprocess.CompletedProcess[str]:
    """``coroctl WORDS --yes`` on a node, as a script would."""
    return cluster.lab.ask(
        at, "env", "SSH_CONNECTION=192.0.2.9 1 192.0.2.1 22", "coroctl", *words, "--yes", timeout_s=90
    )


def succeed(cluster: Cluster, at: str, *words: str) -> str:
    """The same; what it printed."""
    done = operate(cluster, at, *words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def refused(cluster: Cluster, at: str, *words: str) -> str:
    """The reason why it was not done."""
    done = operate(cluster, at, *words)
    assert done.returncode == 4, done.stdout + done.stderr
    assert done.stderr.startswith("coroctl: refused: ")
    return done.stderr


def files(cluster: Cluster) -> set[str]:
    """corosync.conf on every node."""
    return {cluster.lab.run(name, "cat", CONF) for name in cluster.on()}


def others(cluster: Cluster, master: str) -> list[str]:
    return [name for name in cluster.lab.names if name != master]


HOOKS = "/etc/corolistener/hooks.d"
TOLD = "/root/told"
"""The daemon itself may not write there."""


def test_hooks_are_told_outside_the_sandbox_and_hold_nothing_up(cluster: Cluster) -> None:
    master = cluster.settle()
    target, asked_at = others(cluster, master)
    tell = f'echo "$COROLISTENER_EVENT $COROLISTENER_NODE" >> {TOLD}'
    for name in cluster.lab.names:
        for hook, script in (("10-tell", tell), ("20-hang", "exec sleep 20")):
            cluster.shell(name, f"printf '#!/bin/sh\\n%s\\n' '{script}' > {HOOKS}/{hook}; chmod 755 {HOOKS}/{hook}")
    cluster.checker.mark()
    marks = cluster.marks()
    try:
        succeed(cluster, asked_at, "promote", target)
        for name, event in ((master, "demote"), (target, "promote")):
            cluster.wait_line(name, "hook", f"hook={event}", "program=10-tell", "code=0", since=marks, timeout_s=60)
            assert f"{event} {name}" in cluster.shell(name, f"cat {TOLD}").splitlines()
        cluster.checker.report().must_be_silent_at_most(HAND_OVER_MS)
    finally:
        for name in cluster.lab.names:
            cluster.shell(name, f"rm -f {HOOKS}/* {TOLD}")


def test_a_priority_moves_the_master_and_everybody_knows_who_did_it(cluster: Cluster) -> None:
    master = cluster.settle()
    target, asked_at = others(cluster, master)
    marks = cluster.marks()
    largest = max(cluster.priorities().values())
    printed = succeed(cluster, asked_at, "priority", target, str(largest + 50))
    Files(cluster).insist_priority(target, largest + 50)
    assert f"{target} is master" in printed
    assert cluster.settle() == target
    assert cluster.priorities()[target] == largest + 50
    [text] = files(cluster)
    assert f"prio: {largest + 50}\n" in text
    for name in cluster.lab.names:
        changed = cluster.wait_line(name, "changed", f"to {largest + 50}", since=marks)
        assert f"at {asked_at}" in changed
        assert "uid 0" in changed
        assert "192.0.2.9" in changed
        # Each node's corosync may be told to reload before the file is there.
        assert not cluster.lines(name, "configuration-not-loaded", since=marks)
    cluster.checker.prove(cluster.wait_line(master, "hand-over", since=marks))
    cluster.finish(silence_ms=HAND_OVER_MS, answered=(master, target))


def without_warning(cluster: Cluster, asked_at: str, target: str) -> dict[str, Any] | None:
    looked = cluster.lab.run(asked_at, "coroctl", "promote", target, "--dry-run", "--json")
    preflight: dict[str, Any] = json.loads(looked)["preflight"]
    return None if any(one["verdict"] == "warn" for one in preflight["checks"]) else preflight


def test_a_dry_run_changes_nothing_and_a_lost_terminal_stops_nothing(cluster: Cluster) -> None:
    master = cluster.settle()
    target, asked_at = others(cluster, master)
    before, marks = files(cluster), cluster.marks()
    # What only the target can see is asked of its daemon, which a busy machine may answer for late: a warning then.
    preflight = cluster.lab.until(
        lambda: without_warning(cluster, asked_at, target), 30, "a preflight in which all is well"
    )
    assert (preflight["gains"], preflight["loses"]) == (cluster.nodeid(target), cluster.nodeid(master))
    checks = {one["name"]: one["verdict"] for one in preflight["checks"]}
    assert checks["manager"] == checks["device"] == "pass"
    assert files(cluster) == before
    assert not cluster.lines(asked_at, "asked", since=marks)
    cluster.shell(asked_at, f"setsid coroctl promote {target} --yes > /tmp/promote 2>&1 & echo $! > /tmp/promote.pid")
    cluster.wait_line(asked_at, "asked", since=marks)
    cluster.shell(asked_at, "kill -HUP $(cat /tmp/promote.pid)")
    cluster.checker.wait_answer(target)
    assert cluster.settle() == target
    cluster.checker.prove(cluster.wait_line(target, "changed", "promote", since=marks))
    until(lambda: cluster.lab.ask(asked_at, "pgrep", "-f", "coroctl promote").returncode, 60, "the client to be gone")
    cluster.finish(silence_ms=HAND_OVER_MS)


def test_two_operators_at_once(cluster: Cluster) -> None:
    """Either is done or refused, and told so truly. On a busy machine one may be through before the other begins."""
    master = cluster.settle()
    target, asked_at = others(cluster, master)
    script = (
        f"coroctl priority {target} 7 --yes > /tmp/a 2>&1 & a=$!;"
        f"coroctl priority {target} 8 --yes > /tmp/b 2>&1; b=$?; wait $a; echo $? $b; cat /tmp/a /tmp/b"
    )
    printed = cluster.shell(asked_at, script)
    codes = dict(zip((7, 8), printed.splitlines()[0].split(), strict=True))
    done = {priority for priority, code in codes.items() if code == "0"}
    assert done, printed
    assert set(codes.values()) <= {"0", "4"}, printed
    assert len(done) == 2 or "changed since you looked" in printed or "another" in printed
    shown, texts = cluster.priorities()[target], files(cluster)
    Files(cluster).insist_priority(target, *done)
    assert shown in done
    assert len(texts) == 1
    assert cluster.settle() == master


def test_who_answers_late_is_refused(cluster: Cluster) -> None:
    """One looks at the question on a terminal, the other one is quicker."""
    master = cluster.settle()
    target, asked_at = others(cluster, master)
    command = f"coroctl priority {target} 7"
    cluster.shell(
        asked_at,
        "rm -f /tmp/keys /tmp/screen /tmp/code; mkfifo /tmp/keys;"
        f"(script -qefc '{command}' /tmp/screen < /tmp/keys > /dev/null; echo $? > /tmp/code) > /dev/null 2>&1 &"
        "(exec 3> /tmp/keys; sleep 60) > /dev/null 2>&1 & echo $! > /tmp/holds",
    )

    def screen() -> str:
        return cluster.lab.ask(asked_at, "cat", "/tmp/screen").stdout

    until(lambda: "to confirm:" in screen(), 60, "the question")
    succeed(cluster, master, "priority", target, "8")
    cluster.shell(asked_at, f"echo {target} > /tmp/keys")
    code = until(lambda: cluster.lab.ask(asked_at, "cat", "/tmp/code").stdout.strip() or None, 60, "the answer")
    assert code == "4"
    Files(cluster).insist_priority(target, 8)
    assert "nothing was changed: changed since you looked" in " ".join(screen().split())
    cluster.shell(asked_at, "kill $(cat /tmp/holds)")
    assert cluster.priorities()[target] == 8


def test_without_quorum_it_is_refused(cluster: Cluster) -> None:
    master = cluster.settle()
    alone, _ = others(cluster, master)
    cluster.lab.isolate(alone)
    cluster.lab.until(lambda: cluster.lab.ask(alone, "coroctl", "-l").returncode == 2, 30, f"{alone} to lose quorum")
    why = refused(cluster, alone, "promote", alone)
    assert "quorate: this node is not quorate" in why


def test_everybody_suspended_and_back(cluster: Cluster) -> None:
    master = cluster.settle()
    second, third = others(cluster, master)
    for name in (second, third):
        succeed(cluster, master, "suspend", name)
        cluster.wait_role(name, "suspended")
    assert "successor" in refused(cluster, second, "suspend", master)
    assert cluster.settle() == master
    succeed(cluster, second, "suspend", master, "--force", "successor")
    cluster.checker.wait_silence()
    cluster.wait_service(master, running=False)
    cluster.lab.run(second, "systemctl", "restart", "corolistener", timeout_s=60)
    cluster.wait_role(second, "suspended")
    until(lambda: operate(cluster, second, "resume", third).returncode == 0, 60, f"{third} to be resumed", every_s=1)
    cluster.checker.wait_answer(third)
    cluster.checker.prove(cluster.wait_line(third, "master"))
    assert not cluster.has_address(master)
    assert cluster.settle() == third
    cluster.finish()


def test_all_priorities_zero_and_back(cluster: Cluster) -> None:
    master = cluster.settle()
    second, third = others(cluster, master)
    for name in (second, third):
        succeed(cluster, third, "priority", name, "0")
    assert "every node has prio 0" in refused(cluster, third, "priority", master, "0", "--force", "successor")
    cluster.edit(lambda text: re.sub(r"prio: \d+", "prio: 0", text))
    cluster.checker.wait_silence()
    succeed(cluster, master, "priority", second, "5")
    cluster.checker.wait_answer(second)
    cluster.checker.prove(cluster.wait_line(second, "master"))
    assert cluster.settle() == second
    cluster.finish()


def test_who_may_do_what(cluster: Cluster) -> None:
    """Outside the groups: a clear refusal. Who may look and tries to change something is written down."""
    master = cluster.settle()
    marks, before = cluster.marks(), files(cluster)

    def as_nobody(groups: str, *words: str) -> subprocess.CompletedProcess[str]:
        became = ("setpriv", "--reuid", "65534", "--regid", "65534", groups)
        return cluster.lab.ask(master, *became, "coroctl", *words)

    group = cluster.lab.run(master, "getent", "group", "coroctl").split(":")[2]
    stranger = as_nobody("--clear-groups", "suspend", master, "--yes")
    assert (stranger.returncode, "members of group coroctl-admin only" in stranger.stderr) == (4, True)
    looker = as_nobody(f"--groups={group}", "priority", master, "9999", "--yes")
    assert (looker.returncode, "members of group coroctl-admin only" in looker.stderr) == (4, True)
    denied = cluster.wait_line(master, "denied", "set-priority", since=marks)
    assert "uid 65534" in denied
    assert as_nobody(f"--groups={group}", "priority", master, "9999", "--dry-run").returncode == 0
    assert files(cluster) == before
    assert not cluster.lines(master, "asked", since=marks)
