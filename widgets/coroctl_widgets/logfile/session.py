"""The state of a log view: the lines in the window, whether it follows the file, and what happened to the file.

A `Session` blocks while it reads, so it belongs on a thread that nothing waits for. It returns a `Frame` to paint.
"""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING, NamedTuple

from coroctl_widgets.logfile import lines, times
from coroctl_widgets.logfile.converted_file import open_file
from coroctl_widgets.logfile.decoding import BadContent
from coroctl_widgets.logfile.file import FileChange, LogFile
from coroctl_widgets.logfile.filtered_file import Selection

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from coroctl_widgets.logfile.lines import Line


class Frame(NamedTuple):
    """Everything that the log view paints."""

    rows: tuple[Line, ...]
    found: int
    """The start of the line under the cursor, which searches move, too; -1 if there is none."""
    context: frozenset[int]
    """The starts of the rows that are shown only because they are near a match."""
    size: int
    """Bytes in the file."""
    follows: bool
    reason: str
    """Why nothing (more) can be read."""
    notice: str
    """What has happened to the file; shown until the next key."""
    hits: int | None
    """The number of lines that match the filter; None without a filter."""
    generation: int
    """Rises when old offsets become invalid, because the file was replaced or rewritten."""


class _NoFile:
    """Stands for a file that cannot be read (yet): it has no lines."""

    size = 0
    changed_s = 0.0

    def read(self, _offset: int, _count: int) -> bytes:
        return b""


class Session:
    """The state of one view of a log. `frame` returns the result of every change. Use it on one thread at a time."""

    def __init__(self, path: str, opened: Callable[[str], LogFile] = open_file) -> None:
        self.path = path
        self._opened = opened
        self.height = 24
        self._file: LogFile | _NoFile = _NoFile()
        self._reason = self._notice = ""
        self._selection: Selection | None = None
        self._selected_to = 0
        self._found = -1
        self._top = 0
        self._follows = True
        self._context = 0
        self._generation = 0
        self._refused = False
        """The content cannot be read. It is not opened again, because each attempt may decompress all of it."""

    def close(self) -> None:
        if isinstance(self._file, LogFile):
            self._file.close()

    def frame(self) -> Frame:
        """Return the window as it is now."""
        self._open()
        rows, selection = self._window(), self._selection
        return Frame(
            tuple(rows),
            self._found,
            frozenset(line.start for line in rows if selection is not None and not selection.is_hit(line.start)),
            self._file.size,
            self._follows,
            self._reason,
            self._notice,
            None if selection is None else len(selection.hits),
            self._generation,
        )

    def poll(self) -> bool:
        """Check what has happened to the file. Returns True if there is something new to show."""
        if isinstance(self._file, _NoFile):
            return self._open()
        try:
            change = self._file.look()
        except OSError as error:  # nobody adds lines any more: the next call opens the log again
            self._file.close()
            self._file = _NoFile()
            return self._say(str(error))
        match change:
            case FileChange.SAME:
                return self._say("")
            case FileChange.TRUNCATED:
                self._reset("the file was truncated")
            case FileChange.ROTATED if self._follows:
                return self._follow_name(self._file)
            case FileChange.ROTATED:
                return self._say("rotated: this is the old file (G: the new one)")
            case FileChange.GONE:
                return self._say("the file was deleted")
            case FileChange.GROWN:
                pass
        return True

    def lend(self) -> int | None:
        """Return a new descriptor of the file, which the caller must close; None if the file cannot be read."""
        return os.dup(self._file.fileno()) if isinstance(self._file, LogFile) else None

    def move(self, by: int) -> None:
        """Scroll down by this many lines, or up if negative."""
        self._begin()
        if by < 0:
            above = self._before(self._top, -by)
            self._top = above[0].start if above else self._top
            self._follows = self._follows and not above
            return
        below = self._after(self._top, by + self.height)
        if self._follows or len(below) <= self.height:
            self._follows = True
            return
        self._top = below[len(below) - self.height].start
        self._follows = not self._after(below[-1].end, 1)

    def step(self, by: int) -> None:
        """Move the cursor one line down, or up if `by` is negative. Below the last line, follow the file again."""
        self._begin()
        rows = self._window()
        here = next((line for line in rows if line.start == self._found), None)
        if here is None:
            to = [] if by > 0 and self._follows else rows[:1] if by > 0 else rows[-1:]
        else:
            to = self._after(here.end, 1) if by > 0 else self._before(here.start, 1) or [here]
        self._found, self._follows = (to[0].start, False) if to else (-1, True)
        if to and to[0] not in rows:
            self._top = rows[1].start if by > 0 and len(rows) > 1 else to[0].start

    def point_at(self, start: int) -> None:
        """Put the cursor on the visible line that starts at `start`, without scrolling."""
        self._begin()
        self._found = start
        self._follows = False

    def first(self) -> None:
        """Go to the oldest line."""
        self._begin()
        self._top, self._follows = 0, False

    def follow(self, on: bool = True) -> None:
        """Go to the newest line, and follow the file. If it was rotated, go on with the file that has its name now."""
        self._begin()
        self._follows = on
        if on:
            self._found = -1
            self.poll()

    def show(self, start: int, found: bool = False) -> None:
        """Scroll to the line that starts at `start`. `found`: a search has found this line."""
        self._begin()
        if found:
            self._found = start
        above = self._before(start, self.height // 3)
        self._top, self._follows = (above[0].start if above else start), False

    def go_to_time(self, text: str) -> None:
        """Go to a time as people type it. The frame has a notice if the text is no time, or the log ends earlier."""
        self._begin()
        moment = times.typed(text, time.time(), self._file.changed_s)
        if moment is None:
            self._notice = f"not a time: {text} (for example {times.FORMS})"
        else:
            self.go_to(moment)

    def go_to(self, moment: float, *, cursor: bool = False) -> None:
        """Go to the first line that is not before a moment. `cursor`: select it, and say if the log begins later."""
        self._begin()
        file = self._file
        if times.are_missing(file):
            self._notice = times.MISSING
            return
        start = times.place_of(file, moment, file.changed_s)
        if start >= file.size:
            self._notice = "the log ends before that time"
            self._follows = True
            return
        self.show(lines.start_of(file, start), found=cursor)
        if cursor and start == 0 < file.size:
            self._notice = "the log has no earlier lines"

    def from_here(self, down: bool) -> tuple[int, int]:
        """Return the range (from, to) to search next: from the last match if it is visible, else from the window."""
        rows = self._window()
        found = next((line for line in rows if line.start == self._found), None)
        if down:
            return found.end if found else self._top, self._file.size
        return 0, found.start if found else rows[-1].end if rows else self._file.size

    def select(self) -> tuple[int, int]:
        """Show only the lines whose offsets `take` adds. Returns the range (from, to) to search for them."""
        self._begin()
        self._selection = Selection(self._file, self._context)
        self._selected_to = lines.start_of(self._file, self._file.size)
        self._follows = True
        return 0, self._file.size

    def unselect(self) -> None:
        """Show all lines again, from the one that was at the top."""
        self._begin()
        self._selection = None

    def take(self, starts: Iterable[int]) -> None:
        """Add lines that match the filter."""
        if self._selection is not None:
            self._selection.add(starts)

    def unselected(self) -> tuple[int, int] | None:
        """Return the range (from, to) of new whole lines, for the filter to search; None if there are none."""
        start, self._selected_to = self._selected_to, lines.start_of(self._file, self._file.size)
        return (start, self._selected_to) if start < self._selected_to else None

    def set_context(self, count: int) -> None:
        """Set the number of lines around each match."""
        self._begin()
        self._context = count
        if self._selection is not None:
            self._selection.context = count

    def _begin(self) -> None:
        """Clear the notice about the file, because the user has pressed a key and so has read it."""
        self._notice = ""
        self._open()

    def _open(self) -> bool:
        """Open the file if that was not possible before. Returns True if this has changed something."""
        if isinstance(self._file, LogFile) or self._refused:
            return False
        try:
            self._file = self._opened(self.path)
        except OSError as error:
            self._refused = isinstance(error, BadContent)
            return self._say(error.strerror or str(error))
        self._reset("")
        return True

    def _follow_name(self, file: LogFile) -> bool:
        """Go on with the file that has the name now, if it can be read. Returns True if this has changed something."""
        try:
            file.reopen()
        except OSError as error:
            return self._say(f"rotated, and the new file cannot be read: {error.strerror}")
        self._reset("rotated: this is the new file")
        return True

    def _reset(self, notice: str) -> None:
        """Forget all offsets, because the file was replaced or rewritten."""
        self._top, self._follows, self._found, self._reason = 0, True, -1, ""
        self._generation += 1
        if self._selection is not None:
            self.select()  # the log view sees the new generation, and filters again
        self._notice = notice

    def _say(self, reason: str) -> bool:
        changed, self._reason = self._reason != reason, reason
        return changed

    def _window(self) -> list[Line]:
        """Return the lines in the window. If the window is beyond the end of the file, move it back."""
        found = [] if self._follows else self._after(self._top, self.height)
        if len(found) < self.height:
            found = self._before(self._file.size, self.height)
        if found:
            self._top = found[0].start
        return found

    def _after(self, start: int, count: int) -> list[Line]:
        shown = self._selection
        return shown.after(start, count) if shown is not None else lines.after(self._file, start, count)

    def _before(self, start: int, count: int) -> list[Line]:
        shown = self._selection
        return shown.before(start, count) if shown is not None else lines.before(self._file, start, count)
