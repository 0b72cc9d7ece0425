"""The detail pane: a title with keys, and one page. A node has three pages: its details, Links, and What if."""

from __future__ import annotations

from abc import abstractmethod
from functools import lru_cache
from typing import TYPE_CHECKING, ClassVar, Final

from textual.binding import Binding
from textual.containers import Vertical

from coroctl.tui.keymap import unbound
from coroctl.tui.screens.page import hints
from coroctl_widgets import Note
from coroctl_widgets.line_widget import LineWidget, Piece, Tone, key_at, rule
from coroctl_widgets.sections import Sections
from coroctl_widgets.tabs import Tab, tab_at, tab_pieces
from coroctl_widgets.text import cells, crop

if TYPE_CHECKING:
    from collections.abc import Mapping

    from textual import events
    from textual.app import ComposeResult
    from textual.binding import BindingType
    from textual.geometry import Size
    from textual.widget import Widget

    from coroctl.tui.view import View
    from coroctl_widgets.line_widget import Line

PAGES: Final = ("details", "links", "what_if")
MOST_NAME: Final = 20


class PanePage(Vertical):
    """A page with tables of its own, in place of the text."""

    @property
    @abstractmethod
    def stops(self) -> list[Widget]:
        """The widgets between which Tab moves."""

    @abstractmethod
    def show(self, view: View, size: Size) -> None:
        """Show a view in so many columns and lines."""


class PaneTitle(LineWidget):
    DEFAULT_CSS = """
    PaneTitle { height: 1; }
    """

    def __init__(self) -> None:
        super().__init__(id="answers-title")
        self.title = ""
        self._remark = ""
        self._page = ""
        self._is_entered = False
        self._words: Mapping[str, str] = {}
        self._hints = lru_cache(16)(lambda words, width: hints(self.screen, dict(words), width))
        """Reading the bindings would be a large part of the cost of a cursor key."""

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, self._read_keys)

    def _read_keys(self, _: object) -> None:
        self._hints.cache_clear()
        self.repaint()

    def show(self, title: str, words: Mapping[str, str], remark: str, page: str, *, is_entered: bool) -> None:
        """`words`: one for each ID of a binding, the most important first. With a `page`, all pages are named."""
        self.title = title
        self._words = words
        self._remark = remark
        self._page = page
        self._is_entered = is_entered
        self.repaint()

    @property
    def _tabs(self) -> list[Tab]:
        labels = (crop(self.title, MOST_NAME), "Links", "What if")
        return list(map(Tab, PAGES, labels)) if self._page else []

    def line(self, y: int) -> Line:
        if y or not self.title or not self.is_running:
            return ()
        tabs = [piece for tab in self._tabs for piece in tab_pieces(tab, self._page)]
        width = self.size.width - sum(cells(piece.text) for piece in tabs)
        title = "← →" if tabs else self.title
        right = self._hints(tuple(self._words.items()), width - min(cells(title), width // 2))
        remark = Note(f"{self._remark}   " if right else self._remark, Tone.DIM)
        if self._remark and cells(title) + sum(len(note.text) for note in (remark, *right)) < width - 4:
            right = (remark, *right)
        pieces = (Piece(note.text, (note.tone.value,)) for note in right)
        return (*tabs, *rule(title, pieces, width, is_focused=self._is_entered))

    def on_click(self, event: events.Click) -> None:
        if (tab := tab_at(self._tabs, event.x)) is not None:
            self.app.call_next(self.screen.run_action, f"page({tab.name!r})")
        else:
            self.press_shown(key_at(self.line(0), event.x))


class Text(Sections):
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "screen.go_on", "Open", id="open"),
        unbound("screen.leave", "Back", "back-again"),
    ]


class DetailPane(Vertical):
    def __init__(self) -> None:
        super().__init__(id="pane")
        self.heading = PaneTitle()
        self.text = Text(id="answers")
        self.page: PanePage | None = None
        """None while the text is shown."""

    def compose(self) -> ComposeResult:
        yield self.heading
        yield self.text

    @property
    def page_name(self) -> str:
        return PAGES[0] if self.page is None else str(self.page.name)

    @property
    def stops(self) -> list[Widget]:
        return [self.text] if self.page is None else self.page.stops

    def turn_to(self, page: PanePage | None) -> None:
        """Show a page that is mounted here, or the text, and drop the page that was shown."""
        former = self.page
        self.page = page
        self.text.display = page is None
        if page is not None:
            page.display = True
        if former is not None:
            former.display = False
            self.call_later(former.remove)  # By then the focus has left it.
