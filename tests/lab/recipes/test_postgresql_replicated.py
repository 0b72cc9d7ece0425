"""docs/guide/postgresql.md as printed, on nodes whose databases are in use."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lab.marks import VARIANT
from tests.lab.recipes import page
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(600)]

RECIPE = "postgresql-replicated"
SECRET = "/etc/corolistener/postgresql.secret"  # noqa: S105 - a path
STANDBY = "coroctl-postgresql-standby.service"
INSTALL = """\
version=$(ls /usr/lib/postgresql | sort -n | tail -n 1)
chown postgres: /etc/postgresql /var/lib/postgresql
pg_createcluster --port 5432 $version main -- --no-sync
sync -f /var/lib/postgresql
systemctl daemon-reload
systemctl start postgresql@$version-main
"""
"""What the package does when it is installed."""


def sql(lab: Lab, name: str, statement: str) -> str:
    return lab.run(name, "runuser", "-u", "postgres", "--", "psql", "-XqAt", "-c", statement).strip()


def wait_for_databases(lab: Lab) -> None:
    for name in lab.names:
        lab.until(lambda name=name: not lab.ask(name, "coroctl", "postgresql", "status").returncode, 120, name)


def must_return(lab: Lab, query: str, rows: str) -> None:
    """The primary must have these rows at once. Then wait until the standbys have them, too."""
    wait_for_databases(lab)

    def primary() -> str | None:
        return next((name for name in lab.names if sql(lab, name, "SELECT pg_is_in_recovery()") == "f"), None)

    found = sql(lab, lab.until(primary, 60, "a primary"), query)
    must_hold(found == rows, f"the primary has {found!r}, not {rows!r}")
    lab.until(lambda: all(sql(lab, name, query) == rows for name in lab.names), 60, "the same rows on all nodes")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with page.lab_with(RECIPE, set_up=False) as made:
        for name in made.names:
            made.run(name, "sh", "-ec", INSTALL, timeout_s=120)
            sql(made, name, f"CREATE TABLE origin AS SELECT '{name}' AS node")
        page.follow(made, RECIPE)
        wait_for_databases(made)
        yield made


def test_the_first_database_is_kept_and_the_others_are_set_aside(lab: Lab) -> None:
    page.wait_check(lab, "node1", 0)
    must_return(lab, "TABLE origin", "node1")
    aside = [lab.run(name, "find", "/var/lib/postgresql", "-name", "main.replaced-*").split() for name in lab.names]
    assert list(map(len, aside)) == [0, 1, 1]
    assert "password" not in lab.run("node1", "cat", "/etc/corosync/corosync.conf")


def test_the_primary_is_in_the_service_and_debians_units_start_no_server(lab: Lab) -> None:
    cgroups = sql(lab, "node1", "SELECT pg_read_file('/proc/self/cgroup')")
    assert "/coroctl-postgresql.service" in cgroups
    lab.ask("node2", "sh", "-c", f"systemctl stop {STANDBY}; systemctl restart postgresql 'postgresql@*'")
    assert "disabled" in lab.ask("node2", "sh", "-c", "pg_ctlcluster $(ls /etc/postgresql) main start 2>&1").stdout
    assert "postgresql@" not in lab.run("node2", "ps", "-e", "-o", "unit")
    page.wait_check(lab, "node1", 0)


@VARIANT
def test_a_replica_that_cannot_follow_is_an_alarm(lab: Lab) -> None:
    lab.run("node3", "sh", "-ec", f"cp {SECRET} /root/secret; printf '%064d' 0 > {SECRET}; systemctl restart {STANDBY}")
    page.wait_check(lab, "node1", 1, "node3", "password authentication failed")
    lab.run("node3", "sh", "-ec", f"cat /root/secret > {SECRET}; sync {SECRET}")
    page.wait_check(lab, "node1", 0)


@VARIANT
def test_a_standby_whose_files_would_not_start_is_an_alarm_and_is_not_promoted(lab: Lab) -> None:
    lab.run("node2", "sh", "-ec", "cd /etc/postgresql/*/main; echo shared_preload_libraries = absent > conf.d/a.conf")
    page.wait_check(lab, "node1", 1, "AT RISK", "node2", "would not start", "absent")
    refused = lab.ask("node1", "coroctl", "promote", "node2", "--yes")
    assert (refused.returncode, "absent" in refused.stdout + refused.stderr) == (4, True)
    lab.run("node2", "sh", "-ec", "rm /etc/postgresql/*/main/conf.d/a.conf; sync -f /etc/postgresql")
    page.wait_check(lab, "node1", 0)


def test_a_hung_primary_is_replaced(lab: Lab) -> None:
    main_pid = ("systemctl", "show", "--value", "--property=MainPID", "coroctl-postgresql")
    hung = lab.run("node1", *main_pid)
    lab.run("node1", "systemctl", "kill", "--signal=STOP", "coroctl-postgresql")
    lab.until(lambda: lab.run("node1", *main_pid) not in (hung, "0\n"), 120, "a new primary")
    wait_for_databases(lab)
    assert sql(lab, "node1", "UPDATE origin SET node = node RETURNING node") == "node1"


def test_the_set_up_and_the_last_commit_survive_a_power_cut_of_all_nodes(lab: Lab) -> None:
    sql(lab, "node1", "INSERT INTO origin VALUES ('last')")
    lab.kill(*lab.names)
    lab.make_whole()
    for name in lab.names:  # The nodes boot into a target of their own.
        assert lab.run(name, "systemctl", "is-enabled", "corolistener") == "enabled\n"
        lab.run(name, "systemctl", "start", "corolistener", timeout_s=120)
    page.wait_check(lab, "node1", 0)
    must_return(lab, "TABLE origin ORDER BY node", "last\nnode1")
