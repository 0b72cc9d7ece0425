"""What would keep a node from rejoining is found beforehand, and the node's own files survive its return."""

from __future__ import annotations

import os
import shutil
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from coroctl.lab.host.run import until
from coroctl.recipes.postgresql import configuration, files, upstream
from coroctl.recipes.postgresql.following import own_files
from coroctl.recipes.postgresql.health import data_scan, room
from coroctl.recipes.postgresql.instance import Instance
from tests.postgresql.nodes import WAIT_S, as_user

slow = pytest.mark.slow


def shell(folder, script):
    as_user("sh", "-ec", f"cd {folder}; {script}")


@pytest.fixture
def instance(tmp_path):
    instance = Instance(Path(), tmp_path / "postgresql.conf", tmp_path / "main", 0, runtime=tmp_path)
    for folder in (instance.data / "base/1", instance.wal, instance.state):
        folder.mkdir(parents=True)
    return instance


@slow
def test_obstacles_are_named_and_harmless_files_are_not(pair):
    master, standby = pair
    data, long = standby.instance.data, "n" * 99
    shell(data, f"touch {long} key pg_stat_tmp/a; chmod 400 key; chmod 0 pg_stat_tmp/a; ln -s key b; ln -s absent c")
    assert master.findings() == standby.findings() == {}
    faults = {
        "touch base/1/a; chmod 0 base/1/a": "postgres cannot read base/1/a",
        "ln -s base/1/a d": "postgres cannot read d",
        "chmod 400 base/1/1259": "postgres cannot write to base/1/1259",
        "mkdir -m 0 pg_wal/lost+found": "postgres cannot read pg_wal/lost+found",
        "mkdir -m 500 notes": "postgres cannot write to notes",
        "ln -s ../PG_VERSION global/a": "there is a symbolic link at global/a",
        "ln -s . up": "there is a loop of links at up",
        "ln -s self self": "postgres cannot read self",
        "mkfifo 'a\n\x1b'": r"there is a socket, pipe or device at a\n\x1b",
        f"touch {long}n": f"the name is too long: {long}n",
        r"touch $(printf '\377')": r"the name is not UTF-8: \udcff",
    }
    shell(data, "; ".join(faults))
    assert set(standby.findings()["would-not-rejoin"].replace(f"{data}/", "").split("; ")) == set(faults.values())
    master.configure("max_wal_senders = 2")
    master.folder.chmod(0o555)
    found = master.findings()["would-not-rejoin"]
    master.folder.chmod(0o755)
    assert found == f"max_wal_senders is 2: raise it to 6; postgres cannot write to {master.folder}"


def test_files_take_turns_but_a_fault_is_shown_until_it_is_gone(instance, monkeypatch):
    monkeypatch.setattr(data_scan, "FILES_PER_TURN", 10)
    monkeypatch.setattr(data_scan, "PAUSE_S", 0)
    name = f"base/1/{'n' * 100}"
    for path in (instance.data / name, *(instance.data / f"base/1/{number}" for number in range(30))):
        path.write_bytes(b"x" * 8192)
    size = sum(path.stat().st_blocks * 512 for path in (instance.data / "base").rglob("*"))
    scans = [data_scan.advance(instance) for _ in range(8)]
    assert sum(scans[0].sizes) < size
    assert {(sum(scan.sizes), *scan.faults) for scan in scans[3:]} == {(size, name)}
    (instance.data / name).unlink()
    assert not data_scan.advance(instance).faults


def test_between_turns_only_the_top_level_is_examined(instance, monkeypatch):
    monkeypatch.setattr(data_scan, "PAUSE_S", 3600)
    data_scan.advance(instance)
    os.mkfifo(instance.data / "base/pipe")
    assert not data_scan.advance(instance).faults
    os.mkfifo(instance.data / "pipe")
    assert set(data_scan.advance(instance).faults) == {"pipe", "base/pipe"}


def test_own_files_take_no_room_in_a_new_copy(instance):
    (instance.data / "dump").touch()
    own_files.copy_into(instance, instance.state)
    assert (instance.state / "dump").samefile(instance.data / "dump")


def test_a_file_that_vanishes_is_no_fault(instance, monkeypatch):
    def access(path, _):
        if path.endswith("/dropped"):
            shutil.rmtree(instance.data / "base/1", ignore_errors=True)
        return Path(path).exists()

    (instance.data / "base/1/dropped").touch()
    monkeypatch.setattr(os, "access", access)
    assert not data_scan.advance(instance).faults


@pytest.mark.parametrize(("total", "free", "is_low"), [(20, 3, 0), (20, 1, 1), (250, 8, 0), (4000, 40, 1)])
def test_a_large_disk_may_be_fuller_than_a_small_one(instance, monkeypatch, total, free, is_low):
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((0, 1 << 30, total, free, free, 0, 0, 0, 0, 0)))
    assert len(list(room.nearly_full(instance))) == is_low


@contextmanager
def small_disk(folder):
    image = folder.with_suffix(".img")
    subprocess.run(["mkfs.ext4", "-q", "-m", "20", "-N", "64", image, "16M"], check=True)
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", folder], check=True)


@slow
@pytest.mark.privileged
def test_room_is_what_postgres_can_use(instance):
    with small_disk(instance.wal), small_disk(instance.state):
        assert not list(room.nearly_full(instance))
        (instance.wal / "filler").write_bytes(bytes(shutil.disk_usage(instance.wal).free - 500_000))
        for number in range(50):
            (instance.wal / str(number)).touch()
        blocks, inodes = room.nearly_full(instance)
        assert blocks.endswith(f"B free for {instance.wal}")
        assert "of 64 inodes" in inodes
        assert not room.why_no_room(instance, 8 << 20, 40)
        assert "needs at least 12" in room.why_no_room(instance, 12 << 20)
        assert "60 inodes" in room.why_no_room(instance, 0, 60)


@slow
def test_a_subscription_must_wait_for_the_standby(pair):
    master, standby = pair

    def sql(statement):
        as_user(*("template1" if word == "postgres" else word for word in master.psql(statement)))

    sql(f"CREATE SUBSCRIPTION \"a b\" CONNECTION 'host={master.folder}/none' PUBLICATION p WITH (connect = false)")
    assert master.findings() == {}
    sql('ALTER SUBSCRIPTION "a b" ENABLE')
    text, _, remedy = master.findings()["unsafe-commits"].partition(": ")
    assert "template1" in text
    assert standby.findings() == {}
    sql(remedy)
    assert master.findings() == {}


def listing(node):
    names = "server.key ca.crt conf.d pg_log pg_dumps auto_explain_node1 node1.txt"
    script = f"find {names} -printf '%p %y %m %l\n' | sort; cat server.key conf.d/*"
    return as_user("sh", "-ec", f"cd {node.instance.data}; {script}")


@slow
def test_own_files_survive_a_rewind_and_a_copy(pair):
    one, two = pair
    for node in pair:
        script = "mkdir -m 750 conf.d pg_log auto_explain_data; ln -s ../pg_hba.conf ca.crt; touch pg_log/$n $n.txt"
        texts = 'echo "cluster_name = $n" | tee server.key conf.d/$n.conf auto_explain_data/a; chmod 400 server.key'
        shell(node.instance.data, f"n={node.name}; {script}; {texts}")
        shell(node.instance.data, f"n={node.name}; mkdir pg_dumps auto_explain_$n; touch pg_dumps/$n auto_explain_$n/a")
        node.configure("include_dir = 'main/conf.d'", "shared_preload_libraries = auto_explain")
    before = listing(one)
    two.stop()
    one.insert(2, acknowledged=False)
    one.crash()
    two.promote(2)
    one.wait_following(two, 2)
    assert (listing(one), one.set_aside()) == (before, [])
    assert "node2" in (one.instance.data / "auto_explain_data/a").read_text()
    assert "node1" in Path(one.findings()["former-data"], "a").read_text()
    one.ask("rebuild")
    until(lambda: bool(one.set_aside()), WAIT_S, "the copy")
    one.wait_following(two, 2)
    assert listing(one) == before
    one.stop()
    upstream.incomplete(one.instance).write_text("killed between the renames of a copy")
    one.instance.data.rename(one.folder / "main.leaving")
    one.wait_following(two, 2)
    assert listing(one) == before
    one.must_have(1)


def test_own_files_survive_a_kill_at_any_step(instance, monkeypatch, tmp_path_factory):
    """The directories are copied at each sync, as a kill would leave them."""
    names, remains = ("server.key", "pg_hba.conf"), []

    def sync(_):
        remains.append(shutil.copytree(instance.data.parent, tmp_path_factory.mktemp("killed") / "node"))

    for name in (*names, "coroctl-archive.json"):
        (instance.data / name).write_text("own")
    with monkeypatch.context() as patch:
        patch.setattr(files, "sync", sync)
        with own_files.sheltered(instance):
            for name in (*names, "coroctl-archive.json"):
                (instance.data / name).write_text("the master's")
            sync(None)
    assert (instance.data / "coroctl-archive.json").read_text() == "the master's"
    assert {len(list(folder.glob("main.coroctl/own-files/*"))) for folder in remains} == {0, 1, 2}
    for folder in remains:
        (draft := folder / "draft").mkdir()
        own_files.copy_into(instance._replace(data=folder / "main"), draft)
        assert {path.name: path.read_text() for path in draft.iterdir()} == dict.fromkeys(names, "own")


@pytest.mark.parametrize(("fails", "replaced"), [(False, {"pg_future", "vault"}), (True, set())])
def test_a_doubtful_directory_is_neither_destroyed_nor_left_stale(instance, monkeypatch, fails, replaced):
    monkeypatch.setattr(configuration, "users_setting", lambda *_: '"$libdir/vault.so"')
    (instance.data / "PG_VERSION").write_text("99\n")
    names = {"pg_future", "pg_backup", "vault", "vault_notes"}
    for name in names:
        (instance.data / name / "own").mkdir(parents=True)
    with suppress(InterruptedError), own_files.sheltered(instance):
        (instance.data / "pg_future").mkdir()
        if fails:
            raise InterruptedError
    assert {path.parent.name for path in instance.data.glob("*/own")} == names - replaced
    assert {path.parent.name for path in instance.data.parent.glob("main.rewound-*/*/own")} == replaced


def test_an_interrupted_exchange_leaves_the_own_files_in_the_data_directory(instance):
    (instance.data / "server.key").write_text("own")
    with pytest.raises(FileNotFoundError):
        files.exchange(instance.data, instance.state / "missing")
    own_files.put_back(instance)
    assert (instance.data / "server.key").read_text() == "own"


def test_directories_that_are_set_aside_within_a_second_get_names_of_their_own(tmp_path):
    for number in range(4):
        (tmp_path / "new" / str(number)).mkdir(parents=True)
        files.exchange(tmp_path / "main", tmp_path / "new")
    assert [path.name for path in sorted(tmp_path.glob("main.replaced-*/*"))] == ["0", "1", "2"]


@slow
def test_all_that_initdb_creates_is_known(fresh):
    unknown = (path for path in fresh[0].instance.data.iterdir() if not own_files.belongs_to_postgresql(path))
    assert {path.suffix for path in unknown} == {".conf"}
