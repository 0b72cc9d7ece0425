"""The contract of replication.md on real servers, in the orders of events that random faults rarely hit."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import timelines, upstream, wal
from coroctl.recipes.postgresql.following import rebuild
from tests.postgresql.nodes import WAIT_S, Node, as_user
from tests.safety import SafetyViolation, must_hold

pytestmark = pytest.mark.thorough
slow = pytest.mark.slow

FILL = "INSERT INTO filler SELECT generate_series(1, 20000)"
"""A little more than one WAL segment."""


def wait_checkpoint(master: Node) -> None:
    own = "SELECT lpad(upper(to_hex(timeline_id)), 8, '0') = left(pg_walfile_name(pg_current_wal_lsn()), 8)"
    until(lambda: master.sql(f"{own} FROM pg_control_checkpoint()") == "t", WAIT_S, "a checkpoint", every_s=0.1)


def test_a_fenced_replica_stays_behind_and_the_former_primary_is_rewound(nodes):
    old, new, behind = nodes
    assert behind.position(2)
    old.insert(2)
    must_hold(new.position(2) > behind.position(2), "a node without the row 2 could be elected")

    # Both have answered for term 2. They still take the old master for the master, and one of them restarts.
    behind.start("standby")
    behind.wait_status(1, "already answered for term 2")
    with suppress(subprocess.TimeoutExpired):
        as_user(*old.psql("INSERT INTO numbers VALUES (3)"), timeout_s=1)
        raise SafetyViolation("the former primary has acknowledged a commit")
    assert old.sql("SELECT count(*) FROM pg_stat_replication") == "0"
    assert old.ask("position", "2") == (1, "coroctl: PostgreSQL still runs as the primary of an earlier term")
    old.insert(4, acknowledged=False)
    old.crash()

    new.promote(2)
    behind.wait_following(new, 2)
    new.insert(5)
    assert old.position(2) < behind.position(2)
    old.wait_following(new, 2)
    for node in (new, old):
        node.must_have(1, 2, 5)
    assert "rewinding from node2" in old.log()
    assert old.set_aside() == []


def test_a_switchover_and_a_cold_start_need_no_rewind(nodes):
    first, second, third = nodes
    first.stop()
    assert first.position(2) == second.position(2) == third.position(2)
    second.promote(2)
    for node in (first, third):
        node.wait_following(second, 2)
    first.sql("SELECT pg_wal_replay_pause()")
    third.crash()
    second.insert(2)
    for node in nodes:
        node.crash()
        shutil.rmtree(node.instance.runtime)

    # The row is flushed on the first node, but not replayed.
    must_hold(first.position(3) > third.position(3), "a node without the row 2 could be elected")
    first.promote(3)
    first.must_have(1, 2)
    third.wait_following(first, 3)
    third.must_have(1, 2)
    assert "rewinding" not in first.log() + third.log()


def test_a_standby_ends_cleanly_while_corolistener_keeps_writing_its_files(fresh):
    """It also starts, although its max_connections is lower than that of initdb."""
    node = fresh[0]
    node.set_up(first=True)
    node.start("standby")
    until(lambda: "ready to accept" in node.log(), WAIT_S, "the standby")
    node.unit.terminate()
    while node.unit.poll() is None:
        node.learn(None)
    assert node.unit.returncode == 0


@slow
def test_a_cancelled_wait_is_a_success_with_a_warning(nodes):
    """The page warns of this."""
    master, *others = nodes
    for node in others:
        node.stop()
    cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    with ThreadPoolExecutor() as pool:
        command = master.psql("INSERT INTO numbers VALUES (2)")
        waiting = pool.submit(as_user, "sh", "-c", '"$@" 2>&1', "sh", *command)
        until(lambda: master.sql(cancel) == "t", WAIT_S, "the commit to wait", every_s=0.1)
        assert "canceling wait for synchronous replication" in waiting.result()


@slow
def test_a_hole_in_the_last_segment_ends_the_position(nodes):
    """A power cut can lose a page that was not flushed, and keep later ones."""
    master, replica, _ = nodes
    master.sql("SELECT pg_switch_wal()")
    master.insert(2)
    hole = timelines.parse_lsn(master.sql("SELECT pg_current_wal_lsn()")) + 20000
    master.insert(*range(3, 2000))
    replica.wait_following(master, 1)
    replica.crash()
    with (replica.instance.wal / f"{2:08X}{hole >> 20:016X}").open("r+b") as segment:
        segment.seek(hole % 2**20)
        segment.write(bytes(512))
    assert hole - 200 < replica.position(2)[1] <= hole


@slow
def test_a_restart_within_the_term_keeps_the_replicas(nodes):
    master, replica, _ = nodes
    master.crash()
    master.promote(1)
    master.insert(2)
    replica.wait_following(master, 1)
    assert replica.position(1)[0] == 1
    replica.must_have(1, 2)


@slow
def test_two_promotions_that_choose_the_same_timeline_are_told_apart(nodes):
    old, interrupted, new = nodes
    old.stop()
    assert interrupted.position(2) == new.position(2)
    interrupted.promote(2)
    interrupted.insert(2, acknowledged=False)
    interrupted.crash()

    # A node that has only the history of a timeline does not claim its term.
    history = wal.history_file(interrupted.instance, 3)
    subprocess.run(["cp", "-p", history, old.instance.wal], check=True)
    assert old.position(3) == new.position(3) < interrupted.position(3)
    new.promote(3)
    assert wal.lineage(new.instance, 3)[-1][:2] == wal.lineage(interrupted.instance, 3)[-1][:2]
    for node in (old, interrupted):
        node.wait_following(new, 3)
    new.insert(3)
    assert (len(old.set_aside()), len(interrupted.set_aside())) == (0, 1)
    interrupted.wait_following(new, 3)
    interrupted.must_have(1, 3)


@slow
def test_a_replica_that_is_ahead_of_the_new_master_is_rewound(nodes):
    old, new, ahead = nodes
    wait_checkpoint(old)
    assert new.position(2)
    old.insert(2)
    old.crash()
    new.promote(2)  # as after an operator has accepted the loss
    ahead.wait_following(new, 2)
    ahead.must_have(1)
    assert ahead.set_aside() == []


@slow
def test_a_replica_is_copied_anew_when_its_wal_is_gone_and_follows_across_timelines_otherwise(nodes):
    first, second, absent = nodes
    first.configure("max_slot_wal_keep_size = 16MB")
    absent.stop()
    for term, (old, new) in enumerate([(first, second), (second, first)], start=2):
        old.stop()
        new.promote(term)
        old.wait_following(new, term)
    absent.wait_following(first, 3)
    assert absent.set_aside() == []

    absent.stop()
    for _ in range(20):
        first.sql("CREATE TABLE filler (); DROP TABLE filler; SELECT pg_switch_wal()")
    first.sql("CHECKPOINT")
    absent.wait_following(first, 3)
    assert "no longer has the WAL" in absent.log()
    assert len(absent.set_aside()) == 1


@slow
def test_a_replica_is_copied_anew_when_the_masters_wal_has_a_hole(pair):
    master, absent = pair
    absent.stop()
    for number in (2, 3):
        master.insert(number, acknowledged=False)
        last = master.sql("SELECT pg_walfile_name(pg_switch_wal())")
    master.sql("CHECKPOINT")
    (master.instance.wal / last).unlink()
    absent.wait_following(master, 1)
    assert (absent.numbers(), len(absent.set_aside())) == ([1, 2, 3], 1)


@slow
def test_an_interrupted_rewind_leaves_no_position_and_ends_in_a_copy(nodes):
    old, new, _ = nodes
    new.position(2)
    old.insert(2)
    old.crash()
    new.promote(2)
    old.learn(new, 2)
    old.start("standby")
    until(upstream.incomplete(old.instance).exists, WAIT_S, "the rewind to begin", every_s=0.001)
    old.crash()
    assert old.position(2) is None
    old.learn(old, 3)
    assert old.ask("primary")[1].startswith("coroctl: this node has no usable copy")
    new.crash()
    new.promote(4)
    old.wait_following(new, 4)
    old.must_have(1)
    assert len(old.set_aside()) == 1


@slow
def test_a_dry_run_of_rebuild_tries_the_login_and_requests_nothing(nodes):
    master, standby, _ = nodes
    code, line = standby.ask("rebuild", "--dry-run")
    assert (code, line.startswith("Would copy the database from")) == (0, True)
    assert master.ask("rebuild", "--dry-run") == master.ask("rebuild")
    standby.instance.secret.write_text("0" * 64)
    code, line = standby.ask("rebuild", "--dry-run")
    assert (code, "password authentication failed" in line) == (1, True)
    standby.instance.environment.unlink()
    assert "knows of no master" in standby.ask("rebuild", "--dry-run")[1]
    assert not rebuild.request(standby.instance).exists()
    assert not standby.set_aside()


@slow
def test_a_frozen_master_does_not_hold_up_a_copy_or_the_position(nodes):
    old, new, rebuilt = nodes
    before = rebuilt.position(1)
    old.signal_all(signal.SIGSTOP)
    assert rebuilt.ask("rebuild")[0] == 0
    assert rebuilt.position(2) >= before
    new.position(2)
    new.promote(2)
    rebuilt.wait_following(new, 2)
    assert len(rebuilt.set_aside()) == 1
    assert new.ask("rebuild") == (1, "coroctl: this node is the master, and only a standby can be rebuilt")


@slow
def test_the_position_is_right_at_the_end_of_a_segment_and_inside_a_long_record(nodes):
    master, replica, _ = nodes
    master.insert(2)
    master.sql("SELECT pg_logical_emit_message(true, 'long', repeat('x', 3500000))")
    master.sql("SELECT pg_switch_wal()")
    replica.wait_following(master, 1)
    master.crash()
    assert master.position(2) == replica.position(2)

    # Cut the long record off: what is left of it does not count.
    long_one = sorted(
        path for path in master.instance.wal.glob("0" * 7 + "2" + "?" * 16) if b"x" * 999 in path.read_bytes()
    )
    for path in long_one[-1:] + [later for later in master.instance.wal.glob("?" * 24) if later > long_one[-1]]:
        path.write_bytes(bytes(path.stat().st_size))
    assert master.position(2)[1] >> 20 == int(long_one[0].name[16:], 16)


@slow
def test_damaged_wal_fails_the_promotion_instead_of_losing_commits(nodes):
    old, damaged, _ = nodes
    wait_checkpoint(old)
    damaged.wait_following(old, 1)
    damaged.sql("SELECT pg_wal_replay_pause()")
    old.sql("CREATE TABLE filler (number int)")
    old.sql(FILL)
    middle = timelines.parse_lsn(old.sql("SELECT pg_current_wal_lsn()")) - 5000
    for _ in range(3):
        old.sql(FILL)
    old.stop()
    damaged.crash()
    with (damaged.instance.wal / f"{2:08X}{middle >> 20:016X}").open("r+b") as segment:
        segment.seek(middle % 2**20)
        segment.write(b"damage" * 20)
    damaged.learn(damaged, 2)
    assert "the WAL is damaged" in damaged.ask("primary")[1]
    assert damaged.position(3) is None


@slow
def test_synchronous_standby_names_follows_the_cluster_and_not_alter_system(nodes):
    master = nodes[0]
    master.learn(master, 1, replicas="1 2")
    shown = "SHOW synchronous_standby_names"
    until(lambda: master.sql(shown) == "ANY 1 (coroctl_2)", WAIT_S, "the shorter list", every_s=0.1)
    master.sql("ALTER SYSTEM SET synchronous_standby_names = ''")
    master.unit.send_signal(signal.SIGHUP)
    master.wait_status(1, "ALTER SYSTEM RESET")
    master.promote(2)
    assert master.sql(shown) == "ANY 1 (coroctl_2, coroctl_3)"


@slow
def test_lost_data_is_a_failure_until_an_operator_asks_for_a_copy(nodes):
    master, lost, _ = nodes
    lost.stop()
    shutil.rmtree(lost.instance.data)
    assert lost.ask("position", "1")[0] == 1
    lost.start("standby")
    lost.wait_status(1, "coroctl postgresql rebuild")
    lost.ask("rebuild")
    lost.wait_following(master, 1)
    lost.must_have(1)


def configure(nodes: tuple[Node, ...], line: str) -> None:
    for node in nodes:
        node.configure(line)


@slow
def test_standbys_follow_a_master_that_has_lowered_or_raised_a_limit(nodes):
    master, replica, other = nodes
    for node in nodes:
        node.stop()
    configure(nodes, "max_worker_processes = 4")
    master.promote(2)
    replica.wait_following(master, 2)
    master.insert(2)

    configure((master,), "max_locks_per_transaction = 100")
    master.promote(3)
    for node in (replica, other):
        node.wait_following(master, 3)
    assert replica.sql("SHOW max_worker_processes") == "4"
    replica.sql("SELECT pg_wal_replay_pause()")
    replica.wait_status(1, "replay is paused")


@slow
def test_a_recycled_piece_of_an_unfinished_record_does_not_hide_a_timeline(nodes):
    """At a timeline switch, PostgreSQL reuses the old timeline's later segments, in any order, as future ones."""
    old, new, _ = nodes
    assert new.position(2)
    old.sql("SELECT pg_logical_emit_message(false, 'long', repeat('x', 4500000)); CHECKPOINT")
    old.crash()
    new.promote(2)
    new.insert(2, acknowledged=False)
    new.crash()
    position = new.position(3)
    piece = max(path for path in old.instance.wal.glob("0*") if path.read_bytes().count(b"x") > 10**6)
    subprocess.run(["cp", "-p", piece, new.instance.wal / f"{3:08X}{piece.name[8:]}"], check=True)
    assert new.position(3) == position


def test_a_walreceiver_that_hangs_does_not_count_as_following(nodes):
    _, replica, _ = nodes
    receiver = int(replica.sql("SELECT pid FROM pg_stat_wal_receiver"))
    os.kill(receiver, signal.SIGSTOP)
    try:
        replica.configure("wal_receiver_timeout = 2s")  # A running receiver that has been idle for longer would exit.
        replica.sql("SELECT pg_reload_conf()")
        replica.wait_status(1, "the walreceiver hangs")
    finally:
        os.kill(receiver, signal.SIGCONT)
    replica.wait_status(0)
