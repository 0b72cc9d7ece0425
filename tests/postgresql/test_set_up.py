"""``coroctl postgresql setup`` keeps the first node's database, and lets no other one count."""

from __future__ import annotations

import shutil

import pytest

from coroctl.recipes.postgresql import set_up
from coroctl.recipes.postgresql.instance import PostgresError
from tests.postgresql.nodes import PROGRAMS, as_user, initdb, set_up_all


@pytest.mark.thorough
def test_only_the_first_database_has_a_position_however_often_the_set_up_is_run(fresh):
    first, other, late = fresh
    initdb(other.instance.data)
    with pytest.raises(PostgresError, match="secret is missing"):
        other.set_up(first=False)
    set_up_all((first, other))
    shutil.copy(first.instance.secret, late.instance.secret)
    with pytest.raises(PostgresError, match="another node was the first"):
        late.set_up(first=True)
    assert first.set_up(first=False) == first.set_up(first=True) == []
    first.instance.secret.unlink()  # as after an interruption
    assert "Created" in first.set_up(first=True)[0]
    assert first.position(1)[0] == 0
    assert other.position(1) is None
    assert (other.instance.data / "PG_VERSION").exists()
    assert "trust" not in (first.folder / "pg_hba.conf").read_text()

    other.instance.state.rename(other.folder / "unmounted")
    code, line = other.ask("position", "2")
    assert (code, "mount its volume" in line) == (1, True)


def contents(node):
    return {file: file.read_bytes() for file in node.folder.rglob("*") if file.is_file()}


@pytest.mark.thorough
def test_first_on_a_node_that_has_joined_only_warns(fresh):
    """A playbook repeats it on every run. It must neither make a copy count nor give one node another secret."""
    first, other, _ = fresh
    set_up_all((first, other))
    assert first.position(1)
    for node in (first, other):
        before = contents(node)
        [line] = node.set_up(first=True)
        assert line.startswith("Warning: --first has no effect")
        assert "coroctl help postgresql-backups" in line
        assert contents(node) == before

        node.settings.unlink()
        node.instance.secret.unlink()
        assert node.set_up(first=True) == [line]
        assert (node.settings.exists(), node.instance.secret.exists()) == (True, False)
    assert other.position(1) is None


@pytest.mark.thorough
def test_nothing_is_changed_until_the_operator_gives_up_the_unlogged_tables(fresh):
    node, asked = fresh[0], []
    pg_ctl = (PROGRAMS / "pg_ctl", "-D", node.folder, "-l", node.folder / "own.log")
    as_user(*pg_ctl, "start")
    node.sql("CREATE UNLOGGED TABLE carts (id int PRIMARY KEY)")
    node.sql('CREATE DATABASE "it\'s host=a" TEMPLATE postgres')

    def refuse():
        with pytest.raises(PostgresError, match="SET LOGGED"):
            list(set_up.set_up(node.instance, node.settings, first=True, may_empty=asked.append))
        return sorted(asked.pop())

    assert refuse() == ["public.carts in the database it's host=a", "public.carts in the database postgres"]
    as_user(*pg_ctl, "stop")
    assert ["names unknown" in line for line in refuse()] == [True, True]
    assert not node.instance.state.exists()
    assert "coroctl" not in (node.folder / "pg_hba.conf").read_text()
    list(set_up.set_up(node.instance, node.settings, first=True, may_empty=bool))
    assert node.position(1)


@pytest.mark.parametrize(
    ("clusters", "chosen", "complaint"),
    [
        ((), None, "pg_createcluster"),
        (("15/main", "16/main"), None, "this node has 15/main, 16/main"),
        (("15/main",), "15/other", "this node has 15/main"),
        (("14/main",), None, "15 or newer"),
    ],
)
def test_the_cluster_is_never_guessed(tmp_path, monkeypatch, clusters, chosen, complaint):
    monkeypatch.setattr(set_up, "CLUSTERS", tmp_path)
    for name in clusters:
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "postgresql.conf").touch()
    with pytest.raises(PostgresError, match=complaint):
        set_up.find(chosen)
