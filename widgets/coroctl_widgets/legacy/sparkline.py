"""A course of numbers in one line: a name, a bar a sample, and the last one in words, so that the bars need no scale.

Knows no units and no clock; the owner sends samples and says what the last one is called.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from textual.reactive import reactive

from coroctl_widgets.legacy.lines import Piece, StyledLines
from coroctl_widgets.look import Tone
from coroctl_widgets.sparkline import spark
from coroctl_widgets.text import Align, cells, fit

if TYPE_CHECKING:
    from coroctl_widgets.legacy.lines import Line


class Course(NamedTuple):
    """What a sparkline shows. `text`: the last sample, with its unit. `top`: what a full bar is; None: the largest."""

    name: str
    samples: tuple[float | None, ...] = ()
    text: str = ""
    top: float | None = None
    tone: Tone = Tone.NORMAL


class Sparkline(StyledLines):
    """One line; name and text keep their widths, the bars get the rest."""

    DEFAULT_CSS = """
    Sparkline { height: 1; width: 1fr; }
    """

    value: reactive[Course] = reactive(Course(""), repaint=False, layout=False)
    """What it shows."""

    def __init__(
        self,
        value: Course,
        *,
        name_width: int = 10,
        text_width: int = 20,
        most: int = 60,
        name: str | None = None,
        id: str | None = None,  # noqa: A002 - Textual's name for it
        classes: str | None = None,
    ) -> None:
        super().__init__(name=name, id=id, classes=classes)
        self._name_width = name_width
        self._text_width = text_width
        self._most = most
        self.set_reactive(Sparkline.value, value)

    def watch_value(self) -> None:
        self.repaint()

    def line(self, y: int) -> Line:
        if y:
            return ()
        course, width = self.value, self.size.width
        name = fit(f"  {course.name}", min(self._name_width + 2, width))
        text = fit(course.text, max(min(self._text_width, width - cells(name) - 1), 0), Align.RIGHT)
        room = min(max(width - cells(name) - cells(text) - 3, 0), self._most)
        bars = spark(course.samples, min(room, len(course.samples)), course.top)
        rest = " " * max(width - cells(name) - cells(text) - len(bars) - 1, 0)
        return (Piece(name), Piece(f"{text} ", (course.tone.value,)), Piece(bars, (course.tone.value,)), Piece(rest))
