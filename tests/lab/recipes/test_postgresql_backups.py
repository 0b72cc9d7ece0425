"""docs/guide/postgresql-backups.md as printed: a dropped table comes back, and stays."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from tests.lab.installing.test_setting_up import TOP
from tests.lab.recipes import page
from tests.lab.recipes.test_postgresql_replicated import RECIPE, SECRET, must_return, sql, wait_for_databases

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture
def lab() -> Iterator[Lab]:
    with page.lab_with(RECIPE, set_up=True) as made:
        set_up_backups(made)
        yield made


def blocks() -> list[str]:
    text = (TOP / "docs/guide/postgresql-backups.md").read_text().partition("\n## The WAL archive")[0]
    return ["".join(found) for found in re.findall(r"```sh\n([^`]*)```|\n\n((?: {4}.*\n)+)", text)]


def run(lab: Lab, name: str, block: str) -> None:
    version = lab.run(name, "ls", "/etc/postgresql").strip()
    script = re.sub(r"(?m)^ *coroctl .*", r"\g<0> --yes", re.sub(r"(?<=postgresql[/@])15", version, block))
    print(lab.run(name, "sh", "-ec", f"{script}\nsync -f /etc", timeout_s=240))


def set_up_backups(lab: Lab) -> None:
    configure, promote, first_backup = blocks()[:3]
    for name in lab.names:
        run(lab, name, configure)
    page.wait_check(lab, "node1", 0)
    run(lab, "node2", promote)
    wait_archiving(lab, "node2")
    run(lab, "node2", first_backup)
    confirmed = "SELECT pg_read_file('coroctl-archive.json', 0, 4096, true)::json ->> 'gap' = ''"
    lab.until(lambda: {sql(lab, name, confirmed) for name in lab.names} == {"t"}, 90, "the standbys to know of that")
    sql(lab, "node2", "CREATE TABLE orders AS SELECT 1 AS id")


def wait_archiving(lab: Lab, master: str) -> None:
    lab.until(lambda: sql(lab, master, "SHOW archive_command") != "", 60, "a standby to have the new timeline")


def wait_archived(lab: Lab, master: str) -> None:
    wait_archiving(lab, master)
    run(lab, master, "runuser -u postgres -- pgbackrest --stanza=main check")


def must_have(lab: Lab, rows: str) -> None:
    must_return(lab, "SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders", rows)


def test_a_dropped_table_is_restored_on_all_nodes_and_survives_a_failover(lab: Lab) -> None:
    cron, restore, backup, clean_up = blocks()[3:7]
    before = sql(lab, "node2", "SELECT now()")
    sql(lab, "node2", "DROP TABLE orders")
    wait_for_databases(lab)
    run(lab, "node1", "coroctl promote node1")  # The target is now on an earlier timeline.
    wait_for_databases(lab)
    wait_archived(lab, "node1")

    lab.kill("node2")
    lab.until(lambda: not lab.ask("node3", "coroctl", "promote", "node3", "--dry-run").returncode, 60, "a switchover")
    run(lab, "node3", re.sub("--target='.*'", f"--target='{before}'", restore))
    run(lab, "node3", backup)
    sql(lab, "node3", "INSERT INTO orders VALUES (2)")
    lab.make_whole()
    must_have(lab, "1 2")
    for name in lab.names:
        run(lab, name, clean_up)

    lab.kill("node3")
    serves = ("systemctl", "is-active", "coroctl-postgresql")

    def master() -> str | None:
        return next((name for name in ("node1", "node2") if not lab.ask(name, *serves).returncode), None)

    successor = lab.until(master, 90, "a failover")
    sql(lab, successor, "INSERT INTO orders VALUES (3)")
    wait_archived(lab, successor)
    *_, user, nightly = cron.split(maxsplit=6)
    for name in ("node1", "node2"):
        lab.run(name, "runuser", "-u", user, "--", "sh", "-c", nightly, timeout_s=240)
    assert lab.run(successor, "runuser", "-u", user, "pgbackrest", "info").count("full backup:") == 3
    lab.make_whole()
    must_have(lab, "1 2 3")
    page.wait_check(lab, "node1", 0)


@pytest.mark.long(piece="variants")
def test_a_cluster_that_has_lost_every_copy_is_set_up_from_the_backup(lab: Lab) -> None:
    backup, _, stop, recover = blocks()[5:]
    wait_archived(lab, "node2")
    for name in ("node1", "node3", "node2"):
        run(lab, name, f"{stop}rm -r /var/lib/postgresql/15/main/base")
    run(lab, "node2", recover)
    lab.until(lambda: sql(lab, "node2", "SELECT pg_is_in_recovery()") == "f", 90, "the recovery")
    lab.run("node2", "coroctl", "postgresql", "setup", "--first")
    lab.run("node2", "cp", "-p", SECRET, "/srv/backups/secret")
    for name in ("node1", "node3"):
        lab.run(name, "cp", "-p", "/srv/backups/secret", SECRET)
        lab.run(name, "coroctl", "postgresql", "setup")
    for name in lab.names:
        lab.run(name, "systemctl", "start", "corolistener", timeout_s=120)
    must_have(lab, "1")
    wait_archiving(lab, "node2")
    run(lab, "node2", backup)
