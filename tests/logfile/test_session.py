"""A reader's window: at the end at once, moved, filtered, and right whatever becomes of the file."""

from __future__ import annotations

import os
import tracemalloc
from typing import TYPE_CHECKING

import pytest

from coroctl_widgets.logfile import lines
from coroctl_widgets.logfile.file import LogFile
from coroctl_widgets.logfile.session import Session
from tests.logfile.files import append, corosync_line, corosync_log

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

HEIGHT = 10
COUNT = 5000


@pytest.fixture
def path(tmp_path: Path) -> Path:
    corosync_log(tmp_path / "a.log", COUNT)
    return tmp_path / "a.log"


@pytest.fixture
def session(path: Path) -> Iterator[Session]:
    session = Session(str(path))
    session.height = HEIGHT
    yield session
    session.close()


def texts(session: Session) -> list[str]:
    return [row.text for row in session.frame().rows]


def numbered(*numbers: int) -> list[str]:
    return [corosync_line(number) for number in numbers]


def last(count: int = HEIGHT, end: int = COUNT) -> list[str]:
    return numbered(*range(end - count, end))


def test_it_opens_at_the_end_and_follows(session: Session, path: Path) -> None:
    assert texts(session) == last()
    assert not session.poll()
    append(path, "new\n")
    assert session.poll()
    assert texts(session) == [*last(HEIGHT - 1), "new"]


def test_up_holds_and_down_to_the_end_follows(session: Session, path: Path) -> None:
    session.frame()
    session.move(-3)
    assert texts(session) == last(end=COUNT - 3)
    assert not session.frame().follows
    append(path, "new\n")
    session.poll()
    assert texts(session) == last(end=COUNT - 3)
    session.move(2)
    assert (texts(session), session.frame().follows) == (last(end=COUNT - 1), False)
    session.move(99)
    assert session.frame().follows
    assert texts(session)[-1] == "new"


def test_first_and_follow(session: Session) -> None:
    session.first()
    assert texts(session) == numbered(*range(HEIGHT))
    session.move(-5)
    assert texts(session) == numbered(*range(HEIGHT))
    session.follow()
    assert texts(session) == last()


def test_a_short_file(tmp_path: Path) -> None:
    append(tmp_path / "b.log", "one\ntwo")
    session = Session(str(tmp_path / "b.log"))
    session.height = HEIGHT
    for move in (-1, 1, -9, 9):
        session.move(move)
        assert texts(session) == ["one", "two"]
        assert session.frame().follows
    session.close()


def test_go_to_a_time(session: Session) -> None:
    session.go_to_time(corosync_line(1234)[:15])
    frame = session.frame()
    assert [row.text for row in frame.rows][HEIGHT // 3] == corosync_line(1234)
    session.go_to_time("yesteryear")
    assert session.frame().notice.startswith("not a time: yesteryear (for example")
    session.move(1)
    assert session.frame().notice == ""


def test_rotation_while_following(session: Session, path: Path) -> None:
    session.frame()
    path.rename(path.with_suffix(".1"))
    assert session.poll()
    assert session.frame().reason == "the file was deleted"
    assert texts(session) == last()
    append(path, "new\n")
    assert session.poll()
    frame = session.frame()
    assert (texts(session), frame.notice, frame.reason) == (["new"], "rotated: this is the new file", "")


def test_rotation_while_held(session: Session, path: Path) -> None:
    session.frame()
    session.move(-3)
    generation = session.frame().generation
    path.rename(path.with_suffix(".1"))
    append(path, "new\n")
    assert session.poll()
    assert session.frame().reason.startswith("rotated: this is the old file")
    assert texts(session) == last(end=COUNT - 3)
    session.follow()
    assert texts(session) == ["new"]
    assert session.frame().generation > generation


def test_truncation(session: Session, path: Path) -> None:
    session.move(-3)
    path.write_text("again\n")
    assert session.poll()
    assert (texts(session), session.frame().notice) == (["again"], "the file was truncated")


def test_a_file_that_cannot_be_read_says_why_until_it_can(tmp_path: Path) -> None:
    session = Session(str(tmp_path / "c.log"))
    assert session.frame().reason == "No such file or directory"
    for act in (session.first, session.follow, session.unselect, lambda: session.move(1), session.select):
        act()
    session.go_to_time("12:00")
    session.take([])
    assert not session.poll()
    assert session.lend() is None
    append(tmp_path / "c.log", "there\n")
    assert session.poll()
    assert (texts(session), session.frame().reason) == ([], "")
    session.take([0])
    assert texts(session) == ["there"]
    session.close()


def test_a_filter(session: Session, path: Path) -> None:
    starts = starts_of(path, lambda number: number % 4 == 2)
    session.select()
    assert (texts(session), session.frame().hits) == ([], 0)
    session.take(reversed(starts))
    wanted = [number for number in range(COUNT) if number % 4 == 2]
    assert texts(session) == numbered(*wanted[-HEIGHT:])
    session.move(-4)
    assert texts(session) == numbered(*wanted[-HEIGHT - 4 : -4])
    session.first()
    assert texts(session) == numbered(*wanted[:HEIGHT])
    session.unselect()
    assert texts(session) == numbered(*range(2, HEIGHT + 2))


def test_a_filter_with_context(session: Session, path: Path) -> None:
    session.set_context(1)
    session.select()
    starts = starts_of(path, lambda number: number in {0, 7, 9, 100, COUNT - 1})
    session.take(reversed(starts))
    session.first()
    assert texts(session) == numbered(0, 1, 6, 7, 8, 9, 10, 99, 100, 101)
    frame = session.frame()
    assert [row.start in frame.context for row in frame.rows] == [row not in (0, 3, 5, 8) for row in range(HEIGHT)]
    session.follow()
    assert texts(session) == numbered(6, 7, 8, 9, 10, 99, 100, 101, COUNT - 2, COUNT - 1)
    session.move(-1)
    assert texts(session) == numbered(1, 6, 7, 8, 9, 10, 99, 100, 101, COUNT - 2)


def test_a_filter_learns_what_comes(session: Session, path: Path) -> None:
    session.select()
    assert session.unselected() is None
    size = path.stat().st_size
    append(path, "one\nhalf")
    session.poll()
    assert session.unselected() == (size, size + 4)
    assert session.unselected() is None
    session.take([size])
    append(path, " of it\n")
    session.poll()
    assert session.unselected() == (size + 4, size + 15)
    session.take([size, size + 4])
    assert texts(session) == ["one", "half of it"]


def starts_of(path: Path, wanted: Callable[[int], bool]) -> list[int]:
    with LogFile(str(path)) as file:
        return [line.start for number, line in enumerate(lines.forward(file, 0)) if wanted(number)]


@pytest.mark.parametrize("kind", [pytest.param("sparse", marks=pytest.mark.thorough), "lines"])
def test_ten_gigabytes_cost_as_little_as_a_page(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "huge.log"
    append(path, "the first line\n")
    os.truncate(path, 10 << 30)  # a hole: NULs without any newline
    if kind == "lines":
        append(path, "\n" + "".join(f"{corosync_line(number)}\n" for number in range(COUNT)))
    tracemalloc.start()
    session = Session(str(path))
    session.height = HEIGHT
    frame = session.frame()
    assert len(frame.rows) == HEIGHT
    assert frame.rows[-1].text == (corosync_line(COUNT - 1) if kind == "lines" else frame.rows[0].text)
    for _ in range(20):
        session.move(-HEIGHT)
        assert len(session.frame().rows) == HEIGHT
    session.first()
    assert session.frame().rows[0].text.startswith("the first line")
    session.go_to_time("12:00")
    session.frame()
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    session.close()
    assert peak < 10 << 20


def test_the_cursor_steps_through_the_log_and_the_window_follows_it(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("a\nb\nc\n")
    session = Session(str(tmp_path / "log"))
    session.height = 2
    seen = []
    for by in (1, -1, -1, -1, -1, 1, 1, 1):
        session.step(by)
        frame = session.frame()
        seen.append("".join(row.text.upper() if row.start == frame.found else row.text for row in frame.rows))
    session.close()
    assert seen == ["bc", "bC", "Bc", "Ab", "Ab", "aB", "bC", "bc"]
    assert frame.follows
