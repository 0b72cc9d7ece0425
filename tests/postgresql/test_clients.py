"""Replication recovers whatever the database's clients have done to the server."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import server
from tests.postgresql.nodes import PROGRAMS, USER, WAIT_S, as_user
from tests.postgresql.test_failover import wait_checkpoint

pytestmark = pytest.mark.slow

SLEEPERS = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"


def sessions(node, title):
    return sum(title in one for one in server.processes(node.instance).values())


@contextlib.contextmanager
def client(command):
    with subprocess.Popen(command, user=USER if os.geteuid() == 0 else None, cwd="/") as process:
        try:
            yield process
        finally:
            process.kill()


def use_up_connections(node, role, count):
    """Each client gives up while its commit waits, and leaves its backend behind."""

    def add_one():
        before = sessions(node, "INSERT waiting for")
        with client([*node.psql("INSERT INTO numbers VALUES (7)"), "-U", role]) as process:
            until(lambda: sessions(node, "INSERT waiting for") > before or bool(process.poll()), WAIT_S, "the commit")
        return sessions(node, "INSERT waiting for") == count

    until(add_one, WAIT_S, f"{count} waiting commits")


def test_a_standby_returns_although_superusers_hold_every_connection(pair):
    master, standby = pair
    standby.stop()
    use_up_connections(master, USER, 10)
    assert (master.ask("status")[0], master.ask("check")[0]) == (0, 0)
    standby.start("standby")
    until(lambda: not sessions(master, "INSERT"), WAIT_S, "the commits")
    assert master.numbers() == [1] + [7] * 10


def test_a_former_primary_is_rewound_while_clients_hold_their_connections(pair):
    old, new = pair
    old.sql(
        "CREATE USER shop; GRANT ALL ON numbers TO shop; REVOKE CONNECT ON DATABASE postgres FROM coroctl_replication"
    )
    old.sql("ALTER SYSTEM SET cluster_name = 'its own'")
    wait_checkpoint(old)
    hba = new.folder / "pg_hba.conf"
    hba.write_text(f"local all shop trust\n{hba.read_text()}")
    new.position(2)
    old.insert(2, acknowledged=False)
    old.crash()
    new.promote(2)
    use_up_connections(new, "shop", 7)
    old.wait_following(new, 2)
    assert (old.numbers(), old.set_aside()) == ([1] + [7] * 7, [])
    assert old.sql("SHOW cluster_name") == "its own"


def test_an_open_transaction_with_many_savepoints_does_not_prevent_a_rewind(pair):
    old, new = pair
    step = "BEGIN INSERT INTO numbers VALUES (9); EXCEPTION WHEN OTHERS THEN NULL; END;"
    with client(old.psql(f"DO $$ BEGIN FOR n IN 1..100 LOOP {step} END LOOP; PERFORM pg_sleep(900); END $$")):
        until(lambda: old.sql(SLEEPERS) == "1", WAIT_S, "the transaction", every_s=0.1)
        old.sql("CHECKPOINT")
        old.insert(2)
        new.position(2)
        old.insert(3, acknowledged=False)
        old.crash()
    new.promote(2)
    old.wait_following(new, 2)
    old.must_have(1, 2)
    assert old.set_aside() == []


def test_the_role_is_restored_after_a_dump_of_an_earlier_term_and_other_changes(pair):
    master, standby = pair
    dump = as_user(PROGRAMS / "pg_dumpall", "--roles-only", "-h", master.folder, "-p", str(master.instance.port))
    alter = "ALTER ROLE coroctl_replication"
    restored = next(line for line in dump.splitlines() if line.startswith(alter))
    master.promote(2)
    others = ("VALID UNTIL '2020-01-01'", "NOSUPERUSER CONNECTION LIMIT 0", "SET session_preload_libraries = absent")
    dropped = "DROP OWNED BY coroctl_replication; DROP ROLE coroctl_replication"
    for change in (restored, *(f"{alter} {one}" for one in others), dropped):
        standby.stop()
        before = master.log().count("has been restored")
        master.sql(f"SET synchronous_commit = local; {change}")
        until(lambda before=before: master.log().count("has been restored") > before, WAIT_S, f"the repair of {change}")
        standby.wait_following(master, 2)
    assert master.log().count("has been restored") == 5


def test_the_check_does_not_pass_while_the_server_shuts_down_or_hangs(fresh):
    node = fresh[0]
    node.set_up(first=True)
    node.promote(1)
    assert node.ask("check") == (0, "")
    with client(node.psql("SELECT pg_sleep(900)")):
        until(lambda: node.sql(SLEEPERS) == "1", WAIT_S, "a session", every_s=0.1)
        os.kill(server.pid_file(node.instance).pid, signal.SIGTERM)
        until(lambda: node.ask("check") == (1, "coroctl: PostgreSQL is shutting down"), WAIT_S, "a failure")
    node.promote(1)
    node.signal_all(signal.SIGSTOP)
    with subprocess.Popen(node._command("check")) as check:
        with pytest.raises(subprocess.TimeoutExpired):
            check.wait(3)
        node.crash()
    assert check.returncode == 1
