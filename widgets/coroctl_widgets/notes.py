"""A few short lines, each with a tone; and the title of a part of the screen, with a thin line."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from textual.reactive import reactive

from coroctl_widgets.line_widget import LineWidget, Piece, Tone, key_at, rule
from coroctl_widgets.look import inked
from coroctl_widgets.text import cells, fit, neutral, wrap

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from textual import events
    from textual.widget import Widget

    from coroctl_widgets.line_widget import Line

MARGIN: Final = 2
MOST_LABEL: Final = 16
_TROUBLE: Final = (Tone.WARN, Tone.BAD)


class Note(NamedTuple):
    """An untrusted text, and its meaning. The owner also puts a word for the meaning into the text or the label."""

    text: str
    tone: Tone = Tone.NORMAL
    label: str = ""
    """The label before the text: see `tag`. Beside a badge, the text has no colour."""


class Notes(LineWidget):
    """Wraps its texts, and is as high as they need."""

    DEFAULT_CSS = """
    Notes { height: 1; }
    """

    value: reactive[tuple[Note, ...]] = reactive((), repaint=False, layout=False)

    def __init__(
        self,
        *,
        name: str | None = None,
        id: str | None = None,  # noqa: A002 - Textual's name for it
        classes: str | None = None,
    ) -> None:
        super().__init__(name=name, id=id, classes=classes)
        self._lines: list[Line] = []
        self._width = 0
        """The last width. A hidden widget has none, and gets no resize event when it returns with the same."""

    def show_lines(self, notes: tuple[Note, ...]) -> None:
        """Show these notes. Without notes the widget is hidden."""
        self.display = bool(notes)
        self.value = notes

    def watch_value(self) -> None:
        if self.is_running:
            self._width = self.size.width or self._width
            self._lines = lines_of(self.value, self._width or self.app.size.width)
            self.styles.height = max(len(self._lines), 1)  # a layout only when it differs
            self.repaint()

    def on_resize(self) -> None:
        self.watch_value()

    def on_click(self, event: events.Click) -> None:
        self.press_shown(key_at(self.line(event.y), event.x))

    def line(self, y: int) -> Line:
        return (Piece(" " * MARGIN), *self._lines[y]) if y < len(self._lines) else ()


def lines_of(notes: tuple[Note, ...], width: int) -> list[Line]:
    """Return the lines that notes take in a widget of this width."""
    indent = tag_width((one.label, one.tone) for one in notes)
    return [line for one in notes for line in wrapped(*one, indent, width - MARGIN)]


def wrapped(text: str, tone: Tone, label: str, indent: int, width: int, *styles: str) -> Iterator[Line]:
    """Yield a text in lines of at most `width` cells, beside its label. `indent`: the width of all labels."""
    head = tag(label, tone, indent) if label else ()
    for one in wrap(text, max(width - (indent if label else 0), 1)) or [""]:
        is_plain = tone is Tone.NORMAL or _is_badge(label, tone) or (bool(label.strip()) and tone not in _TROUBLE)
        yield (*head, *(inked(one, *styles) if is_plain else (Piece(one, (tone.value, *styles)),)))
        head = (Piece(" " * indent),) if label else ()


def tag(label: str, tone: Tone, width: int) -> Line:
    """Return a label: in capitals a badge, for a warning or an alarm, else a grey or coloured word."""
    if _is_badge(label, tone):
        filled = f" {neutral(label)} "
        return (Piece(filled, (f"fill-{tone.value}",)), Piece(" " * (width - cells(filled))))
    style = Tone.DIM if tone is Tone.NORMAL else tone
    return (Piece(fit(label, max(width - 2, 0)), (style.value,)), Piece("  " * bool(width)))


def tag_width(labels: Iterable[tuple[str, Tone]]) -> int:
    """Return the width that the longest label needs, with the gap after it; 0 without labels."""
    widths = [cells(neutral(label)) + 2 * _is_badge(label, tone) for label, tone in labels if label]
    return min(max(widths), MOST_LABEL) + 2 if widths else 0


def _is_badge(label: str, tone: Tone) -> bool:
    return label.isupper() and tone in _TROUBLE


class Heading(LineWidget):
    """A section's title, with a count or a key at its right end."""

    DEFAULT_CSS = """
    Heading { height: 1; margin-top: 1; }
    """

    value: reactive[tuple[Note, ...]] = reactive((), repaint=False, layout=False)
    """The parts of the right end."""

    def __init__(self, title: str, *right: Note, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.title = title
        self._panel: Widget | None = None
        self.set_reactive(Heading.value, right)

    def marks(self, panel: Widget) -> None:
        """Stand out while this widget has the focus, and give it the focus on a click. Call it before mounting."""
        self._panel = panel

    def on_mount(self) -> None:
        if self._panel is not None:
            self.watch(self._panel, "has_focus", self.repaint, init=False)

    def on_click(self, event: events.Click) -> None:
        title, line, *right = self.line(0)
        key = key_at((Piece(title.text + line.text), *right), event.x)
        if self._panel is not None and self._panel.focusable:
            self.screen.set_focus(self._panel)
        self.press_shown(key)

    def show(self, title: str, *right: Note) -> None:
        """Replace the title and the right end."""
        self.title, self.value = title, right
        self.repaint()

    def watch_value(self) -> None:
        self.repaint()

    def line(self, y: int) -> Line:
        right = (Piece(note.text, (note.tone.value,)) for note in self.value)
        is_focused = self._panel is not None and self._panel.has_focus
        return () if y else rule(self.title, right, self.size.width, is_focused=is_focused)
