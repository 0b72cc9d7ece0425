"""The root is apart from its host, leaves nothing behind, and lets no doubtful run pass."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from coroctl.lab.host import processes
from coroctl.lab.host.run import until
from tests.debian13 import bootstrap, keeper, root
from tests.leftovers import residue
from tests.safety import SafetyViolation

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="debian13"), pytest.mark.timeout(3600)]

CALLER = "import sys, pathlib, tests.debian13.root as root; root.run(pathlib.Path(sys.argv[1]), sys.argv[2:])"
LAB = "coroctl lab up --nodes 1 --name nested >&2 && echo up && sleep infinity"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda number: number.name)
def test_a_lab_in_the_root_is_not_the_hosts_and_ends_with_the_caller(built: Path, number: signal.Signals) -> None:
    words = [sys.executable, "-c", CALLER, built, "sh", "-c", LAB]
    with subprocess.Popen(words, cwd=bootstrap.TOP, stdout=subprocess.PIPE, text=True, process_group=0) as caller:
        try:
            assert caller.stdout.readline() == "up\n"
            [its_keeper] = processes.children(caller.pid)
            group = keeper.group_of(its_keeper)
            inside = processes.of_group(group)
            assert any("/coroctl-lab-clab0" in Path(f"/proc/{pid}/cgroup").read_text() for pid in inside)
            assert set().union(*map(processes.groups, inside)) == {group}
            assert {int(line.split()[0]) for line in residue()["processes"]}.isdisjoint(inside)
            assert str(bootstrap.root()) not in Path("/proc/self/mountinfo").read_text()
        finally:
            os.killpg(caller.pid, number)
    until(lambda: processes.start_ticks(its_keeper) is None, 60, "the keeper to end")
    assert [pid for pid in inside if processes.start_ticks(pid)] == []
    assert group not in processes.group_names(group)
    assert not (bootstrap.root() / "usr/bin/coroctl").exists()


def test_a_violation_in_the_root_is_a_violation(on_debian_13) -> None:
    with pytest.raises(SafetyViolation):
        on_debian_13("tests/debian13/samples.py", "-k", "passes or is_skipped or violates")


@pytest.mark.parametrize(
    ("chosen", "reason"),
    [("passes or is_skipped", "was skipped"), ("is_skipped or fails", "exit code 1"), ("nothing", "exit code 5")],
)
def test_a_run_passes_only_if_tests_ran_and_all_passed(built: Path, tmp_path: Path, chosen: str, reason: str) -> None:
    with pytest.raises(AssertionError, match=reason):
        root.run_tests(built, tmp_path / "output", "tests/debian13/samples.py", "-k", chosen)
