"""Alarms about the dead-man switch and a failed start name their cause, and end as they say."""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from coroctl.lab.lifecycle import Wanted

pytestmark = [pytest.mark.lab, pytest.mark.slow]

BROKEN = "/run/systemd/system/vmmgr.service.d/broken.conf"


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return Wanted(ordinary=True)


@contextmanager
def running(cluster, name, script):
    cluster.lab.run(name, "systemd-run", "--collect", "--unit=fault", "sh", "-c", script)
    try:
        yield
    finally:
        cluster.lab.run(name, "systemctl", "stop", "fault")


def nftables_locked(cluster, master):
    """Hold up the thread that renews the switch. A real blocklist would also stall all other labs on its processor."""
    trace = f"timeout 3 strace -f -e trace=sendto -o /run/calls -p {cluster.main_pid(master, 'corolistener')}"
    thread = cluster.shell(master, f"{trace}; grep -m1 NFNL_MSG_BATCH_BEGIN /run/calls").split()[0]
    return running(cluster, master, f"exec strace -e trace=sendto -e inject=sendto:delay_enter=600s -p {thread}")


def check(cluster, name, words):
    return cluster.wait_output(name, words, "coroctl", "check", "-v")


def test_a_closed_switch_is_downtime_and_not_the_fault_of_the_service(cluster):
    master = cluster.settle()
    other, pid = cluster.best(without=master), cluster.main_pid(master, "vmmgr")
    settings = {"probe": "off", "check_fall": "2", "check_timeout_ms": "1000", "check_interval_ms": "1000"}
    for key, value in settings.items():
        cluster.lab.run(master, "coroctl", "conf", "set", f"service_{key}", value, "--yes")
    marks = cluster.marks()
    with nftables_locked(cluster, master):
        for name in (master, other):
            assert "DOWN" in check(cluster, name, f"{master}: the dead-man switch blocks the virtual IP")
        cluster.checker.watch(4)
    cluster.checker.prove(cluster.wait_line(master, "service-answers", since=marks))
    check(cluster, other, "COROCTL OK")
    assert (cluster.main_pid(master, "vmmgr"), cluster.lines(master, "alarm", since=marks)) == (pid, [])
    assert "down for" in cluster.wait_output(other, f"the dead-man switch blocked {master}", "coroctl", "why")
    cluster.finish(answered=(master,))
    for key in settings:
        cluster.lab.run(master, "coroctl", "conf", "set", f"service_{key}", "--default", "--yes")


def test_flushed_rules_are_an_alarm_only_while_they_cannot_be_restored(cluster):
    master, marks = cluster.settle(), cluster.marks()
    other = cluster.best(without=master)
    cluster.lab.run(master, "systemctl", "restart", "nftables")
    cluster.wait_line(master, "gate-restored", since=marks)
    owned = "flush ruleset; add table inet corolistener { flags owner; }"
    assert cluster.lines(master, "alarm", since=marks) == []
    with running(cluster, master, f"(echo '{owned}'; sleep infinity) | nft -i"):
        assert "CRITICAL" in check(cluster, other, "and it cannot be restored")
        cluster.checker.wait_answer(other)
    assert "cannot be restored" not in check(cluster, other, "COROCTL WARNING")
    assert len(cluster.lines(master, "alarm", "what=gate-gone", since=marks)) == 1
    assert cluster.lines(master, "gate-closed", since=marks) == []
    cluster.forget_failures()


@pytest.mark.long(piece="variants")
@pytest.mark.parametrize("remedy", ["reboot", "drill"])
def test_a_failed_start_on_a_standby_is_a_warning_that_its_advice_clears(cluster, remedy):
    master = cluster.settle()
    other, marks = cluster.best(without=master), cluster.marks()
    cluster.wait_hold_offs()
    cluster.shell(other, f"printf '[Service]\\nExecStartPre=/bin/false\\n' > {BROKEN}; systemctl daemon-reload")
    cluster.lab.ask(master, "coroctl", "drill" if remedy == "drill" else "promote", other, "--yes", timeout_s=120)
    cluster.wait_line(other, "alarm", "what=promotion", since=marks)
    cluster.shell(other, f"rm {BROKEN}; systemctl daemon-reload")
    advice = f"coroctl drill {other}" if remedy == "drill" else "rebooted"
    assert advice in check(cluster, master, "COROCTL WARNING")
    if remedy == "drill":
        cluster.lab.run(other, *advice.split(), "--yes", timeout_s=120)
    else:
        cluster.reboot(other)
    check(cluster, master, "COROCTL OK")
