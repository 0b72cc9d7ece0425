"""The base of tables and texts: rows with a cursor, of which those are painted that fit."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING, ClassVar, Final

from textual.binding import Binding

from coroctl_widgets.line_widget import LineWidget

if TYPE_CHECKING:
    from textual import events
    from textual.binding import BindingType

WHEEL: Final = 3


class RowList(LineWidget, can_focus=True):
    """If there are more rows than lines, the last line is left for a remark about that."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("down,j", "move(1)", "Down", show=False, id="down"),
        Binding("up,k", "move(-1)", "Up", show=False, id="up"),
        Binding("pagedown,ctrl+f,space", "page(1)", "Page down", show=False, id="page-down"),
        Binding("pageup,ctrl+b,b", "page(-1)", "Page up", show=False, id="page-up"),
        Binding("home,g", "first", "First", show=False, id="first"),
        Binding("end,G", "last", "Last", show=False, id="last"),
    ]

    _head = 0
    """The number of lines above the rows."""
    _cursor = 0
    _top = 0
    """The first row that is seen."""

    @property
    @abstractmethod
    def _count(self) -> int:
        """The number of rows."""

    @abstractmethod
    def action_select(self) -> None:
        """Tell the owner that the user has chosen the row under the cursor."""

    @property
    def _has_remark(self) -> bool:
        """Whether the last line is no row."""
        return self._count > self.size.height - self._head

    @property
    def _body(self) -> int:
        """The number of lines for rows."""
        lines = self.size.height - self._head
        return lines - 1 if self._has_remark and lines > 1 else lines

    def _cursor_is_seen(self) -> bool:
        return self._top <= self._cursor < self._top + self._body

    def on_resize(self) -> None:
        self._show_from(self._top, keep_cursor=True)
        self.repaint()

    def on_click(self, event: events.Click) -> None:
        index = self._top + event.y - self._head
        if self._head <= event.y < self._body + self._head and index < self._count:
            self._move(index)
            if event.chain == 2:
                self.action_select()

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        event.stop()
        self._scroll(WHEEL)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        event.stop()
        self._scroll(-WHEEL)

    def _scroll(self, by: int) -> None:
        self._show_from(self._top + by, keep_cursor=False)
        self.repaint()

    def _show_from(self, top: int, *, keep_cursor: bool) -> None:
        """Scroll to the row `top`, as far as that leaves no line empty and, if asked, keeps the cursor visible."""
        body = max(1, self._body)
        if keep_cursor and self.size.height:
            top = min(max(top, self._cursor - body + 1), self._cursor)
        self._top = max(0, min(top, self._count - body))

    def _move(self, index: int) -> None:
        self._cursor = max(0, min(index, self._count - 1))
        self._show_from(self._top, keep_cursor=True)
        self.repaint()

    def action_move(self, by: int) -> None:
        self._move(self._cursor + by)

    def action_page(self, by: int) -> None:
        step = by * max(1, self._body - 1)
        self._top += step
        self._move(self._cursor + step)

    def action_first(self) -> None:
        self._move(0)

    def action_last(self) -> None:
        self._move(self._count - 1)
