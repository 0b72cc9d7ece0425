"""Turn a screen into text for a ticket: its widgets one after the other, with no line wrapped or shortened."""

from __future__ import annotations

import re
import time
from itertools import takewhile
from typing import TYPE_CHECKING

from coroctl.tui.details.pane import PaneTitle
from coroctl.words import moment
from coroctl_widgets import AnnotatedText, Band, ConfirmDialog, Heading, Keys, LiveTable, Notes, Tone, neutral
from coroctl_widgets.line_widget import LineWidget
from coroctl_widgets.log.painting import LogLines
from coroctl_widgets.sections import Section, Sections
from coroctl_widgets.tabs import TabBar
from coroctl_widgets.text import cells, fit
from coroctl_widgets.wall import Wall

if TYPE_CHECKING:
    from collections.abc import Iterator

    from textual.widget import Widget

    from coroctl_widgets.line_widget import Line


def text_of(screen: Widget) -> str:
    """Return texts in full, and of tables and logs the rows that are in sight."""
    text = "\n".join(neutral(line.expandtabs()).rstrip() for line in _lines(screen))
    return re.sub(r"\n{3,}", "\n\n", text).strip("\n") + f"\n\ncopied at {moment(time.time(), zone=True)}\n"


def _lines(parent: Widget) -> Iterator[str]:
    for one in parent.displayed_children:
        if not isinstance(one, Keys | TabBar) and one.id != "ended":
            yield from _content(one) if isinstance(one, LineWidget) else _lines(one)


def _content(widget: LineWidget) -> Iterator[str]:  # noqa: C901 - a case for each kind of widget
    match widget:
        case Band(value=said):
            yield "  ".join(filter(None, (said.label, said.cluster, said.place, said.seen, said.via, said.clock)))
            yield f"{said.word}  {said.who}"
            yield from filter(None, (said.error, said.next and f"next: {said.next}", said.service, said.duration))
            yield from filter(None, (said.since, said.votes and said.votes.tally))
        case Heading(title=title, value=right):
            facts = takewhile(lambda one: one.tone is not Tone.PRESS, right)
            yield from ("", f"{title}  {''.join(one.text for one in facts)}")
        case Notes(value=notes):
            yield from _aligned([[one.label, one.text] if one.label else [one.text] for one in notes])
        case ConfirmDialog(sheet=sheet):
            remarks = (*sheet.remarks, *sheet.more, *sheet.rest)
            yield f"{sheet.title}  {sheet.corner}"
            yield from _aligned([[one.label, one.text] if one.label else [one.text] for one in remarks])
        case AnnotatedText(lines=lines) if lines:
            for line in lines:
                yield "".join(span.text for span in line.spans)
                yield from (f"  # {note.text}" for note in line.notes)
        case PaneTitle(title=title):
            yield from ("", title)
        case Sections(sections=sections):
            yield from (line for section in sections for line in _of_section(section))
        case LogLines(texts=texts) if texts:
            yield from ("", _plain(widget.line(0)).partition(" ─")[0], *texts)
        case LiveTable() if widget.rows and not isinstance(widget, Wall):
            yield from _aligned(widget.texts_in_sight())
        case _:
            yield from (_plain(widget.line(y)) for y in range(widget.size.height))


def _of_section(section: Section) -> Iterator[str]:
    rows = [[note.label, note.text] if note.label else [note.text] for note in (*section.answers, *section.notes)]
    steps = [[step.time, step.name, step.text, step.offset] for step in section.steps]
    if section.title and (rows or steps or section.rows):
        yield from ("", section.title)
    yield from (*_aligned(rows), *_aligned(steps))
    if section.rows:
        labels = [column.label for column in section.columns]
        yield from _aligned([labels, *([cell.text for cell in row.cells] for row in section.rows)])


def _plain(line: Line) -> str:
    return "".join(piece.text for piece in line)


def _aligned(rows: list[list[str]]) -> Iterator[str]:
    """Yield the rows in columns. A row of one text spans them all."""
    table = (row for row in rows if len(row) > 1)
    widths = [max(cells(neutral(text)) for text in column) for column in zip(*table, strict=True)]
    return ("  ".join(("", *map(fit, row[:-1], widths), *row[-1:])) for row in rows)
