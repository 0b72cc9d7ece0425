"""The version of a host's coroctl, the progress of long work, and what a purge removes of a set-up."""

import subprocess
import threading
from pathlib import Path

import pytest

from coroctl import __version__
from coroctl.setup.hosts import long_work, packages
from coroctl.setup.hosts.runner import Task, carry_out
from coroctl.setup.steps import Run, Step


@pytest.mark.parametrize(
    ("version", "is_current"),
    [
        ("0.1.0", False),
        ("0.2.0.dev1", False),
        ("0.2.0rc1", False),
        (__version__, True),
        (__version__.split(".dev")[0], True),
        ("10.0", True),
    ],
)
def test_versions_are_compared_on_the_host(shell, version, is_current):
    assert (shell().run(f"coroctl() {{ echo coroctl {version}; }}; {packages.IS_CURRENT}").code == 0) == is_current


def test_a_coroctl_that_does_not_start_is_not_current(shell):
    assert shell().run(f"coroctl() {{ false; }}; {packages.IS_CURRENT}").code


def test_long_commands_and_tasks_are_reported_while_they_run(shell, monkeypatch, tmp_path):
    task_reported = threading.Event()

    def notice(line, **_):
        if line.startswith("  still running on a ("):
            (tmp_path / "reported").touch()
        elif line.startswith("  still running ("):
            task_reported.set()

    monkeypatch.setattr(long_work, "EVERY_S", 0.01)
    monkeypatch.setattr(long_work, "print", notice, raising=False)
    command = Run(("a",), f"timeout 30 sh -c 'until [ -e {tmp_path}/reported ]; do :; done'")
    carry_out([Step("install", (command,)), Task("drill", lambda: task_reported.wait(30))], {"a": shell()})
    assert task_reported.is_set()


def test_the_installation_says_that_it_waits_for_apt(shell, monkeypatch, tmp_path):
    lines = []

    def notice(line, **_):
        lines.append(line)
        (tmp_path / "reported").touch()

    monkeypatch.setattr(long_work, "EVERY_S", 0.01)
    monkeypatch.setattr(long_work, "print", notice, raising=False)
    command = Run(("a",), f"timeout 30 sh -c 'until [ -e {tmp_path}/reported ]; do :; done'")
    carry_out([Step(packages.TITLE, (command,))], {"a": shell()})
    assert lines[0].startswith("  apt is still installing on a, or waiting for its lock (")


def test_a_purge_removes_the_record_and_only_the_keys_of_a_backup(tmp_path):
    backup = "backups/coroctl-init-1f"
    kept = {
        f"{backup}/files/1/path": "/etc/corosync/authkey",
        f"{backup}/files/2/path": "/etc/haproxy/haproxy.cfg",
        f"{backup}/files/2/content": "",
        f"{backup}/replaced/etc/haproxy/haproxy.cfg": "",
    }
    keys = ("corosync/authkey", "corolistener/authkey", "corolistener/postgresql.secret")
    gone = [
        "lib/coroctl-init/plan.json",
        *(f"backups/coroctl-node-add/etc/{key}{suffix}" for key in keys for suffix in ("", ".~1~")),
        f"{backup}/files/1/content",
        *(f"{backup}/replaced/etc/{key}" for key in keys),
    ]
    for name in (*kept, *gone):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(kept.get(name, "secret"))
    functions = Path(__file__).parents[3] / "packaging/functions.sh"
    script = '. "$0"; purge_set_up "$1"; purge_set_up "$1/absent"'
    subprocess.run(["sh", "-euc", script, functions, tmp_path], check=True)
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()} == set(kept)
