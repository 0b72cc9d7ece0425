"""The printed commands, run by a real shell. Only ssh is a stand-in, which joins its words for a second shell."""

from __future__ import annotations

import subprocess

import pytest

from coroctl import shell_commands as shell

PRELUDE = """\
ssh() { echo "$1"; shift; (eval "$*"); }
sync() { command sync "$@" && echo "synced $2"; }
"""
ODD = ["plain", "two words", "it's", "$HOME `id`", "a;b&c*", 'back\\slash"']


def run(command):
    return subprocess.run(["bash", "-ec", PRELUDE + command], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("name", ODD)
def test_a_file_arrives_and_is_synced_whatever_its_name(tmp_path, name):
    source, target = tmp_path / name, tmp_path / "there" / name
    source.write_text("key")
    assert run(shell.send(name, str(source), str(target), 0o640)) == f"root@{name}\nsynced {target}\n"
    assert (target.read_text(), target.stat().st_mode & 0o777) == ("key", 0o640)


def test_a_copy_that_fails_is_an_error(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(subprocess.CalledProcessError):
        run(shell.send("node2", str(tmp_path / "file"), str(tmp_path / "file/below"), 0o600))


def test_a_loop_names_each_node_as_it_is():
    assert run(shell.on_each(ODD, "true")).splitlines() == [f"root@{name}" for name in ODD]


def test_a_terminal_gets_no_control_characters():
    assert shell.send("a\x1b[2J", "/b\n", "/c\x07", 0o600).isprintable()
