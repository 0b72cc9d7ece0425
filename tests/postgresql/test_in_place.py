"""What must hold before a running standby accepts a write, and when a promotion restarts it instead."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import struct
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest

from coroctl.daemon.service import server_handover
from coroctl.lab.host import processes
from coroctl.lab.host.run import until
from coroctl.recipes import postgresql_replicated
from coroctl.recipes.postgresql import server, timelines, wal
from coroctl.recipes.postgresql.promotion import units
from coroctl.recipes.postgresql_replicated import RECIPE
from tests.postgresql.nodes import PROGRAMS, USER, WAIT_S, Node
from tests.postgresql.test_failover import FILL
from tests.safety import must_hold

pytestmark = pytest.mark.thorough
slow = pytest.mark.slow
PARALLEL = "SELECT set_config(name, 'on', false) FROM pg_settings WHERE name ~ 'force_parallel|debug_parallel'"


def pid(node: Node) -> int:
    return server.pid_file(node.instance).pid


def wait_sessions(node: Node, condition: str) -> None:
    question = f"SELECT count(*) > 0 FROM pg_stat_activity WHERE {condition}"  # noqa: S608
    until(lambda: node.sql(question) == "t", WAIT_S, condition, every_s=0.1)


def stand_by(node: Node) -> int:
    """Start the standby service without a master, and return its postmaster."""
    node.learn(None)
    opened = node.log().count("ready to accept read-only")
    node.start("standby")
    until(lambda: node.log().count("ready to accept read-only") > opened, WAIT_S, "a hot standby")
    return pid(node)


def hand_over(node: Node, term: int, sync: int = 1) -> None:
    node.learn(node, term, sync=sync)
    node.stop()


@pytest.fixture
def single(fresh) -> Node:
    node = fresh[0]
    node.set_up(first=True)
    node.promote(1)
    return node


def test_the_daemon_and_the_recipe_use_the_same_names():
    assert server_handover.PROMOTABLE == server.PROMOTABLE
    assert RECIPE.units == (units.SERVICE, units.STANDBY) == (server_handover.SERVICE, server_handover.STANDBY)


def save_drop_in(root: Path, place: str, unit: str, lines: str) -> None:
    folder = root / place / "systemd/system" / f"{unit}.d"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "own.conf").write_text(f"[Unit]\nDescription={unit}\n[Service]\n{lines}\n")


@pytest.mark.parametrize(
    ("for_service", "for_standby", "is_pending"),
    [
        ("", "", True),
        ("LimitCORE=7\n# a comment\nExecCondition=+/bin/true", "LimitCORE=7", True),
        ("LimitCORE=7", "", False),
        ("LimitCORE=7\nNoNewPrivileges=yes", "LimitCORE=7", False),
        ("LimitCORE=7\nLimitCORE=8", "LimitCORE=8\nLimitCORE=7", False),
        ("ExecStart=\nExecStart=prlimit --core=7 coroctl postgresql primary", "ExecStart=", False),
        ("EnvironmentFile=/etc/default/%N", "EnvironmentFile=/etc/default/%N", False),
    ],
)
def test_only_a_change_that_was_saved_for_both_units_may_wait(tmp_path, for_service, for_standby, is_pending):
    of_standby = {"resource limits": "0"}
    of_service = {"resource limits": "7"}
    assert "resource limits" in units.obstacle(of_standby, of_service, tmp_path)
    save_drop_in(tmp_path, "run", units.SERVICE, for_service)
    save_drop_in(tmp_path, "etc", units.STANDBY, for_standby)
    for unit in RECIPE.units:
        shutil.copy(Path(postgresql_replicated.__file__).with_name(unit), tmp_path / "etc/systemd/system")
    assert (units.obstacle(of_standby, of_service, tmp_path) == "") is is_pending
    assert units.obstacle(of_standby, of_standby, tmp_path) == ""
    for name, value in (("namespaces", "mnt:[1]"), ("the variable CREDENTIALS_DIRECTORY", f"/run/{units.STANDBY}")):
        assert name in units.obstacle({name: value}, {name: "another"}, tmp_path)


def test_a_reader_ends_and_an_early_client_gets_a_synchronous_primary(pair):
    old, new = pair
    old.sql("SET synchronous_commit = remote_apply; UPDATE numbers SET number = 1")
    before = pid(new)
    new.configure("max_standby_streaming_delay = -1", "max_standby_archive_delay = -1")
    new.sql("SELECT pg_reload_conf()")
    with ThreadPoolExecutor() as pool:
        reader = pool.submit(new.sql, f"{PARALLEL}; SELECT pg_sleep(600) FROM numbers")  # noqa: S608
        wait_sessions(new, "wait_event = 'PgSleep' AND backend_type = 'parallel worker'")
        old.sql("LOCK numbers; INSERT INTO numbers VALUES (2)")
        wait_sessions(new, "backend_type = 'startup' AND wait_event_type = 'Lock'")
        old.crash()
        hand_over(new, 2)
        assert "terminating" in str(reader.exception())
        early = pool.submit(new.insert, 3)
        new.promote(2)
        wait_sessions(new, "wait_event = 'SyncRep'")
        must_hold(not early.done(), "a commit has not waited for a standby")
        old.wait_following(new, 2)
        early.result()
    new.must_have(1, 2, 3)
    assert pid(new) == before
    os.kill(before, signal.SIGQUIT)
    assert new.unit.wait(WAIT_S) == 1


@slow
def test_parallel_readers_that_reconnect_do_not_force_a_restart(single):
    single.configure("max_connections = 30", "max_worker_processes = 16")
    single.sql("ALTER SYSTEM SET max_parallel_workers = 16")
    with (single.folder / "pg_hba.conf").open("a") as rules:
        rules.write("host all all 127.0.0.0/8 trust\n")
    before = stand_by(single)
    is_promoted = threading.Event()
    login = f"user\0{USER}\0database\0postgres\0\0".encode()
    query = f"{PARALLEL}; SELECT pg_sleep(600) WHERE pg_is_in_recovery()\0".encode()
    request = struct.pack("!ihh", len(login) + 8, 3, 0) + login + struct.pack("!ci", b"Q", len(query) + 4) + query

    def keep_reading():
        """Unlike psql, this client has its next query waiting by the time that the postmaster resumes."""
        while not is_promoted.is_set():
            with suppress(ConnectionError), socket.create_connection((single.address, single.instance.port)) as client:
                client.sendall(request + struct.pack("!ci", b"X", 4))
                while (answer := client.recv(4096)) and b"FATAL" not in answer:
                    pass

    workers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND backend_type = 'parallel worker'"
    with ThreadPoolExecutor(6) as pool:
        readers = [pool.submit(keep_reading) for _ in range(6)]
        try:
            until(lambda: single.sql(workers) == "6", WAIT_S, "six parallel queries", every_s=0.1)
            single.promote(2)
        finally:
            is_promoted.set()
    assert [finished.exception() for finished in readers] == [None] * 6
    assert pid(single) == before
    assert single.sql("SHOW pre_auth_delay") == "0"


@slow
def test_a_session_that_does_not_end_leads_to_a_restart_without_a_login_delay(single):
    before = stand_by(single)
    with ThreadPoolExecutor() as pool:
        pool.submit(single.sql, "SELECT pg_sleep(600)")
        wait_sessions(single, "wait_event = 'PgSleep'")
        session = int(single.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        os.kill(session, signal.SIGSTOP)
        single.learn(single, 2)
        single.unit.terminate()
        until((single.instance.runtime / "handed-over.json").exists, WAIT_S, "the standby service to give up")
        os.kill(session, signal.SIGCONT)
        single.promote(2)
    assert "a session on the standby has not ended" in single.log()
    assert pid(single) != before
    assert single.sql("SHOW pre_auth_delay") == "0"


@slow
def test_a_paused_replay_that_ends_at_damaged_wal_admits_no_client(pair):
    old, damaged = pair
    damaged.sql("SELECT pg_wal_replay_pause()")
    old.sql(f"CREATE TABLE filler (number int); {FILL}")
    middle = timelines.parse_lsn(old.sql("SELECT pg_current_wal_lsn()")) - 5000
    old.sql(f"{FILL}; {FILL}; {FILL}")
    old.crash()
    with (damaged.instance.wal / wal.segment_name(2, middle, 2**20)).open("r+b") as segment:
        segment.seek(middle % 2**20)
        segment.write(b"damage" * 20)
    hand_over(damaged, 2)
    with ThreadPoolExecutor() as pool:
        early = pool.submit(damaged.insert, 2, acknowledged=False)
        damaged.start("primary")
        must_hold(early.exception() is not None, "a server that lacks commits has accepted a write")
    assert damaged.unit.wait(WAIT_S) == 1
    assert "in place for term 2" in damaged.log()
    assert (damaged.position(3), server.processes(damaged.instance)) == (None, {})


@slow
def test_a_standby_whose_remaining_wal_raises_a_limit_is_restarted(pair):
    old, new = pair
    old.configure("max_locks_per_transaction = 128")
    os.kill(new.unit.pid, signal.SIGSTOP)  # It would restart its server for the limit.
    old.promote(1)
    old.insert(2)
    old.crash()
    new.learn(new, 2)
    new.unit.terminate()
    os.kill(new.unit.pid, signal.SIGCONT)
    new.promote(2)
    new.must_have(1, 2)
    assert "has failed in its replay" in new.log()


@slow
def test_without_synchronous_standbys_commits_do_not_wait_and_unlogged_tables_are_empty(single):
    single.sql("SET synchronous_commit = local; CREATE UNLOGGED TABLE scratch AS SELECT 1")
    before = stand_by(single)
    hand_over(single, 2, sync=0)
    single.start("primary")
    assert single.sql("CREATE TABLE copied AS TABLE scratch; SELECT count(*) FROM copied") == "0"
    assert pid(single) == before


@slow
def test_the_standby_service_ends_a_server_that_no_service_has_taken(single):
    before = stand_by(single)
    hand_over(single, 2)
    (single.instance.data / "promote").touch()
    assert stand_by(single) != before
    assert single.sql("SELECT pg_is_in_recovery(), current_setting('synchronous_standby_names')") == "t|coroctl_nobody"


@slow
def test_a_server_that_could_not_be_a_safe_primary_is_restarted(single):
    def override(name, value):
        single.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        single.sql("SELECT pg_reload_conf()")
        until(lambda: single.sql(f"SHOW {name}") == value, WAIT_S, "the reload")

    def mistype_beside_overrides():
        override("synchronous_standby_names", "ANY 1 (coroctl_2, coroctl_3)")
        override("fsync", "off")
        mistype()

    def give_the_service_a_variable():
        hand_over(single, term)
        (single.folder / "environment").write_text("TZ = 'UTC'\n")

    def mistype():
        text = single.instance.config_file.read_text()
        single.configure("not a setting")
        hand_over(single, term)
        single.instance.config_file.write_text(text)

    def save_an_address():
        single.configure(f"listen_addresses = '{single.address}, 127.0.38.200'")

    def resume_by_hand():
        hand_over(single, term)
        os.kill(pid(single), signal.SIGCONT)

    def learn_of_a_timeline():
        number = wal.known_timelines(single.instance)[0]
        history = wal.history_file(single.instance, number).read_text()
        wal.history_file(single.instance, number + 1).write_text(f"{history}{number}\t1/0\tunknown\n")

    changes = {
        "ALTER SYSTEM has emptied synchronous_standby_names": lambda: override("synchronous_standby_names", ""),
        "has not reloaded": mistype,
        "has not reloaded its": mistype_beside_overrides,
        "does not listen on 127.0.38.200": save_an_address,
        "the variable TZ": give_the_service_a_variable,
        "was resumed": resume_by_hand,
        "is heading for timeline": learn_of_a_timeline,
    }
    for term, (why, change) in enumerate(changes.items(), start=2):
        stand_by(single)
        change()
        single.promote(term)
        assert why in single.log().partition(f"starting a new server for term {term}: ")[2].partition("\n")[0]


@slow
def test_saved_settings_restart_neither_the_promoted_standby_nor_the_other(nodes):
    old, new, other = nodes
    before = [pid(new), pid(other)]
    for node in (new, other):
        node.configure("shared_buffers = 7TB")  # No server would start with this.
        (node.folder / "environment").write_text("TZ = 'UTC'\n")
    for override in ("fsync = off", "synchronous_standby_names = '*'", "wal_log_hints = off"):
        new.sql(f"ALTER SYSTEM SET {override}")
    old.crash()
    for node in (new, other):
        node.position(2)  # This reloads the server.
    new.promote(2)
    other.wait_following(new, 2)
    new.insert(2)
    new.must_have(1, 2)
    assert [pid(new), pid(other)] == before
    assert new.sql("SHOW fsync; SHOW synchronous_standby_names") == "on\nANY 1 (coroctl_1, coroctl_3)"


@slow
@pytest.mark.parametrize("mistake", ["work_mem = invalid", "unix_socket_directories = '/missing'"])
def test_the_running_server_is_kept_if_a_new_one_would_not_start(single, mistake):
    before = stand_by(single)
    single.configure(mistake, f"listen_addresses = '{single.address}, 127.0.38.200'")
    single.promote(2)
    assert pid(single) == before


@slow
def test_a_replaced_program_is_no_reason_for_a_restart(single):
    with tempfile.TemporaryDirectory() as folder:
        programs = Path(shutil.copytree(PROGRAMS, folder, copy_function=os.symlink, dirs_exist_ok=True))
        single.settings.write_text(single.instance._replace(programs=programs).as_json())
        before = stand_by(single)
        (programs / "postgres").unlink()
        shutil.copy(PROGRAMS / "postgres", programs)
        single.promote(2)
        assert pid(single) == before


@slow
def test_a_checkpoint_that_hangs_does_not_hold_up_the_upkeep(single):
    checkpointer = int(single.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    os.kill(checkpointer, signal.SIGSTOP)
    single.learn(single, 1, sync=0)
    wait_sessions(single, "query = 'CHECKPOINT'")
    single.learn(single, 1)
    until(lambda: "ANY 1" in single.sql("SHOW synchronous_standby_names"), WAIT_S, "the names", every_s=0.1)


@slow
def test_an_address_that_the_standby_could_not_bind_is_served_after_the_promotion(single):
    address = ("127.0.38.200", single.instance.port)
    single.configure(f"listen_addresses = '{single.address}, {address[0]}'")
    with socket.create_server(address):
        stand_by(single)
    single.promote(2)
    with socket.create_connection(address):
        assert f"{address[0]} in listen_addresses" in single.log()


@slow
@pytest.mark.privileged
def test_one_process_outside_the_services_group_prevents_a_promotion_in_place(single):
    before, group = stand_by(single), f"coroctl-test-{os.getpid()}"
    stray = single.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    folder = next(iter(processes.hierarchies())) / group
    folder.mkdir()
    try:
        (folder / "cgroup.procs").write_text(stray)
        single.promote(2)
        must_hold(pid(single) != before, "the guard could not kill the primary's checkpointer")
        assert "has not moved" in single.log()
    finally:
        single.crash()
        folder.rmdir()
