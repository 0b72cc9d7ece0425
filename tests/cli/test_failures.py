"""Output that cannot be written is an error without a traceback. Output that cannot be encoded is no error."""

from __future__ import annotations

import io
import json
import os
import subprocess
import sys

import pytest

from coroctl.cli import corolistener
from coroctl.cli.main import main
from coroctl.sim import __main__ as simulator
from tests.alarms.build import THREE, changed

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


@pytest.mark.parametrize(
    ("encoding", "escaped"),
    [("ascii", rb"Z\xfcrich \u2192"), ("latin-1", b"Z\xfcrich \\u2192")],
    ids=["ascii", "latin-1"],
)
def test_every_program_escapes_what_its_output_cannot_encode(encoding, escaped, monkeypatch):
    name = "Zürich →"
    snapshot = changed(THREE, name=name)._replace(cluster_name=name)
    monkeypatch.setattr("coroctl.sources.query.everything", lambda **_options: snapshot)
    monkeypatch.setattr("coroctl.sources.query.node_list", lambda: snapshot)
    monkeypatch.setattr("tests.schedules.command.main", lambda: print(name) or 0)

    def output_of(program, *words):
        stream = io.TextIOWrapper(io.BytesIO(), encoding, write_through=True)
        monkeypatch.setattr(sys, "stdout", stream)
        monkeypatch.setattr(sys, "argv", ["program", *words])
        assert program() == 0
        return stream.buffer.getvalue()

    assert escaped in output_of(main, "status")
    assert escaped in output_of(corolistener.main, "-l")
    assert escaped in output_of(simulator.main)
    assert name in json.loads(output_of(main, "status", "--json").decode("ascii")).values()
    assert name.encode() in output_of(main, "metrics")
