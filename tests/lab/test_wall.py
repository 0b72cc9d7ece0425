"""The wall and ``check --all``, from outside, on real clusters with sshd."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from tests import wall_of_labs

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="alone")]


@pytest.fixture
def labs():
    with wall_of_labs.labs(f"w{os.getpid()}") as made:
        yield made


@pytest.mark.timeout(600)
async def test_the_wall_names_a_partition_a_dead_link_and_a_stopped_resource(labs):
    delays, _ = await wall_of_labs.watch(labs)
    print("seconds after the nodes:", delays)
    command = [sys.executable, "-m", "coroctl", "check", "--all", "--timeout", "30", "--ignore", "starved"]
    check = subprocess.run(command, capture_output=True, text=True, check=False)
    assert check.returncode == 2, check
    lines = {line.split()[1].rstrip(":"): line for line in check.stdout.splitlines()[1:]}
    assert lines["staging"].startswith("OK ")
    for name, fault in wall_of_labs.FAULTS.items():
        assert not lines[name].startswith("OK ")
        assert all(word in lines[name] for word in fault.words), lines[name]
