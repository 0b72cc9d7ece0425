"""A restored backup replaces every copy when an operator says so, and at no other time."""

from __future__ import annotations

import shutil

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import server, upstream, wal
from tests.postgresql.adopting import adopting
from tests.postgresql.nodes import PROGRAMS, USER, WAIT_S, as_user, initdb, start_all
from tests.postgresql.test_archive import REPEATABLE, archive_with, hand_over, wait_archived

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes(fresh):
    """The base backup has the row 1, the restore point `good` also has 2, and the cluster has only 3."""
    master = fresh[0]
    (master.folder.parent / "archive").mkdir()
    shutil.chown(master.folder.parent / "archive", USER)
    for node in fresh:
        node.configure("archive_mode = on", "archive_command = 'sh ../archive.sh %p %f'")
        archive_with(node, REPEATABLE)
    (master.folder / "pg_hba.conf").write_text("local all,replication all peer\n")
    wait_archived(*start_all(fresh))
    source = ("-h", master.folder, "-p", str(master.instance.port))
    as_user(PROGRAMS / "pg_basebackup", *source, "-D", master.folder / "backup", "-c", "fast", "-X", "none")
    master.insert(2)
    master.sql("BEGIN; TRUNCATE numbers; SELECT pg_create_restore_point('good'); COMMIT")
    master.insert(3)
    wait_archived(master)
    return fresh


def restore(node, target="good"):
    folder, top = node.folder / "restored", node.folder.parent
    shutil.rmtree(folder, ignore_errors=True)
    as_user("cp", "-a", top / "node1/backup", folder)
    as_user("touch", folder / "recovery.signal")
    settings = f"restore_command = 'cp {top}/archive/%f %p'\nrecovery_target_name = '{target}'\n"
    (folder / "postgresql.auto.conf").write_text(settings)
    return folder


def outcome(node, folder):
    with adopting(node, folder) as command:
        return command.go_on()


def adopt(old, new, term, target="good"):
    with adopting(new, restore(new, target)) as command:
        command.go_on("switch_over")
        hand_over(old, new, term)
        command.answer("")
        old.wait_following(new, term)
        assert command.go_on() == "done"


def test_a_point_several_timelines_back_replaces_all_copies_and_the_archive_leads_to_it(nodes):
    one, two, absent = nodes
    absent.crash()
    for term in (2, 3):
        hand_over(one, one, term)
        two.wait_following(one, term)
    wait_archived(one)
    adopt(one, two, 4)
    assert [(each.number, each.term) for each in wal.tip(two.instance).lineage] == [(1, 0), (2, 1), (5, 4), (6, 4)]
    two.insert(4)
    wait_archived(two, one)  # A new copy lacks the earlier segments.
    two.crash()
    assert one.position(5) > absent.position(5)
    one.promote(5)
    for node in (two, absent):
        node.wait_following(one, 5)
    for node in nodes:
        node.must_have(1, 2, 4)
    assert [len(node.set_aside()) for node in nodes] == [1] * 3
    assert "rewinding" not in absent.log()
    wait_archived(one)
    assert set(one.findings()) == {"former-data"}

    adopt(one, absent, 6, target="")
    assert one.numbers() == [1, 2, 4]


def test_old_copies_do_not_take_over_when_the_master_fails_during_their_copy(nodes):
    old, new, unaware = nodes
    with adopting(new, restore(new)) as command:
        command.go_on("switch_over")
        hand_over(old, new, 2)
        command.answer("")
        command.go_on("This node has the restored data. Waiting for the standbys to copy it.")
        command.terminate()
        assert command.go_on().startswith("Unknown")
    (obstacle := old.instance.state / "copy").touch()
    old.learn(new, 2)
    old.start("standby")
    until(upstream.incomplete(old.instance).exists, WAIT_S, "the copy to begin")
    new.crash()
    assert old.position(3) is None
    assert new.position(3) > unaware.position(3)
    obstacle.unlink()
    new.promote(3)
    old.wait_following(new, 3)
    assert old.numbers() == [1, 2]


@pytest.mark.parametrize("function", ["_lineage", "_is_kept"])
def test_a_hangup_after_the_switchover_leaves_the_outcome_unknown(nodes, function):
    old, new, _ = nodes
    with adopting(new, restore(new), function) as command:
        command.go_on("switch_over")
        hand_over(old, new, 2)
        command.answer("")
        command.go_on("cleaned up")
        assert command.go_on().startswith("Unknown: interrupted")
    assert new.numbers() == [1, 2]


def test_a_target_that_is_changed_after_the_recovery_is_refused(nodes):
    _, node, _ = nodes
    with adopting(node, folder := restore(node)) as command:
        command.go_on("confirm")
        command.answer("declined")
        assert "declined" in command.go_on()
    (folder / "postgresql.auto.conf").write_text("recovery_target = 'immediate'\n")
    assert "recovered already" in outcome(node, folder)


def test_an_accepted_single_copy_ends_the_wait_for_the_standby(nodes):
    old, new, _ = nodes
    with adopting(new, restore(new)) as command:
        command.go_on("switch_over")
        hand_over(old, new, 2)
        command.answer("")
        new.learn(new, 2, sync=0)
        assert command.go_on() == "done"
    assert new.numbers() == [1, 2]


def test_a_directory_that_is_moved_away_does_not_count_as_adopted(nodes):
    old, new, _ = nodes
    with adopting(new, folder := restore(new)) as command:
        command.go_on("switch_over")
        folder.rename(new.folder / "elsewhere")
        hand_over(old, new, 2)
        command.answer("")
        assert "was not adopted" in command.go_on()
    new.must_have(3)


def test_a_time_just_before_drop_database_is_refused_because_its_files_are_gone(nodes):
    master, node, _ = nodes
    master.sql("CREATE DATABASE shop")
    before = master.sql("SELECT now()")
    master.sql("DROP DATABASE shop")
    wait_archived(master)
    with (restore(node, "") / "postgresql.auto.conf").open("a") as settings:
        settings.write(f"recovery_target_time = '{before}'\n")
    assert "within DROP DATABASE shop" in outcome(node, node.folder / "restored")


def test_the_offer_of_a_killed_command_is_void(nodes):
    old, new, _ = nodes
    with adopting(new, folder := restore(new)) as command:
        command.go_on("switch_over")
        command.kill()
    hand_over(old, new, 2)
    new.must_have(3)
    assert folder.exists()


def test_data_whose_timeline_the_cluster_has_used_meanwhile_is_not_adopted(nodes):
    old, new, _ = nodes
    with adopting(new, folder := restore(new)) as command:
        command.go_on("switch_over")
        hand_over(old, old, 2)
        new.wait_following(old, 2)
        hand_over(old, new, 3)
        command.answer("")
        assert "was not adopted" in command.go_on()
    new.must_have(3)
    old.wait_following(new, 3)
    assert "which the cluster has used" in outcome(old, folder.rename(old.folder / "restored"))


def test_a_refusal_changes_nothing_and_the_command_can_be_repeated(nodes):
    master, node, stopped = nodes
    assert "this node is the master" in outcome(master, restore(master))
    stopped.stop()
    assert "must follow a master" in outcome(stopped, restore(stopped))
    assert "beside" in outcome(node, node.instance.data)
    assert "beside" in outcome(node, master.folder / "restored")
    assert "does not exist" in outcome(node, node.folder / "other")
    assert "not a complete data directory" in outcome(node, node.instance.state)
    initdb(node.folder / "other")
    assert "another database" in outcome(node, node.folder / "other")
    folder = restore(node)
    (folder / "recovery.signal").unlink()
    assert "needs recovery.signal" in outcome(node, folder)
    (folder / "tablespace_map").write_text(f"16400 {node.folder}/space\n")
    assert "tablespaces" in outcome(node, folder)
    assert "before configured recovery target" in outcome(node, restore(node, "misspelt"))
    code, line = node.ask("adopt", str(restore(node)))
    assert (code, "--yes" in line) == (4, True)
    for step in ("preflight", "confirm", "switch_over"):
        with adopting(node, folder) as command:
            command.go_on(step)
            assert "is running on this node" in outcome(node, folder)
            command.answer("no")
            assert command.go_on().startswith("Refused")
    assert node.numbers() == [3]
    assert not list(node.folder.parent.glob("archive/00000003*"))
    with adopting(node, folder) as command:
        command.go_on("confirm")
        rows = server.query(node.instance._replace(data=folder), "SET lock_timeout = '5s'; TABLE public.numbers")
        assert rows.split() == ["1", "2"]
        command.answer("")
        command.go_on("switch_over")
        hand_over(master, node, 2)
    assert node.numbers() == [1, 2]


def test_restored_data_that_no_standby_has_seen_does_not_undo_later_commits(nodes):
    old, new, other = nodes
    with adopting(new, restore(new)) as command:
        command.go_on("switch_over")
        hand_over(old, new, 2)
        new.crash()
        new.learn(old, 3)
        command.answer("")
        assert command.go_on().startswith("Unknown")
    old.promote(3)
    other.wait_following(old, 3)
    old.insert(4)
    new.wait_following(old, 3)
    new.must_have(3, 4)
    assert len(new.set_aside()) == 2
    assert "former-data" in new.findings()
