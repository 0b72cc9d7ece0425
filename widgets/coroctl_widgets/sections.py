"""A text of titled sections that scrolls. New content never causes a layout, so it can follow a cursor."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets.line_widget import Piece, Tone, rule
from coroctl_widgets.look import inked
from coroctl_widgets.notes import MARGIN, lines_of
from coroctl_widgets.row_list import RowList
from coroctl_widgets.steps import lines_of_steps
from coroctl_widgets.table.columns import GAP, Cell, lay_out, telling
from coroctl_widgets.text import crop, fit, wrap

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl_widgets.line_widget import Line
    from coroctl_widgets.notes import Note
    from coroctl_widgets.steps import TimedStep
    from coroctl_widgets.table.columns import Column, Row

_MARGIN: Final = Piece(" " * MARGIN)


class Section(NamedTuple):
    """A title and any of four kinds of content. Without content it is not shown."""

    title: str = ""
    notes: Sequence[Note] = ()
    answers: Sequence[Note] = ()
    """Notes in which only the words before the first colon have the tone."""
    steps: Sequence[TimedStep] = ()
    columns: tuple[Column, ...] = ()
    rows: Sequence[Row] = ()


def answer_lines(answers: Sequence[Note], width: int, height: int | None = None) -> Iterator[Line]:
    """Yield the first answers that fit into a height. They wrap only into lines that no other answer needs."""
    answers = answers[:height]
    indent = MARGIN + max((len(answer.label) + GAP for answer in answers if answer.label), default=0)
    room = max(width - indent, 1)
    wrapped = [wrap(answer.text, room) or [""] for answer in answers]
    spare = sum(map(len, wrapped)) if height is None else height - len(answers)
    for answer, parts in zip(answers, wrapped, strict=True):
        more = min(len(parts) - 1, spare)
        spare -= more
        first, *rest = (*parts[:more], crop(" ".join(parts[more:]), room))
        lead, colon, after = first.partition(": ")
        label = Piece(fit(answer.label, indent - MARGIN), (Tone.DIM.value,))
        yield _MARGIN, label, Piece(lead, (answer.tone.value,)), Piece(colon + after)
        yield from ((Piece(" " * indent + part),) for part in rest)


def _table_lines(columns: tuple[Column, ...], rows: Sequence[Row], width: int) -> Iterator[Line]:
    places = lay_out(telling(columns, rows), width)
    for row in (tuple(Cell(column.label, Tone.DIM) for column in columns), *(row.cells for row in rows)):
        pieces: list[Piece] = []
        for column, cells in places:
            cell = row[column]
            text = fit(cell.text, cells, columns[column].align) + " " * GAP
            pieces += inked(text) if cell.tone is Tone.NORMAL else [Piece(text, (cell.tone.value,))]
        yield tuple(pieces)


def section_lines(sections: Sequence[Section], width: int) -> list[Line]:
    """Return the lines that sections take in this width, with an empty one between two of them."""
    lines: list[Line] = []
    for section in sections:
        indented = [*lines_of(tuple(section.notes), width), *lines_of_steps(section.steps, width)]
        if section.rows:
            indented += _table_lines(section.columns, section.rows, width - MARGIN)
        content = [*answer_lines(section.answers, width), *((_MARGIN, *line) for line in indented)]
        if content and lines:
            lines.append(())
        if content and section.title:
            lines.append(rule(section.title, (), width))
        lines += content
    return lines


class Sections(RowList):
    """It has no cursor: the keys of a list scroll it."""

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.sections: Sequence[Section] = ()
        self._is_brief = False
        self._lines: list[Line] = []

    def show(self, sections: Sequence[Section], *, is_brief: bool = False) -> None:
        """`is_brief`: show only the answers, cut to the widget's height."""
        if (sections, is_brief) != (self.sections, self._is_brief):
            self.sections = sections
            self._is_brief = is_brief
            self.on_resize()

    def on_resize(self) -> None:
        width, height = self.size
        if not width:
            self._lines = []
        elif self._is_brief:
            answers = [answer for section in self.sections for answer in section.answers]
            self._lines = list(answer_lines(answers, width, height))
        else:
            self._lines = section_lines(self.sections, width)
        self._scroll(0)

    def on_show(self) -> None:
        """A widget that returns with its old size gets no resize event."""
        self.on_resize()

    @property
    def _count(self) -> int:
        return len(self._lines)

    def _show_from(self, top: int, *, keep_cursor: bool) -> None:  # noqa: ARG002
        super()._show_from(top, keep_cursor=False)

    def line(self, y: int) -> Line:
        if y >= self._body:
            below = self._count - self._top - self._body
            return (_MARGIN, Piece(f"↓ {below} more" if below > 0 else f"↑ {self._top} more", (Tone.DIM.value,)))
        return self._lines[self._top + y] if self._top + y < self._count else ()

    def action_select(self) -> None:
        """There is no row to select."""

    def action_move(self, by: int) -> None:
        self._scroll(by)

    def action_first(self) -> None:
        self._scroll(-self._count)

    def action_last(self) -> None:
        self._scroll(self._count)
