"""The reading side needs nothing that only Linux has, so that it can run on macOS."""

from __future__ import annotations

import gzip
import os
import subprocess
import sys
from pathlib import Path

import pytest

from coroctl.lab import ssh
from coroctl.lab.lifecycle import Wanted
from tests.lab.slow_line import Terminal

pytestmark = [pytest.mark.lab, pytest.mark.slow]

COROCTL = (sys.executable, "-m", "coroctl")
COMMANDS = {
    "-l": "joined",
    "status": "3 of 3",
    "check": "3 of 3",
    "links": "node3",
    "metrics": "coroctl_nodes_that_may_fail",
    "ok-to-stop node2": "yes",
    "what-if --lose node2": "2 of 3",
    "events": "node",
    "why": "node",
    "log --grep Members": "Members",
}


@pytest.fixture(autouse=True)
def _without_linux(monkeypatch, tmp_path):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1] / "data/without_linux"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))


def output(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    assert "Error" not in done.stderr, done.stderr
    return done.stdout


def test_the_commands_and_the_console_read_a_cluster(make_lab, monkeypatch):
    monkeypatch.setenv("COROCTL_SSH", ssh.command(make_lab(Wanted(bare=True)).plan))
    for words, expected in COMMANDS.items():
        assert expected in output(*COROCTL, "--host", "node1", *words.split()), words
    terminal = Terminal(f"without-linux-{os.getpid()}", "")
    terminal.tmux("new-session", "-d", "-s", "0", "-x", "120", "-y", "40", *COROCTL, "--host", "node1")
    try:
        terminal.until("3 of 3 votes")
        terminal.press("o")
        terminal.until("Source ", "  corosync: ")
    finally:
        terminal.tmux("kill-server")


@pytest.mark.long(piece="variants")
def test_a_compressed_log_is_read_and_waited_for(tmp_path):
    (file := tmp_path / "log.gz").write_bytes(gzip.compress(b"one line\n"))
    program = """
import os, sys
from coroctl_widgets.logfile.converted_file import open_file
with open_file(sys.argv[1]) as file:
    file.wait(0)
    file.reopen()
    print(hasattr(os, "pipe2"), file.read(0, 99))
"""
    assert output(sys.executable, "-c", program, file) == "False b'one line\\n'\n"
