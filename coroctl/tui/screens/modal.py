"""The base class of dialogs. What is behind a dialog becomes dim; the band stays as it is."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, TypeVar

from rich.segment import Segment
from textual.binding import Binding
from textual.renderables.background_screen import BackgroundScreen
from textual.screen import ModalScreen

from coroctl.tui.screens.copying import CopyingScreen
from coroctl_widgets import Band

if TYPE_CHECKING:
    from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
    from rich.style import Style
    from textual.binding import BindingType
    from textual.screen import Screen

    from coroctl.tui.view import View
    from coroctl_widgets import Look

T = TypeVar("T")
LEAST_HEIGHT = 12


class ModalPage(ModalScreen[T], CopyingScreen[T]):
    """A dialog hides the application's key bindings, so it needs its own."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("ctrl+l", "app.redraw", "Redraw", show=False, id="redraw"),
    ]

    DEFAULT_CSS = """
    ModalPage { align: center middle; background: transparent; }
    """

    def on_mount(self) -> None:
        self._fit()
        if (below := self._below) is not None:
            below.screen_layout_refresh_signal.subscribe(self, lambda _: self._fit())

    def on_resize(self) -> None:
        self._fit()

    def show(self, view: View) -> None:
        """Follow the cluster. The app calls this with each new view, also while another screen covers the dialog."""

    def _fit(self) -> None:
        """Stay below the band."""
        for child in self.children:
            child.styles.margin = (self._band, 0, 0, 0)
            child.styles.max_height = self.app.size.height - self._band

    @property
    def _below(self) -> Screen[object] | None:
        return next((one for one in reversed(self.app.screen_stack) if not one.is_modal), None)

    @property
    def _band(self) -> int:
        """The lines down to the end of the band; 0 on a terminal so small that the dialog needs those lines."""
        height = next((band.region.bottom for band in self._below.query(Band)), 0) if self._below else 0
        return height if self.app.size.height - height >= LEAST_HEIGHT else 0

    def render(self) -> RenderableType:
        shown, look = super().render(), getattr(self.app, "look", None)
        if isinstance(shown, BackgroundScreen) and look is not None:
            return _Behind(shown.screen, look, self._band)
        return shown


class _Behind:
    """The screen below, without colours from the line `top` on."""

    def __init__(self, screen: Screen[object], look: Look, top: int) -> None:
        self._screen = screen
        self._style: Style = look.style("behind")
        self._top = top

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        y = 0
        for segment in console.render(self._screen._compositor, options):
            text, _, control = segment
            yield segment if control or y < self._top else Segment(text, self._style)
            y += 0 if control else text.count("\n")
