"""The two widgets that `view.LogView` consists of: the lines of a log, and the last line with search and position.

`LogView` passes the frames; this module reads no files.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets.line_widget import CURSOR, HIT, STRONG, LineWidget, Piece, Tone, rule
from coroctl_widgets.logfile import times
from coroctl_widgets.logfile.levels import Weight
from coroctl_widgets.text import Align, cells, crop, fit, neutral, skip

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from textual import events

    from coroctl_widgets.line_widget import Line
    from coroctl_widgets.log.prompt import Editor
    from coroctl_widgets.logfile import lines
    from coroctl_widgets.logfile.session import Frame

TONES: Final = {Weight.BAD: Tone.BAD, Weight.WARN: Tone.WARN, Weight.NORMAL: Tone.NORMAL}
GUTTER: Final = 3
SIDEWAYS: Final = 16
MOST_TEXT: Final = 4096
"""Characters of a line that can be scrolled to."""
PROMPTS: Final = {
    "search": ("/", "text or regular expression; all lower case ignores case"),
    "filter": ("&", "text or regular expression; !text excludes; empty shows all lines"),
    "time": ("time", times.FORMS),
    "file": ("file", "/path/of/any.log"),
}
"""What the last line can ask for: the sign of each prompt, and an example."""


class Status(NamedTuple):
    """The content of the last line; empty parts are left out."""

    left: str = ""
    right: str = ""
    tone: Tone = Tone.DIM
    advice: str = ""
    """Follows `left`, which is cropped first if there is not enough room for both."""


class Tint(NamedTuple):
    """A range of a line's characters that has a style of its own."""

    start: int
    end: int
    style: str


def _tinted(pieces: Iterable[Piece], tint: Tint) -> Iterable[Piece]:
    """Yield the pieces, with the tint instead of their first style within its range."""
    at = 0
    for text, styles in pieces:
        start = max(tint.start - at, 0)
        end = max(tint.end - at, 0)
        yield Piece(text[:start], styles)
        yield Piece(text[start:end], (tint.style, *styles[1:]))
        yield Piece(text[end:], styles)
        at += len(text)


def bytes_text(count: int) -> str:
    """Return a size with up to three digits: 812 B, 4.2 KiB, 1.0 GiB."""
    size = float(count)
    for unit in ("B", "KiB", "MiB", "GiB"):
        if size < 1000:
            return f"{size:.1f} {unit}" if size < 100 and unit != "B" else f"{size:.0f} {unit}"
        size /= 1024
    return f"{size:.1f} TiB"


class LogLines(LineWidget, can_focus=True):
    """Shows a part of a log. The owner passes frames, and functions that find what to highlight in them."""

    def __init__(self, source: str, brief: Callable[[str], str], weigh: Callable[[str], Weight]) -> None:
        """`brief` returns a line in the form that is shown, unless `raw` is set."""
        super().__init__()
        self._source = source
        self._brief = brief
        self._weigh = weigh
        self.raw = False
        self.shows_focus = False
        self.waiting = ""
        """The title says this until the first frame has come."""
        self.tint: Callable[[str], Tint | None] = lambda _: None
        """Called with the visible part of each line."""
        self._frame: Frame | None = None
        self._shift = 0
        self.keys: Callable[[str, str | None], bool] = _no_key
        """Called first with each key, at once and in order. It returns True if it has handled the key."""
        self._marks: tuple[Callable[[str], Iterable[tuple[int, int]]], ...] = ()

    def on_key(self, event: events.Key) -> None:
        if self.keys(event.key, event.character):
            event.stop()
            event.prevent_default()

    @property
    def body(self) -> int:
        """The number of log lines that are visible."""
        return max(1, self.size.height - 1)

    @property
    def texts(self) -> list[str]:
        """The visible lines, in full."""
        return [row.text if self.raw else self._brief(row.text) for row in self._frame.rows] if self._frame else []

    def show(self, frame: Frame) -> None:
        """Paint a frame."""
        self._frame = frame
        self.repaint()

    def name_source(self, source: str) -> None:
        """Show the name of another file in the head, and remove the old file's lines."""
        self._source, self._frame, self._shift = source, None, 0
        self.repaint()

    def mark(self, *spans: Callable[[str], Iterable[tuple[int, int]]]) -> None:
        """Set what to highlight: functions that return ranges (from, to) of a line's text."""
        self._marks = spans
        self.repaint()

    def sideways(self, by: int) -> None:
        """Scroll to the right by this many steps, or to the left if negative."""
        self._shift = max(0, self._shift + by * SIDEWAYS)
        self.repaint()

    def line(self, y: int) -> Line:
        if y == 0:
            return self._head()
        frame = self._frame
        if frame is None:
            return ()
        if not frame.rows:
            return (Piece(crop(f" {_nothing(frame)}", self.size.width), (Tone.DIM.value,)),) if y == 1 else ()
        return self._row(frame, frame.rows[y - 1]) if y - 1 < len(frame.rows) else ()

    def _head(self) -> Line:
        """Return the title: the log's name, the first column, if scrolled, and whether the view follows the log."""
        frame = self._frame
        column = f"from column {self._shift + 1}, " if self._shift else ""
        state = (
            self.waiting if frame is None else frame.reason or ("following" if frame.follows else "paused, G: newest")
        )
        tone = Tone.WARN if frame is not None and frame.reason else Tone.DIM
        right = Piece(crop(f"{column}{state}", self.size.width * 2 // 3), (tone.value,))
        return rule(self._source, (right,), self.size.width, is_focused=self.shows_focus and self.has_focus)

    def _row(self, frame: Frame, row: lines.Line) -> Line:
        found, context = row.start == frame.found, row.start in frame.context
        text = neutral(row.text[:MOST_TEXT])
        weight = self._weigh(text)
        text = text if self.raw else neutral(self._brief(text))
        tone = Tone.DIM if context else TONES[weight]
        sign = "▶" if found else "·" if context else " "
        gutter = Piece(f"{sign}{weight.value} ", (tone.value, STRONG) if found else (tone.value,))
        text = fit(skip(text, self._shift), self.size.width - GUTTER)
        styles = (tone.value, CURSOR) if found else (tone.value,)
        pieces = [Piece(text, styles)] if context else self._marked(text, *styles)
        tint = self.tint(text)
        return (gutter, *(_tinted(pieces, tint) if tint else pieces))

    def _marked(self, text: str, *styles: str) -> Iterable[Piece]:
        at = 0
        for start, end in sorted(span for spans in self._marks for span in spans(text.rstrip())):
            if start < at or start == end:
                continue
            yield Piece(text[at:start], styles)
            yield Piece(text[start:end], (*styles, HIT))
            at = end
        yield Piece(text[at:], styles)


class StatusLine(LineWidget):
    """The last line: search, filter, results and position in the file; or the prompt while the user types."""

    DEFAULT_CSS = """
    StatusLine { height: 1; }
    """

    def __init__(self) -> None:
        super().__init__()
        self._status = Status()
        self._prompt: tuple[str, str, Editor] | None = None

    def ask(self, sign: str, example: str, editor: Editor) -> None:
        """Show what is typed, after a sign. `example` is shown while the text is empty."""
        self._prompt = sign, example, editor
        self.repaint()

    def answered(self) -> None:
        """Show the status again."""
        self._prompt = None
        self.repaint()

    def show(self, status: Status) -> None:
        """Set the status."""
        self._status = status
        self.repaint()

    def line(self, y: int) -> Line:
        if y:
            return ()
        if self._prompt is not None:
            sign, example, editor = self._prompt
            return (Piece(f" {sign} ", (STRONG,)), *editor.drawn(self.size.width - cells(sign) - 2, f" {example}"))
        left, right, tone, advice = self._status
        width = self.size.width
        right = crop(f" {right} ", width // 2)
        room = width - cells(right)
        advice = crop(f" {advice}", room * 2 // 3) if advice else ""
        return (
            Piece(fit(f"{crop(f' {left}', room - cells(advice))}{advice}", room), (tone.value,)),
            Piece(fit(right, cells(right), Align.RIGHT), (Tone.DIM.value,)),
        )


def _no_key(_key: str, _character: str | None) -> bool:
    return False


def place(frame: Frame) -> str:
    """Return where the window ends in the file: ``62 % of 1.0 GiB``."""
    percent = 100 * frame.rows[-1].end // frame.size if frame.rows else 100
    return f"{percent} % of {bytes_text(frame.size)}"


def _nothing(frame: Frame) -> str:
    if frame.reason:
        return frame.reason
    return "no line matches" if frame.hits is not None else "the file is empty"
