"""The two panels of the Log tab: the line that chooses a log, and the log with the console's keys."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from textual.binding import Binding

from coroctl.tui.keymap import NO_KEY
from coroctl.tui.screens.page import key_of
from coroctl_widgets import LogView, Tone
from coroctl_widgets.line_widget import CURSOR, STRONG, LineWidget, Piece
from coroctl_widgets.text import crop

if TYPE_CHECKING:
    from collections.abc import Callable

    from textual import events
    from textual.binding import BindingType

    from coroctl_widgets.line_widget import Line
    from coroctl_widgets.log.painting import Tint

_OTHER_KEYS: Final = {
    "time": "at",
    "left": "shift+left",
    "right": "shift+right",
    **{name: NO_KEY + name for name in ("follow", "open-file", "raw", "context")},
}
"""The widget's own keys for these mean something else in the console, or are rarely needed."""


class LogChooser(LineWidget, can_focus=True):
    """Names the node and the source. Enter or a click lists the others."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "screen.choose", "Choose", id="open")]

    DEFAULT_CSS = """
    LogChooser { height: 1; }
    """

    def __init__(self) -> None:
        super().__init__(id="chooser")
        self._whose = ""
        self._source = ""

    def show(self, whose: str, source: str) -> None:
        self._whose = whose
        self._source = source
        self.repaint()

    def line(self, y: int) -> Line:
        if y:
            return ()
        label = (Tone.DIM.value, CURSOR)
        value = (STRONG, CURSOR)
        key = key_of(self.screen, "open" if self.has_focus else "next-part")
        return (
            self.bar if self.has_focus else Piece("  "),
            Piece("Node ", label),
            Piece(f"{crop(self._whose, self.size.width // 3)} ▼", value),
            Piece("   Source ", label),
            Piece(f"{self._source} ▼ ", value),
            Piece(f"  {key}", (Tone.PRESS.value,)),
            Piece(" Choose", (Tone.DIM.value,)),
        )

    async def on_click(self) -> None:
        await self.run_action("screen.choose")


class ConsoleLog(LogView, inherit_bindings=False):
    """A log whose title shows the focus, and whose lines can be clicked."""

    BINDINGS: ClassVar[list[BindingType]] = [
        binding.with_key(_OTHER_KEYS[binding.id]) if binding.id in _OTHER_KEYS else binding
        for binding in LogView.BINDINGS
        if isinstance(binding, Binding)
    ]

    def on_mount(self) -> None:
        self._lines.shows_focus = True
        self._lines.waiting = "reading ..."

    def colour_with(self, tint: Callable[[str], Tint | None]) -> None:
        self._lines.tint = tint

    def on_click(self, event: events.Click) -> None:
        rows = self.frame.rows if self.frame else ()
        index = event.screen_y - self.region.y - 1
        if not 0 <= index < len(rows):
            return
        if event.chain == 2:
            self.action_whole()
        else:
            self.do(lambda session: session.point_at(rows[index].start))
