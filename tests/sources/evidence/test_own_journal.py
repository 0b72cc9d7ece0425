"""A node without corolistener has a history from its journal, read by the real journalctl, or from corosync's log."""

from __future__ import annotations

import gzip
import time
from pathlib import Path

import pytest

from coroctl.catalogue.messages import entries
from coroctl.errors import CoroctlError
from coroctl.model import Availability, Node, NodeStatus, Snapshot, Source
from coroctl.sources.history import journal as evidence
from coroctl.sources.history.own_journal import NOT_ASKED, read_own_story
from coroctl.sources.logs import journal, known_logs

NODES = tuple(Node(n, f"pve{n}", "", NodeStatus.JOINED) for n in (1, 2))
PRESENT = Snapshot(Source.COROSYNC, Availability.ANSWERED, "prod", NODES, quorate=True, local=1)
RECORDED = Path(__file__).parents[2] / "data/journal/1.journal.gz"


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.setattr(journal, "FOLDERS", [str(tmp_path / "journal")])
    monkeypatch.setattr(evidence, "_JOURNALCTL", (*evidence._JOURNALCTL, f"--directory={tmp_path}/journal/id"))
    monkeypatch.setattr(known_logs, "COROLISTENER_LOGS", (str(tmp_path / "none"),))
    monkeypatch.setattr(known_logs, "DEFAULT_COROSYNC_LOG", str(tmp_path / "corosync.log"))
    return lambda present=PRESENT: read_own_story(time.time() - 1e9, None, present, str(tmp_path / "none"))


@pytest.mark.needs("journalctl")
def test_the_journal(read, tmp_path):
    (tmp_path / "journal/id").mkdir(parents=True)
    (tmp_path / "journal/id/system.journal").write_bytes(gzip.decompress(RECORDED.read_bytes()))
    story = read()
    codes = {one.code for one in story.evidence.clues if one.node == "pve1"}
    assert {"membership-joined", "pve-watchdog-expired", "watchdog-left-armed", "service-died"} <= codes
    assert [boot.node for boot in story.evidence.boots] == ["pve1"]
    assert story.missing == {"pve2": NOT_ASKED}


def test_without_a_journal_the_log_of_corosync_and_its_rotations(read, tmp_path, monkeypatch):
    line = "2024-03-05T03:0{}:00+00:00 [812] pve2 corosync notice  [KNET  ] link: host: 1 link: 0 is {}\n"
    (tmp_path / "corosync.log.1.gz").write_bytes(gzip.compress(line.format(1, "down").encode()))
    (tmp_path / "corosync.log").write_text(line.format(2, "up"))
    monkeypatch.setattr("socket.gethostname", lambda: "PVE2.example.org")
    story = read(PRESENT._replace(availability=Availability.DOWN, local=None, quorate=None))
    assert [(one.node, one.code) for one in story.evidence.clues] == [("pve2", "link-down"), ("pve2", "link-up")]


def test_the_journal_is_asked_for_every_program_with_known_messages():
    asked = " ".join(evidence.MATCHES)
    in_units = ("pacemaker", "pmxcfs", "python3")
    programs = {entry["program"].rstrip("*") for entry in entries().values()}
    assert [name for name in programs if name not in asked and not name.startswith(in_units)] == []


def test_without_any_log(read):
    with pytest.raises(CoroctlError, match="neither a journal nor a log file"):
        read()
