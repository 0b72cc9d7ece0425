"""The events that concern one subject, in the room that a large terminal has below a table."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual.containers import Vertical

from coroctl.tui.presenters import history
from coroctl.tui.screens.page import HIGH
from coroctl_widgets import Heading, LiveTable

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.analysis.history.values import Happening, History

    Selection = Callable[..., tuple[str, list[Happening]]]
    """Returns a title and the events, from the history and the subject."""


class EventPanel(Vertical):
    DEFAULT_CSS = """
    EventPanel { display: none; height: 1fr; }
    EventPanel LiveTable { height: 1fr; }
    """

    def __init__(self, above: LiveTable) -> None:
        self._above = above
        self._title = Heading("")
        self._table = LiveTable(history.COLUMNS, empty="no recent events", newest_last=True, id="its-events")
        self._table.can_focus = False
        self._shown: object = None
        super().__init__(self._title, self._table)

    def show(self, past: History, select: Selection, *subject: str, taken: int) -> None:
        """`taken`: the lines of everything but this panel and the table above it."""
        height = self.app.size.height
        self.display = height >= HIGH and bool(self._above.rows)
        self._above.styles.height = min(self._above.needed, max(height - taken, 9) * 2 // 3) if self.display else "1fr"
        if self.display and self._shown != (past, subject):
            self._shown = past, subject
            title, events = select(past, *subject)
            self._title.show(title)
            self._table.set_rows(history.rows(events))
