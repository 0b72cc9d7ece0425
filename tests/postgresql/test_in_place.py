"""What must hold before a running standby accepts a write, and when a promotion restarts it instead."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from coroctl.daemon.service import server_handover
from coroctl.lab.host import processes
from coroctl.lab.host.run import until
from coroctl.recipes import postgresql_replicated
from coroctl.recipes.postgresql import server, timelines, wal
from coroctl.recipes.postgresql.health import lasting_restarts
from coroctl.recipes.postgresql.instance import Instance
from coroctl.recipes.postgresql.promotion import restart_reasons
from coroctl.recipes.postgresql_replicated import RECIPE
from tests.postgresql.nodes import PROGRAMS, WAIT_S, Node
from tests.postgresql.test_failover import FILL
from tests.safety import must_hold

pytestmark = pytest.mark.thorough
slow = pytest.mark.slow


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
    assert RECIPE.units == lasting_restarts.UNITS == (server_handover.SERVICE, server_handover.STANDBY)


def test_set_ups_with_which_every_promotion_restarts_are_foreseen(tmp_path):
    instance = Instance(Path(), Path(), Path(), 0, environment=tmp_path / "env")
    instance.environment.write_text('COROLISTENER_REPLICA_ADDRESSES="192.0.2.1 192.0.2.2"')
    own_lines = ("LimitCORE=7\nPrivateTmp=yes", "ProtectHome=no\nMemoryMax=1G")
    for unit, lines in zip(RECIPE.units, own_lines, strict=True):
        shutil.copy(Path(postgresql_replicated.__file__).with_name(unit), tmp_path)
        (tmp_path / f"{unit}.d").mkdir()
        (tmp_path / f"{unit}.d/own.conf").write_text(f"[Service]\nNice=1\n{lines}\n")
    assert list(lasting_restarts.find(instance, "127.0.0.1, 192.0.2.2, 192.0.2.200", tmp_path)) == [
        "a standby cannot bind 192.0.2.200 in listen_addresses",
        "the two units differ in LimitCORE=",
        "a unit has PrivateTmp=",
    ]


def test_a_reader_ends_and_an_early_client_gets_a_synchronous_primary(pair):
    old, new = pair
    old.sql("SET synchronous_commit = remote_apply; UPDATE numbers SET number = 1")
    before = pid(new)
    new.configure("max_standby_streaming_delay = -1", "max_standby_archive_delay = -1")
    new.sql("SELECT pg_reload_conf()")
    parallel = "SELECT set_config(name, 'on', false) FROM pg_settings WHERE name ~ 'force_parallel|debug_parallel'"
    with ThreadPoolExecutor() as pool:
        reader = pool.submit(new.sql, f"{parallel}; SELECT pg_sleep(600) FROM numbers")  # noqa: S608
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
def test_a_server_that_differs_from_a_new_one_is_restarted(single):
    def override_names():
        for statement in ("SET synchronous_standby_names = ''", "RESET synchronous_standby_names"):
            single.sql("SELECT pg_reload_conf()")
            single.sql(f"ALTER SYSTEM {statement}")

    def mistype():
        text = single.instance.config_file.read_text()
        single.configure("not a setting")
        hand_over(single, term)
        single.instance.config_file.write_text(text)

    def lower_a_limit():
        single.configure("max_connections = 9")
        stand_by(single)

    def resume_by_hand():
        hand_over(single, term)
        os.kill(pid(single), signal.SIGCONT)

    def learn_of_a_timeline():
        number = wal.known_timelines(single.instance)[0]
        history = wal.history_file(single.instance, number).read_text()
        wal.history_file(single.instance, number + 1).write_text(f"{history}{number}\t1/0\tunknown\n")

    changes = {
        "ALTER SYSTEM has set synchronous_standby_names": override_names,
        "ALTER SYSTEM has set fsync": lambda: single.sql("ALTER SYSTEM SET fsync = off"),
        "has not reloaded": mistype,
        "a restart is pending for shared_buffers": lambda: single.configure("shared_buffers = 5MB"),
        "a restart is pending for max_connections": lower_a_limit,
        "the variable TZ": lambda: (single.folder / "environment").write_text("TZ = 'UTC'\n"),
        "was resumed": resume_by_hand,
        "is heading for timeline": learn_of_a_timeline,
    }
    for term, (why, change) in enumerate(changes.items(), start=2):
        stand_by(single)
        change()
        single.promote(term)
        assert why in single.log().partition(f"starting a new server for term {term}: ")[2].partition("\n")[0]
    assert single.sql("SHOW max_connections") == "9"


@slow
@pytest.mark.parametrize("mistake", ["shared_preload_libraries = absent", "unix_socket_directories = '/missing'"])
def test_the_running_server_is_kept_if_a_new_one_would_not_start(single, mistake):
    before = stand_by(single)
    single.configure(mistake)
    single.promote(2)
    assert pid(single) == before


@slow
def test_a_minor_upgrade_is_a_reason_for_a_restart(single):
    with tempfile.TemporaryDirectory() as folder:
        programs = Path(shutil.copytree(PROGRAMS, folder, copy_function=os.symlink, dirs_exist_ok=True))
        single.settings.write_text(single.instance._replace(programs=programs).as_json())
        stand_by(single)
        (programs / "postgres").unlink()
        shutil.copy(PROGRAMS / "postgres", programs)
        upgraded = single.instance._replace(programs=programs)
        assert "was upgraded" in restart_reasons.of_the_server(upgraded, restart_reasons.ask(single.instance))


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
