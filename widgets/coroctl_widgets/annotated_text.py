"""A text with line numbers, with remarks under the lines that they concern; moved by line, page and remark.

The owner replaces the whole text at each change; the cursor stays on its line.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple

from textual.binding import Binding
from textual.message import Message

from coroctl_widgets.line_widget import CURSOR, STRONG, Piece, Tone
from coroctl_widgets.row_list import RowList
from coroctl_widgets.text import cells, fit, neutral, split, wrap

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from textual.binding import BindingType

    from coroctl_widgets.line_widget import Line
    from coroctl_widgets.notes import Note

MARK: Final = "! "
NO_MARK: Final = " " * len(MARK)
"""MARK precedes a warning or an error, so that it is visible without colours; NO_MARK precedes other remarks."""


class Span(NamedTuple):
    """A piece of untrusted text. `name`: it names a setting. `strong`: it begins a section."""

    text: str
    tone: Tone = Tone.NORMAL
    name: bool = False
    strong: bool = False


class Numbered(NamedTuple):
    """A line with its number, and remarks about it. Remarks of number 0 concern the whole text."""

    number: int
    spans: tuple[Span, ...] = ()
    notes: tuple[Note, ...] = ()


class _Row(NamedTuple):
    place: int
    """Index of the line that the row belongs to."""
    gutter: str
    pieces: tuple[Piece, ...]
    remark: bool


class AnnotatedText(RowList):
    """Wraps lines that are too long. If not all lines are visible, the last one says which are."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "select", "Open", show=False, id="open"),
        Binding("y", "copy", "Copy the line", show=False, id="copy"),
        Binding("n", "remark(1)", "Next finding", show=False, id="next-finding"),
        Binding("N", "remark(-1)", "Previous finding", show=False, id="previous-finding"),
    ]

    def __init__(
        self,
        lines: Iterable[Numbered] = (),
        *,
        empty: str = "nothing to show",
        name: str | None = None,
        id: str | None = None,  # noqa: A002 - Textual's name for it
        classes: str | None = None,
    ) -> None:
        super().__init__(name=name, id=id, classes=classes)
        self._lines = tuple(lines)
        self._empty = empty
        self._rows: tuple[_Row, ...] = ()

    @dataclass
    class LineSelected(Message):
        """The user pressed Enter on a line. `number`: the line's."""

        number: int

    @property
    def lines(self) -> tuple[Numbered, ...]:
        """All lines, visible or not."""
        return self._lines

    @property
    def number(self) -> int | None:
        """The number of the line under the cursor."""
        return self._lines[self._rows[self._cursor].place].number if self._rows else None

    @property
    def text(self) -> str:
        """The text of the line under the cursor."""
        return "".join(span.text for span in self._lines[self._rows[self._cursor].place].spans) if self._rows else ""

    def set_lines(self, lines: Iterable[Numbered], empty: str = "") -> None:
        """Replace the text. `empty`: what to show if there are no lines."""
        before, self._lines = self.number, tuple(lines)
        self._empty = empty or self._empty
        self._lay_out(before)

    def on_resize(self) -> None:
        self._lay_out(self.number)

    @property
    def _count(self) -> int:
        return len(self._rows)

    def line(self, y: int) -> Line:
        width = self.size.width
        if not self._rows:
            return (Piece(fit(f"  {self._empty}", width), (Tone.DIM.value,)),) if y == 0 else ()
        if y >= self._body and y == self.size.height - 1:
            last = min(self._top + self._body, len(self._rows))
            ends = [self._lines[self._rows[row].place].number for row in (self._top, last - 1)]
            seen = f"  lines {ends[0]}-{ends[1]} of {self._lines[-1].number}"
            return (Piece(fit(seen, width), (Tone.DIM.value,)),)
        index = self._top + y
        return self._row(index) if index < len(self._rows) else ()

    def _row(self, index: int) -> Line:
        row = self._rows[index]
        marks = (CURSOR,) if index == self._cursor else ()
        used = 2 + cells(row.gutter) + sum(cells(piece.text) for piece in row.pieces)
        return (
            self.bar if marks else Piece("  "),
            Piece(row.gutter, (Tone.DIM.value, *marks)),
            *(Piece(piece.text, (*piece.styles, *marks)) for piece in row.pieces),
            Piece(" " * max(0, self.size.width - used), marks),
        )

    def _lay_out(self, before: int | None) -> None:
        """Wrap the lines. The cursor goes to the line with the number `before`, or keeps its place if there is none."""
        seen = self._cursor_is_seen()
        self._rows = tuple(row for index, line in enumerate(self._lines) for row in self._rows_of(index, line))
        at = next((i for i, row in enumerate(self._rows) if self._lines[row.place].number == before), self._cursor)
        self._cursor = max(0, min(at, len(self._rows) - 1))
        self._show_from(self._top, keep_cursor=seen)
        self.repaint()

    def _rows_of(self, index: int, line: Numbered) -> Iterator[_Row]:
        digits = len(str(max((one.number for one in self._lines), default=0)))
        room = max(1, self.size.width - digits - 4)
        blank = " " * (digits + 2)
        gutter = f"{line.number:>{digits}}  "
        if line.number:
            for pieces in _wrapped(line.spans, room):
                yield _Row(index, gutter, pieces, remark=False)
                gutter = blank
        for note in line.notes:
            lead = MARK if note.tone in (Tone.WARN, Tone.BAD) else NO_MARK
            for place, text in enumerate(wrap(note.text, max(1, room - len(MARK)))):
                yield _Row(index, blank, (Piece(lead + text, (note.tone.value,)),), remark=place == 0)
                lead = NO_MARK

    def action_select(self) -> None:
        if self.number is not None:
            self.post_message(self.LineSelected(self.number))

    def action_copy(self) -> None:
        """Copy the line under the cursor to the terminal's clipboard."""
        self.app.copy_to_clipboard(self.text)

    def action_remark(self, by: int) -> None:
        """Move to the next remark, or to the previous one; after the last one comes the first."""
        count = len(self._rows)
        ways = ((self._cursor + by * step) % count for step in range(1, count + 1))
        found = next((index for index in ways if self._rows[index].remark), None)
        if found is not None:
            self._top = found - self._body // 2  # in the middle, so that all of its lines are visible
            self._move(found)


def _wrapped(spans: Iterable[Span], width: int) -> Iterator[tuple[Piece, ...]]:
    """Yield the spans as lines of at most `width` cells; at least one line."""
    pieces: list[Piece] = []
    left = width
    for span in spans:
        styles = (span.tone.value, *((Tone.HOLD.value,) if span.name else ()), *((STRONG,) if span.strong else ()))
        rest = neutral(span.text)
        while rest:
            head, rest = split(rest, left)
            if rest and (" " in head[len(head) // 2 :].rstrip() or (pieces and head.startswith(" "))):
                blank = head.rindex(" ") + 1  # a long line is cut between words, if there are some
                head, rest = head[:blank], head[blank:] + rest
            pieces.append(Piece(head, styles))
            left -= cells(head)
            if rest:
                yield tuple(pieces)
                pieces, left = [], width
                if not split(rest, left)[0]:
                    return
    yield tuple(pieces)
