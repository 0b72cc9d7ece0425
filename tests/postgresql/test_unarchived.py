"""WAL that the archive lacks is kept up to the limit, and its last copy is set aside beyond that."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import wal
from coroctl.recipes.postgresql.archiving import archive, archive_record, unarchived
from tests.postgresql import test_archive
from tests.postgresql.nodes import USER, WAIT_S, as_user
from tests.postgresql.test_archive import (
    REPEATABLE,
    archive_with,
    hand_over,
    must_roll_forward,
    wait_archived,
    write_segments,
)
from tests.postgresql.test_kept_wal import USUAL_MB, kept_mb, reload, write

slow = pytest.mark.slow
nodes = test_archive.nodes

LIMIT_MB = 16
_PAGE = Path(__file__).parents[2] / "docs/reference/postgresql-recovery.md"


def keep_little(master, standby, *lines):
    """Wait until two hosts have fallen back to what they keep with a healthy archive."""
    for node in (master, standby):
        node.replicas = "1 2"
        node.learn(master, 1)
        reload(node, "wal_keep_size = 2MB", f"max_wal_size = {USUAL_MB}MB", *lines)
    write(master, 1)
    wait_kept(master, standby, megabytes=USUAL_MB)


def wait_kept(*nodes, megabytes):
    until(lambda: {kept_mb(node) for node in nodes} == {megabytes}, WAIT_S, f"{megabytes} MB to be kept", every_s=0.5)


def restartpoint(master, standby):
    master.sql("CHECKPOINT")
    replayed = f"SELECT pg_last_wal_replay_lsn() >= '{master.sql('SELECT pg_current_wal_flush_lsn()')}'"
    until(lambda: standby.sql(replayed) == "t", WAIT_S, "the replay", every_s=0.1)
    standby.sql("CHECKPOINT")


def exceed_the_limit(old, new):
    """Return the content of the files that wait for the archive. The standby no longer has the first of them."""
    for node in (old, new):
        reload(node, f"max_wal_size = {USUAL_MB}MB")
    archive_with(old, "false")
    write_segments(old, 2, 3)
    write(old, LIMIT_MB + 4)
    restartpoint(old, new)
    return {name: (old.instance.wal / name).read_bytes() for name in archive.waiting(old.instance)}


def fill_the_gap(node):
    """Follow the manual."""
    [steps] = re.findall(r"```sh\n(cd /var/lib/postgresql/15/main.unarchived.*?)```", _PAGE.read_text(), re.DOTALL)
    steps = steps.replace("/var/lib/postgresql/15", str(node.folder)).replace("runuser -u postgres -- ", "")
    archive_with(node, REPEATABLE)
    as_user("sh", "-c", re.sub(r'pgbackrest .*? "\S+"', f'sh {node.folder}/archive.sh "$PWD/$file" "$file"', steps))


@slow
def test_a_burst_that_the_standby_service_does_not_see_is_kept(nodes):
    old, new, backup = nodes
    keep_little(old, new, "max_slot_wal_keep_size = 64MB")
    archive_with(old, "false")
    os.kill(new.unit.pid, signal.SIGSTOP)
    try:
        write_segments(old, 2, 3)
        write(old, 20)
        restartpoint(old, new)
        assert kept_mb(new) == USUAL_MB
        old.crash()
    finally:
        os.kill(new.unit.pid, signal.SIGCONT)
    hand_over(old, new, 2)
    new.sql("CHECKPOINT")
    old.wait_following(new, 2)
    must_roll_forward(new, backup)
    assert new.findings() == {}
    assert not unarchived.folder(old.instance).exists()

    wait_kept(new, old, megabytes=USUAL_MB)
    write(new, 30)
    wait_archived(new, old)

    def has_let_go():
        restartpoint(new, old)
        return sum(wal.has_begun(old.instance.wal / name) for name in wal.segments(old.instance)) <= USUAL_MB + 1

    until(has_let_go, WAIT_S, "the archived WAL to be removed", every_s=1)


@slow
def test_without_a_slot_a_standby_keeps_wal_while_the_archive_lags_or_has_no_record(nodes):
    master, standby, _ = nodes
    standby.configure("max_replication_slots = 0")
    standby.start("standby")
    standby.wait_following(master, 1)
    keep_little(master, standby)
    archive_with(master, "false")
    write(master, USUAL_MB)
    wait_kept(standby, megabytes=LIMIT_MB)
    archive_with(master, REPEATABLE)
    wait_archived(master, standby)
    wait_kept(standby, megabytes=USUAL_MB)
    os.kill(master.unit.pid, signal.SIGSTOP)
    try:
        (master.instance.data / archive_record.NAME).unlink()
        wait_kept(standby, megabytes=LIMIT_MB)
    finally:
        os.kill(master.unit.pid, signal.SIGCONT)


@slow
@pytest.mark.parametrize("way", ["rewinding", "copying", "following"])
def test_beyond_the_limit_the_former_master_sets_aside_what_fills_the_gap(nodes, way):
    old, new, backup = nodes
    backlog = exceed_the_limit(old, new)
    new.position(2)
    if way == "rewinding":
        write_segments(old, 0, 0, acknowledged=False)
    old.crash()
    lacking = sorted(backlog.keys() - wal.segments(new.instance))
    new.promote(2)
    if way == "copying":
        as_user("touch", old.instance.state / "rebuild")
    old.wait_following(new, 2)
    assert re.findall("^(rewinding|copying|following) ", old.log(), re.MULTILINE)[0] == way
    folder = unarchived.folder(old.instance)
    assert f" to {lacking[-1]} was no longer" in new.findings()["archive-gap"]
    assert old.findings()["archive-gap"] == f"unarchived WAL is in {folder}"
    for _ in range(2):  # The standby recycles its segments, and overwrites them.
        write(new, LIMIT_MB + 2)
        restartpoint(new, old)
    assert {path.name: path.read_bytes() for path in folder.iterdir()} == {name: backlog[name] for name in lacking}
    fill_the_gap(old)
    assert "archive-gap" not in old.findings()
    must_roll_forward(new, backup)
    assert 0 not in backup.numbers()


@slow
def test_wal_on_another_file_system_is_set_aside_there_even_after_the_gap_was_confirmed(nodes):
    old, new, backup = nodes
    backlog = exceed_the_limit(old, new)
    old.crash()
    hand_over(old, new, 2)
    assert new.ask("confirm-archive", "--yes")[0] == 0
    with tempfile.TemporaryDirectory(dir="/var/tmp") as disk:
        shutil.chown(disk, USER)
        as_user("mv", old.instance.wal, disk)
        as_user("ln", "-s", f"{disk}/pg_wal", old.instance.wal)
        inode = (old.instance.wal / min(backlog)).stat().st_ino
        old.wait_following(new, 2)
        assert (unarchived.folder(old.instance) / min(backlog)).stat().st_ino == inode
        assert "unarchived WAL is in" in old.findings()["former-data"]
        fill_the_gap(old)
        old.stop()
    must_roll_forward(new, backup)


@slow
@pytest.mark.privileged
def test_wal_that_does_not_fit_is_neither_copied_nor_deleted(nodes):
    old, new, _ = nodes
    backlog = exceed_the_limit(old, new)
    old.crash()
    hand_over(old, new, 2)
    folder = unarchived.folder(old.instance)
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m,mode=777", "small", folder], check=True)
    try:
        old.learn(new, 2)
        old.start("standby")
        old.wait_status(1, "must be set aside")
        assert not list(folder.iterdir())
        assert all((old.instance.wal / name).exists() for name in backlog)
        subprocess.run(["mount", "-o", "remount,size=200m", folder], check=True)
        old.wait_following(new, 2)
        assert min(backlog) in unarchived.names(old.instance)
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


@slow
def test_wal_beyond_the_fork_is_not_set_aside_even_if_the_master_has_no_record(nodes):
    old, new, _ = nodes
    new.configure("archive_mode = off")
    new.start("standby")
    new.wait_following(old, 1)
    archive_with(old, "false")
    write_segments(old, 2)
    old.insert(3)
    new.position(2)
    write_segments(old, 0, 0, acknowledged=False)
    old.crash()
    new.promote(2)
    assert archive_record.read(new.instance) is None
    old.wait_following(new, 2)
    old.must_have(1, 2, 3)
    assert unarchived.names(old.instance) == []


@slow
def test_a_former_master_that_takes_over_again_does_not_take_what_it_has_set_aside_for_archived(nodes):
    master, standby, _ = nodes
    first = min(exceed_the_limit(master, standby))
    begin = wal.segment_begin(first, (master.instance.wal / first).stat().st_size)
    until(lambda: archive_record.read(master.instance).wal_until == begin, WAIT_S, "the record", every_s=0.1)
    master.crash()
    as_user("mkdir", unarchived.folder(master.instance))
    (master.instance.wal / first).rename(unarchived.folder(master.instance) / first)
    master.promote(2)
    assert f"from {first} to {first}" in master.findings()["archive-gap"]


@pytest.mark.parametrize(("gap", "missing_until"), [("", 0), ("some", archive_record.UNKNOWN)])
def test_a_gap_that_an_earlier_release_has_recorded_can_be_anywhere(gap, missing_until):
    text = f'{{"nodeid": 1, "timeline": 2, "wal_until": 3, "history_until": 2, "gap": "{gap}"}}'
    assert archive_record.parse(text) == (1, 2, 3, 2, gap, missing_until)
