"""The standby's running server becomes the primary, and from then on belongs to the service."""

from __future__ import annotations

from random import Random

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.checker.client import Client
from tests.lab.corolistener.replicated.baseline import DATA, Baseline
from tests.lab.corolistener.replicated.faults import WAIT_S, Database
from tests.lab.corolistener.replicated.test_faults import diagnosed, must_be_safe
from tests.lab.corolistener.replicated.test_two_hosts import LEASE_MS
from tests.lab.corolistener.replicated.writers import Writers
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1200)]

SERVICE, STANDBY = "coroctl-postgresql.service", "coroctl-postgresql-standby.service"
GATE = "ExecStartPre=/bin/sh -c 'while [ -e /run/gate ]; do sleep 0.1; done'"


@pytest.fixture
def lab(make_lab, request):
    yield from diagnosed(make_lab(Wanted(listener=True, lease_ms=LEASE_MS, service="postgresql-replicated")), request)


@pytest.fixture
def database(lab):
    with Client(lab.plan) as client, Writers(lab, client) as writers:
        made = Database(lab, writers, Random(0))  # noqa: S311
        made.wait_all_follow()
        yield made
        made.wait_commits()
    must_be_safe(lab, writers, made.master)


def postmaster(database, name):
    return database.files(name, f"{DATA}/postmaster.pid")[0].read_text().split()[0]


def units(lab, name):
    """Return the unit of each living process of PostgreSQL."""
    rows = map(str.split, lab.ask(name, "ps", "-C", "postgres", "-o", "pid=,state=,unit:99=").stdout.splitlines())
    return {pid: unit for pid, state, unit in rows if state != "Z" and unit != "-"}


def journal(lab, name, unit=SERVICE):
    return lab.run(name, "journalctl", "--output=cat", "--unit", unit)


def drop_in(lab, name, line):
    script = 'mkdir -p "$0" && printf "[Service]\\n%s\\n" "$1" > "$0/test.conf" && systemctl daemon-reload'
    lab.run(name, "sh", "-c", script, f"/etc/systemd/system/{SERVICE}.d", line)


def begin_switchover(database, name):
    """Return while it is under way. The command is refused for a while after another change of master."""
    script = f"until coroctl promote {name} --yes; do sleep 1; done"
    # After SIGTERM, the command would wait for the end of the switchover, which the caller holds up.
    options = ("--collect", "--unit=switchover", "--property=KillSignal=SIGKILL")
    database.lab.run(database.master, "systemd-run", *options, "sh", "-c", script)
    database.lab.until(lambda: database.is_confirmed(name), WAIT_S, f"{name} to be confirmed")
    database.lab.ask(database.master, "systemctl", "stop", "switchover")


@pytest.mark.slow
def test_the_server_survives_a_switchover_and_a_failover_but_not_the_guard(database):
    lab, second = database.lab, database.standbys[0]
    baseline = Baseline(lab)
    database.promote(second)
    database.wait_all_follow()
    baseline.assert_promoted_in_place(second)
    promoted = units(lab, second)
    must_hold(set(promoted.values()) == {SERVICE}, f"the guard would miss some of {promoted}")
    lab.until(lambda: "checkpoint complete" in journal(lab, second), WAIT_S, "the server's log in the service's")

    baseline = Baseline(lab)
    lab.freeze(second, "corolistener")
    third = database.writers.wait_rows(not_on=second).node
    must_hold(promoted.keys().isdisjoint(units(lab, second)), "a process of the former primary is left")
    baseline.assert_promoted_in_place(third)
    lab.until(lambda: "processes killed" in journal(lab, second, "corolistener-guard"), WAIT_S, "the guard's line")

    [other] = set(database.hosts) - {second, third}
    before = postmaster(database, other)
    lab.run(other, "systemctl", "restart", STANDBY)
    assert before not in units(lab, other)


@pytest.mark.long(piece="variants")
@pytest.mark.parametrize("step", ["parked", "promoting"])
def test_an_interrupted_hand_over_leaves_no_server_behind(database, step):
    for unit, number in (("corolistener", "KILL"), ("corolistener", "STOP"), (SERVICE, "KILL")):
        interrupt(database, step, unit, number)


def interrupt(database, step, unit, number):
    lab, name = database.lab, database.standbys[0]
    before = postmaster(database, name)
    drop_in(lab, name, GATE)
    lab.run(name, "touch", "/run/gate")
    begin_switchover(database, name)
    lab.until(lambda: "start-pre" in lab.run(name, "systemctl", "show", "-PSubState", SERVICE), WAIT_S, "the start")
    assert set(units(lab, name).values()) == {"corolistener.service"}
    assert not database.files(name, f"{DATA}/promote")
    if step == "promoting":
        startup = lab.run(name, "pgrep", "--parent", before, "--full", ": startup").strip()
        lab.run(name, "sh", "-c", f"kill -STOP {startup}; rm /run/gate")
        lab.until(lambda: bool(database.files(name, f"{DATA}/promote")), WAIT_S, "the promotion")
    whom = "control" if (step, unit) == ("parked", SERVICE) else "main"
    lab.run(name, "systemctl", "kill", f"--kill-who={whom}", f"--signal={number}", unit)
    if (step, unit, number) == ("promoting", "corolistener", "KILL"):  # A restarted daemon may let the start go on.
        lab.ask(name, "kill", "-CONT", startup)
    lab.run(name, "rm", "--force", "/run/gate")
    if unit != SERVICE:  # As in `second_failure_during_the_promotion`, it may open a timeline that no standby sees.
        database.failures += 2
    database.copies.clear()
    database.wait_all_follow()
    assert all(one.startswith(f"{name}:") and "not in the master's history" in one for one in database.copies)
    for host in database.hosts:
        assert set(units(lab, host).values()) == {SERVICE if host == database.master else STANDBY}
    print(unit, number, database.master, [line for line in journal(lab, name).splitlines() if "for term" in line])


@pytest.mark.long(piece="variants")
def test_a_drop_in_of_the_service_applies_to_the_primary(database):
    lab = database.lab
    for line, why in (
        ("PrivateTmp=yes\nLimitCORE=7", "namespaces, resource limits"),
        ("IPAddressDeny=multicast", "not taken"),
    ):
        name = database.standbys[0]
        before = postmaster(database, name)
        drop_in(lab, name, line)
        database.promote(name)
        database.wait_all_follow()
        assert (database.master, before in units(lab, name)) == (name, False)
        assert why in journal(lab, name)
