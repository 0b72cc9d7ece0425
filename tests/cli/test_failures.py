"""Output that cannot be written ends both programs with exit code 1, and without a traceback."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

MODULES = {"coroctl": "coroctl", "corolistener": "coroctl.cli.corolistener"}


@pytest.mark.parametrize("line", ["coroctl --version", "coroctl explain margin.copies", "corolistener --help"])
@pytest.mark.parametrize("where", ["closed pipe", "full disk"])
@pytest.mark.parametrize("with_stderr", [False, True], ids=["stdout", "both"])
def test_short_output_that_cannot_be_written_is_an_error(line, where, with_stderr):
    program, *words = line.split()
    if where == "closed pipe":
        reading, writing = os.pipe()
        os.close(reading)
    else:
        writing = os.open("/dev/full", os.O_WRONLY)
    command, stderr = [sys.executable, "-m", MODULES[program], *words], writing if with_stderr else subprocess.PIPE
    ended = subprocess.run(command, env={}, stdout=writing, stderr=stderr, text=True, check=False)
    os.close(writing)
    said = f"{program}: No space left on device\n" if where == "full disk" and not with_stderr else ""
    assert (ended.returncode, ended.stderr or "") == (1, said)
