"""Reading on in a log, through everything that happens to log files."""

from __future__ import annotations

import os
import threading
from functools import partial
from typing import TYPE_CHECKING

import pytest

from coroctl_widgets.logfile import excerpt
from coroctl_widgets.logfile.excerpt import NEWEST, Excerpt, NewLines, newest
from coroctl_widgets.logfile.file import LogFile
from tests.logfile.files import append

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from coroctl_widgets.logfile.lines import Line

    More = Iterator[Iterator[Line | None]]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "corosync.log"


@pytest.fixture
def more(path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[More]:
    """What comes after the first line; each look is at once."""
    monkeypatch.setattr(excerpt, "WAIT_S", 0.0)
    monkeypatch.setattr(excerpt, "BATCH_S", 0.0)
    append(path, "one\n")
    with LogFile(str(path)) as file:
        yield Excerpt(file, follow=True).more()


def texts(more: More) -> list[bytes]:
    return [line.data for line in next(more) if line]


def test_growth_is_whole_lines(path: Path, more: More) -> None:
    append(path, "tw")
    assert texts(more) == []
    append(path, "o\nthree\nfo")
    assert texts(more) == [b"two", b"three"]


def test_rotation_loses_not_even_half_a_line(path: Path, more: More) -> None:
    path.rename(path.with_suffix(".1"))
    append(path.with_suffix(".1"), "after the rename\nhalf")
    assert texts(more) == [b"after the rename"]
    append(path, "new\n")
    assert texts(more) == [b"half", b"new"]
    assert texts(more) == []


def test_truncation_begins_again(path: Path, more: More) -> None:
    path.write_text("")
    assert texts(more) == []
    append(path, "new\n")
    assert texts(more) == [b"new"]


def test_an_empty_new_file_does_not_end_the_old_one(path: Path, more: More) -> None:
    path.rename(path.with_suffix(".1"))
    append(path, "")
    assert texts(more) == []
    append(path.with_suffix(".1"), "the daemon has not noticed yet\n")
    append(path, "now it has\n")
    assert texts(more) == [b"the daemon has not noticed yet"]
    assert texts(more) == [b"now it has"]


@pytest.mark.parametrize("change", ["grows", "is replaced"])
def test_a_change_ends_the_wait(path: Path, change: str) -> None:
    append(path, "one\n")
    with LogFile(str(path)) as file:
        file.wait(0)  # from now on it is watched
        waiting = threading.Thread(target=file.wait, args=[3600], daemon=True)
        waiting.start()
        if change == "is replaced":
            path.rename(path.with_suffix(".1"))
        append(path, "two\n")
        waiting.join(100)
        assert not waiting.is_alive()


@pytest.fixture
def log(path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[NewLines]:
    monkeypatch.setattr(excerpt, "WAIT_S", 0.0)
    return newest(partial(LogFile, str(path)))


def test_a_long_file_begins_with_its_end(path: Path, log: Iterator[NewLines]) -> None:
    append(path, "".join(f"line {number}\n" for number in range(NEWEST * 4)))
    assert next(log).lines == tuple(f"line {number}" for number in range(NEWEST * 3, NEWEST * 4))
    append(path, "new\nha")
    assert next(log).lines == ("new",)


def test_a_file_that_is_not_there_yet(path: Path, log: Iterator[NewLines]) -> None:
    assert next(log).reason == "No such file or directory"
    append(path, "first\n")
    assert next(log) == (("first",), "")


def test_of_a_flood_the_end_is_shown(path: Path, log: Iterator[NewLines]) -> None:
    append(path, "begin\n")
    next(log)
    append(path, b"\xff\x00\n" * NEWEST * 2 + b"end\n")
    lines = next(log).lines
    assert (len(lines), lines[-1], lines[0]) == (NEWEST, "end", "\ufffd\x00")


@pytest.mark.parametrize("kind", ["directory", "fifo"])
def test_what_is_no_file_is_refused_at_once(path: Path, log: Iterator[NewLines], kind: str) -> None:
    if kind == "directory":
        path.mkdir()
    else:
        os.mkfifo(path)
    assert next(log).reason == "not a regular file"
