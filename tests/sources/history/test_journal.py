"""systemd's journal as a log: recorded ones, read by the real journalctl."""

from __future__ import annotations

import gzip
from pathlib import Path
from typing import TYPE_CHECKING

import psutil
import pytest

from coroctl.cli.main import main
from coroctl.sources.history import journal as history
from coroctl.sources.history import nearby
from coroctl.sources.logs import journal, known_logs
from coroctl.sources.logs.known_logs import choose_log, open_log
from coroctl_widgets.logfile.excerpt import newest
from coroctl_widgets.logfile.session import Session

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.needs("journalctl")

RECORDED = Path(__file__).parents[2] / "data" / "journal"
TEXTS = [
    "corosync[812]:   [TOTEM ] A new membership (1.d) was formed. Members joined: 2",
    "pve-ha-lrm[812]: status change wait_for_agent_lock => active",
    "pacemaker-controld[812]:  notice: State transition S_IDLE -> S_POLICY_ENGINE",
    "corosync[812]:   [KNET  ] host: host: 2 has no active links",
    "watchdog-mux[812]: client watchdog expired - disable watchdog updates",
    "kernel[812]: watchdog: watchdog0: watchdog did not stop!",
    "systemd[1]: corosync.service: Main process exited, code=killed, status=9/KILL",
]
"""What the first recorded journal has about the cluster, after its times."""
LATER = "corosync[812]:   [QUORUM] Members[2]: 1 2"


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The journal of a node without log files."""
    folder = tmp_path / "fedcba9876543210fedcba9876543210"
    folder.mkdir()
    record(folder, 1)
    (folder / "system.journal").symlink_to("1.journal")
    monkeypatch.setattr(journal, "FOLDERS", [str(tmp_path)])
    monkeypatch.setattr(journal, "_JOURNALCTL", (*journal._JOURNALCTL, f"--directory={folder}"))
    monkeypatch.setattr(known_logs, "COROLISTENER_LOGS", (str(tmp_path / "none"),))
    monkeypatch.setattr(known_logs, "DEFAULT_COROSYNC_LOG", str(tmp_path / "none"))
    return folder


def record(folder: Path, part: int) -> None:
    """Add a part of the recording to the journal."""
    arriving = folder.parent / "arriving"
    arriving.write_bytes(gzip.decompress((RECORDED / f"{part}.journal.gz").read_bytes()))
    arriving.rename(folder / f"{part}.journal")


def messages(lines: Iterator[str] | list[str]) -> list[str]:
    return [line.partition(" ")[2] for line in lines]


def test_it_is_the_log_of_a_node_without_log_files(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert choose_log(str(folder / "none")) == "journal"
    assert main(["log", "journal"]) == 0
    assert messages(capsys.readouterr().out.splitlines()) == TEXTS
    assert main(["log", "journal", "-n", "2"]) == 0
    assert messages(capsys.readouterr().out.splitlines()) == TEXTS[-2:]
    assert main(["log", "journal", "--grep", "watchdog", "-n", "1"]) == 0
    assert messages(capsys.readouterr().out.splitlines()) == TEXTS[5:6]
    assert main(["log", "journal", "--since", "2025-11-22 09:26:50Z"]) == 0
    assert messages(capsys.readouterr().out.splitlines()) == TEXTS[-2:]


def test_it_is_followed(folder: Path) -> None:
    news = newest(lambda: open_log("journal"))
    assert messages(list(next(news).lines)) == TEXTS
    record(folder, 2)
    assert messages([next(line for found in news for line in found.lines)]) == [LATER]
    news.close()  # type: ignore[attr-defined]


def test_the_log_view_reads_it_again_if_journalctl_ends(folder: Path) -> None:
    session = Session("journal", open_log)
    assert messages([row.text for row in session.frame().rows]) == TEXTS
    session.poll()
    [journalctl] = [child for child in psutil.Process().children() if child.name() == "journalctl"]
    journalctl.kill()
    while not session.poll():
        pass
    frame = session.frame()
    assert (frame.reason, messages([row.text for row in frame.rows])) == ("", TEXTS)
    session.close()


def test_who_may_not_read_it_is_told_which_group_may(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (folder / "system.journal").unlink()  # to root, nothing is unreadable that exists
    assert main(["log", "journal"]) == 1
    told = "coroctl: journal: only root and members of the group systemd-journal may read it\n"
    assert capsys.readouterr().err == told


def test_an_empty_journal_is_no_error(folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (folder / "1.journal").rename(folder / "1.other")
    (folder / "system.journal").unlink()
    (folder / "system.journal").write_bytes(b"")
    assert main(["log", "journal"]) == 0
    assert capsys.readouterr().out == "-- No entries --\n"


@pytest.mark.parametrize(
    ("program", "reason"), [("exit 3", "journalctl exited with 3"), ("exec tail -f /dev/null", history.TOO_SLOW)]
)
def test_a_journalctl_that_fails_or_hangs_gives_a_reason(folder, monkeypatch, program, reason):
    monkeypatch.setattr(history, "_JOURNALCTL", ("sh", "-c", program))
    monkeypatch.setattr(nearby, "PART_S", 0.1 if reason == history.TOO_SLOW else 60)
    assert nearby.lines_around(history.own_journalctl, 1e9) == reason
