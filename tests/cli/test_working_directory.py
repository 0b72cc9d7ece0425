"""coroctl leaves a working directory on the service's mount, and its relative paths still work."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from coroctl.cli import main, working_directory
from coroctl.cli.target import Target
from coroctl.daemon.service import drop_ins

pytestmark = pytest.mark.needs("systemd-escape")


@pytest.fixture
def disk(tmp_path, monkeypatch):
    disk = tmp_path / "shared-disk ü"
    (disk / "below").mkdir(parents=True)
    escape = ["systemd-escape", "--path", "--suffix=mount", disk]
    unit = subprocess.run(escape, check=True, capture_output=True, text=True).stdout.strip()
    assert working_directory.UNITS == drop_ins.UNITS
    for module in (drop_ins, working_directory):
        monkeypatch.setattr(module, "UNITS", tmp_path / "units")
    drop_ins.write([unit], free_others=False)
    monkeypatch.chdir(disk)
    return disk


def leave(command, *words):
    args = main.parser_of(command, with_target=False).parse_args(words)
    args.target = Target()
    working_directory.leave_service_mount(command, args)
    return args


@pytest.mark.parametrize(
    "words", [("promote", "node2"), ("console",), ("maintenance", "--all", "--run", "ssh $COROCTL_NODE reboot")]
)
def test_it_leaves_the_mount(disk, monkeypatch, words):
    monkeypatch.chdir(disk / "below")
    leave(*words)
    assert Path.cwd() == Path("/")


def test_it_stays_anywhere_else(disk, monkeypatch):
    monkeypatch.chdir(disk.parent)
    leave("promote", "node2")
    assert Path.cwd() == disk.parent


def test_relative_paths_keep_their_meaning(disk, monkeypatch):
    assert leave("metrics", "--textfile", "out.prom").textfile == disk / "out.prom"
    monkeypatch.chdir(disk)
    assert leave("conf", "apply", "new.conf").file == str(disk / "new.conf")
    assert Path.cwd() == Path("/")


@pytest.mark.parametrize("words", [("drill", "--test", "sh ./try.sh"), ("log", "try.sh"), ("report",)])
def test_it_stays_if_the_command_needs_the_directory(disk, words):
    (disk / "try.sh").touch()
    leave(*words)
    assert Path.cwd() == disk


def test_it_looks_for_the_drop_in_that_the_daemon_writes():
    """The command line does not import the daemon, which would slow down every command."""
    assert (working_directory.UNITS, working_directory.DROP_IN) == (drop_ins.UNITS, drop_ins.DROP_IN)
