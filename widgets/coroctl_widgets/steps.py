"""A sequence of steps, each with its time and a bar on one scale, so that the eye finds what took long."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from textual.message import Message

from coroctl_widgets.line_widget import BAR, LINE, STRONG, LineWidget, Piece, Tone
from coroctl_widgets.look import MARKED
from coroctl_widgets.text import Align, cells, fit, neutral

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual import events

    from coroctl_widgets.line_widget import Line

GAP: Final = 2
MOST_NAME: Final = 16
LEAST_BARS, MOST_BARS = 10, 60
"""Cells for the bars. On a line below WIDE they give way to long texts, and below NARROW there are none."""
NARROW, WIDE = 72, 100


class TimedStep(NamedTuple):
    """One line. All texts are untrusted."""

    time: str
    name: str
    text: str
    offset: str = ""
    """The time since the first step."""
    bar: tuple[float, float] | None = None
    """Where the bar begins and ends, as shares of the scale."""
    tone: Tone = Tone.DIM
    """Of the bar and its remark."""
    remark: str = ""
    """Stands beside the bar."""


class Steps(LineWidget):
    """Shows the steps around the selected one. The owner sets the height, and moves the selection."""

    DEFAULT_CSS = """
    Steps { height: 1; }
    """

    @dataclass
    class Clicked(Message):
        """The user has clicked a step."""

        index: int

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.steps: Sequence[TimedStep] = ()
        self.selected: int | None = None
        self._top = 0

    def show(self, steps: Sequence[TimedStep], selected: int | None) -> None:
        """Replace the steps and the selection."""
        self.steps, self.selected = steps, selected
        self.on_resize()

    @property
    def _body(self) -> int:
        """The number of lines for steps. If not all fit, the last line says which are visible."""
        height = self.size.height
        return max(height - (len(self.steps) > height), 1)

    def on_resize(self) -> None:
        if self.selected is not None and self.size.height:
            self._top = min(max(self._top, self.selected - self._body + 1), self.selected)
        self._top = max(min(self._top, len(self.steps) - self._body), 0)
        self.repaint()

    def on_click(self, event: events.Click) -> None:
        if event.y < self._body and self._top + event.y < len(self.steps):
            self.post_message(self.Clicked(self._top + event.y))

    def line(self, y: int) -> Line:
        index, seen = self._top + y, self.steps[self._top : self._top + self._body]
        if y >= len(seen):
            count = f"  steps {self._top + 1}-{self._top + len(seen)} of {len(self.steps)}"
            return (Piece(count, (Tone.DIM.value,)),) if y == len(seen) < len(self.steps) else ()
        pieces = painted(self.steps[index], _widths(self.steps, self.size.width), strong=index == self.selected)
        if index != self.selected:
            return (Piece("  "), *pieces)
        cursor = Piece("  " if self.look.reverses else BAR, (Tone.PRESS.value,))
        return tuple(Piece(text, (*styles, MARKED)) for text, styles in (cursor, *pieces))


class Widths(NamedTuple):
    """The cells of each column."""

    time: int
    name: int
    text: int
    bars: int
    offset: int


def _widths(steps: Sequence[TimedStep], width: int) -> Widths:
    time, name, text, offset = (max(cells(neutral(one[part])) for one in steps) for part in range(4))  # type: ignore[arg-type]
    name = min(name, MOST_NAME, width // 8)
    room = width - len(BAR) - time - name - offset - 3 * GAP
    if width < NARROW or (width < WIDE and text + GAP + LEAST_BARS > room) or not any(one.bar for one in steps):
        return Widths(time, name, max(room, 0), 0, offset)
    bars = min(max(room - text - GAP, LEAST_BARS if width < WIDE else room // 4), MOST_BARS)
    return Widths(time, name, room - bars - GAP, bars, offset)


def lines_of_steps(steps: Sequence[TimedStep], width: int) -> list[Line]:
    """Return the lines of all steps, without the column of the cursor."""
    if not steps:
        return []
    widths = _widths(steps, width)
    return [painted(step, widths) for step in steps]


def painted(step: TimedStep, widths: Widths, *, strong: bool = False) -> Line:
    """Return the line of a step."""
    gap, dim = Piece(" " * GAP), (Tone.DIM.value,)
    return (
        Piece(fit(step.time, widths.time), dim),
        gap,
        Piece(fit(step.name, widths.name, Align.NAME)),
        gap,
        Piece(fit(step.text, widths.text), (STRONG,) * strong),
        *((gap, *_bar(step, widths.bars)) if widths.bars else ()),
        gap,
        Piece(fit(step.offset, widths.offset, Align.RIGHT), dim),
    )


def _bar(step: TimedStep, width: int) -> Line:
    """Return a bar of at least one cell. Its remark stands after it or before it, wherever there is room."""
    if step.bar is None:
        return (Piece(" " * width),)
    begin = min(round(step.bar[0] * width), width - 1)
    end = min(max(round(step.bar[1] * width), begin + 1), width)
    style, remark = (step.tone.value,), neutral(step.remark)
    before, after = Piece("╌" * begin, (LINE,)), Piece(" " * (width - end))
    if remark and cells(remark) < width - end:
        after = Piece(fit(f" {remark}", width - end), style)
    elif remark and cells(remark) < begin:
        before = Piece(fit(f"{remark} ", begin, Align.RIGHT), style)
    return (before, Piece("━" * (end - begin), style), after)
