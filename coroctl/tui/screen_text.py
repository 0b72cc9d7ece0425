"""Turn a screen into text for a ticket: its widgets one after the other, with no line wrapped or shortened."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from coroctl_widgets import AnnotatedText, Band, ConfirmDialog, Heading, Keys, LiveTable, LogView, Notes, Tone, neutral
from coroctl_widgets.line_widget import LineWidget
from coroctl_widgets.text import cells, fit
from coroctl_widgets.wall import Wall

if TYPE_CHECKING:
    from collections.abc import Iterator

    from textual.widget import Widget


def text_of(screen: Widget) -> str:
    """Return texts in full, and of tables and logs the rows that are in sight."""
    text = "\n".join(neutral(line.expandtabs()).rstrip() for line in _lines(screen))
    return re.sub(r"\n{3,}", "\n\n", text).strip("\n") + "\n"


def _lines(widget: Widget) -> Iterator[str]:
    match widget:
        case Band(value=said):
            yield "  ".join(filter(None, (said.label, said.cluster, said.place, said.seen, said.via, said.clock)))
            yield f"{said.word}  {said.who}"
            yield from filter(None, (said.since, said.next and f"next: {said.next}", str(said.votes or "")))
        case Heading(title=title, value=right):
            is_key = any(one.tone is Tone.PRESS for one in right)
            yield from ("", f"{title}  {'' if is_key else ''.join(one.text for one in right)}")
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
        case LogView(frame=frame) if frame and frame.rows:
            yield from ("", widget.path, *(row.text for row in frame.rows))
        case LiveTable() if widget.rows and not isinstance(widget, Wall):
            yield from _aligned(widget.texts_in_sight())
        case LineWidget():
            yield from ("".join(piece.text for piece in widget.line(y)) for y in range(widget.size.height))
        case _:
            parts = (one for one in widget.displayed_children if not isinstance(one, Keys) and one.id != "ended")
            yield from (line for one in parts for line in _lines(one))


def _aligned(rows: list[list[str]]) -> Iterator[str]:
    """Yield the rows in columns. A row of one text spans them all."""
    table = (row for row in rows if len(row) > 1)
    widths = [max(cells(neutral(text)) for text in column) for column in zip(*table, strict=True)]
    return ("  ".join(("", *map(fit, row[:-1], widths), *row[-1:])) for row in rows)
