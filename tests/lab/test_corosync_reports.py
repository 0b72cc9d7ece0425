"""The real corosync still reports what was recorded, and what the simulator is held to."""

from __future__ import annotations

import sys

import pytest

from coroctl.lab.lifecycle import Wanted
from tests.corosync_reports import RECORDINGS, WHOLE, drop_repetitions
from tests.lab.on_node import TOP
from tests.lab.report_printer import RELOADED

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

PRINTER = ("--setenv", f"PYTHONPATH={TOP}:{TOP}/bindings", sys.executable, "-B", "-m", "tests.lab.report_printer")


def read_lines(lab, node, name):
    return lab.ask(node, "cat", f"/run/{name}").stdout.splitlines()


def read_views(lab, node, name):
    return [line.partition(": ")[2] for line in read_lines(lab, node, name) if line != RELOADED]


def has_begun(lab, node, name):
    return RELOADED in read_lines(lab, node, name)


def has_ended(lab, node, name):
    """Return whether corosync has read its file again, or has formed another ring, and all nodes are members."""
    lines = read_lines(lab, node, name)
    has_changed = lines.count(RELOADED) > 1 or len(set(lines) - {RELOADED}) > 1
    return has_changed and read_views(lab, node, name)[-1] == WHOLE


def test_the_real_corosync_reports_as_recorded(make_lab):
    # With this token, a killed corosync is back before the others give it up, also on a busy host.
    lab = make_lab(Wanted(listener=True, token_ms=5000, lease_ms=6000))
    for name, recording in RECORDINGS.items():
        for node in lab.names:
            lab.run(node, "systemd-run", "--unit", name, "--property", f"StandardOutput=file:/run/{name}", *PRINTER)
        lab.until(lambda name=name: all(has_begun(lab, node, name) for node in lab.names), 60, "the first reports")
        lab.run("node1", *recording.command.split(), timeout_s=60)
        lab.until(lambda name=name: all(has_ended(lab, node, name) for node in lab.names), 60, "the last reports")
        seen = [drop_repetitions(read_views(lab, node, name)) for node in lab.names]
        assert seen == [recording.own, recording.others, recording.others], name
