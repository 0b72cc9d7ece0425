"""The base of every widget here: lines of toned pieces, of which only the changed ones are sent again.

Textual repaints a whole widget unless it gets a region, so each painted line is kept and compared with the new one.
"""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING, Final, Protocol, TypeAlias, runtime_checkable

from rich.segment import Segment
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from coroctl_widgets.look import CURSOR, HEAD, HIT, LINE, STRONG, Ground, Look, Piece, Tone
from coroctl_widgets.text import cells, fit, neutral

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["CURSOR", "HEAD", "HIT", "LINE", "STRONG", "Line", "LineWidget", "Piece", "Tone", "rule"]

Line: TypeAlias = tuple[Piece, ...]
BAR: Final = "▌ "
_PLAIN: Final = Look(Ground.DARK, truecolor=True)


@runtime_checkable
class Dressed(Protocol):
    """An application that has chosen a look for all of its widgets."""

    look: Look


def rule(name: str, right: Iterable[Piece], width: int, *, is_focused: bool = False) -> Line:
    """Return a title: its name, a line, and the pieces at its right end. The focused panel's line is heavy."""
    right = tuple(Piece(neutral(text), styles) for text, styles in right if text)
    used = sum(cells(piece.text) for piece in right)
    name = fit(name, min(cells(neutral(name)), max(width - used - 4, 1)))
    dashes = max(width - cells(name) - used - 1 - bool(right), 0)
    title = Piece(f"{name} ", (Tone.PRESS.value if is_focused else STRONG,))
    line = Piece("━" * dashes, (Tone.PRESS.value,)) if is_focused else Piece("─" * dashes, (LINE,))
    return (title, line, Piece(" " if right else ""), *right)


def key_at(line: Line, x: int) -> str:
    """Return the key that a line shows in this column, or whose word it shows there; empty if there is none."""
    end = 0
    before = Piece("")
    for piece in line:
        end += cells(piece.text)
        if x < end:
            return next((part.text.strip() for part in (piece, before) if Tone.PRESS.value in part.styles), "")
        before = piece if piece.text.strip() else before
    return ""


class LineWidget(Widget):
    """A widget of fixed size that paints lines, so new content never causes a layout."""

    ALLOW_SELECT = False

    DEFAULT_CSS = """
    LineWidget { height: 1fr; width: 1fr; }
    """

    def __init__(
        self,
        *,
        name: str | None = None,
        id: str | None = None,  # noqa: A002 - Textual's name for it
        classes: str | None = None,
    ) -> None:
        super().__init__(name=name, id=id, classes=classes)
        self._painted: dict[int, Line] = {}

    @property
    def look(self) -> Look:
        """The application's look."""
        return self.app.look if isinstance(self.app, Dressed) else _PLAIN

    @property
    def bar(self) -> Piece:
        """The marker before the row under the cursor."""
        return Piece("  " if self.has_focus and self.look.reverses else BAR, (Tone.PRESS.value, CURSOR))

    @abstractmethod
    def line(self, y: int) -> Line:
        """Return the current content of line y."""

    def repaint(self) -> None:
        """Send the lines that differ from what was painted. Call it after every change."""
        if not self.is_running:  # a last update may come while the application ends
            return
        width, height = self.size
        if not height and self._painted:  # It is hidden, and would reappear with the lines that Textual has cached.
            self._painted.clear()
            self.refresh()
        regions = [Region(0, y, width, 1) for y, old in self._painted.items() if y < height and self.line(y) != old]
        if regions:
            self.refresh(*regions)

    def press_shown(self, shown: str) -> None:
        """Press the key that is displayed like this, if it is bound."""
        for key, active in self.screen.active_bindings.items():
            if shown and self.app.get_key_display(active.binding) == shown:
                self.app.simulate_key(key)
                return

    def watch_has_focus(self, has_focus: bool) -> None:
        super().watch_has_focus(has_focus)
        self.refresh()  # only the widget with the focus shows the row under its cursor

    def render_line(self, y: int) -> Strip:
        line = self._painted[y] = self.line(y)
        look, hidden = self.look, () if self.has_focus else (CURSOR,)
        return Strip(
            Segment(text, look.style(*(word for word in styles if word not in hidden))) for text, styles in line if text
        )
