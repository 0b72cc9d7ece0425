"""The table of virsh commands agrees with the virsh that is installed."""

from __future__ import annotations

import os
import re
import subprocess
from collections import Counter

import pytest

from tests.lab.corolistener.vms.virsh.table import GROUPS, SINCE, TABLE, TRIALS

pytestmark = pytest.mark.thorough


def run_virsh(*words):
    """Return the output of a command that needs no libvirtd."""
    environment = {**os.environ, "LC_ALL": "C"}
    return subprocess.run(["virsh", *words], env=environment, capture_output=True, text=True, check=True).stdout


def list_commands():
    return {name for group in GROUPS for name in re.findall(r"^ {4}(\S+)", run_virsh("help", group), re.MULTILINE)}


@pytest.mark.needs("virsh")
def test_every_command_of_virsh_has_a_row():
    assert list_commands() - {row.command for row in TABLE} == set()


@pytest.mark.needs("virsh")
def test_every_row_is_about_a_command_of_virsh():
    version = tuple(map(int, run_virsh("--version").split(".")))
    expected = {row.command for row in TABLE if SINCE.get(row.command, ()) <= version}
    assert expected - list_commands() == set()


def test_a_command_is_either_tried_or_has_one_reason_why_not():
    names = Counter(trial.name for trial in TRIALS)
    names.update(row.command for row in TABLE if row not in TRIALS)
    assert [name for name, count in names.items() if count > 1] == []
    assert {trial.command for trial in TRIALS} <= names.keys()


def test_every_trial_runs_its_command():
    def runs_command(trial):
        return any(re.search(rf'virsh "?{trial.command} ', step) for step in trial.steps)

    assert [trial.name for trial in TRIALS if not runs_command(trial)] == []


def test_only_a_warning_excuses_a_loss():
    assert [trial.name for trial in TRIALS if trial.is_forfeited and not trial.warning] == []
