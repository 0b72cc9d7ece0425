"""The screen of the history: time lines and events."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.tui.presenters import history
from coroctl.tui.screens.page import Details, Page
from coroctl_widgets import Heading, LiveTable, Notes, TimeLines

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.sources.history.values import History
    from coroctl.tui.view import View

MINUTE_S = 60


class HistoryScreen(Page):
    """A table that can be searched, filtered and sorted. Enter shows an event's details."""

    PLACE = "History"
    AUTO_FOCUS = "#happenings"

    CSS = """
    #lines { margin-top: 1; }
    """

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._shown: tuple[History, int] | None = None
        self._time_lines = TimeLines(id="lines")
        self._missing = Notes(id="missing")
        self._table = LiveTable(history.COLUMNS, empty="no events yet", arranged=True, id="happenings")

    def parts(self) -> ComposeResult:
        yield self._time_lines
        yield Heading("Events")
        yield self._missing
        yield self._table

    def show(self, view: View) -> None:
        """Show the history if there is something new, and move the time lines on once a minute."""
        super().show(view)
        state = (view.history, int(view.now // MINUTE_S))
        if self._shown is not None and self._shown[0] is state[0] and self._shown[1] == state[1]:
            return
        first, self._shown = self._shown is None, state
        self._missing.show_lines(history.missing(view.history))
        self._time_lines.value = history.timeline(view.history, view.now)
        self._time_lines.display = bool(self._time_lines.value.lanes)
        self._time_lines.styles.height = self._time_lines.needed
        self._table.set_rows(history.rows(view.history.happenings))
        if first:
            self._table.action_last()

    @on(LiveTable.RowSelected)
    def open_details(self, message: LiveTable.RowSelected) -> None:
        if self._shown is not None:
            happening = self._shown[0].happenings[int(message.key)]
            self.app.push_screen(Details(self._view, "History  ›  Event", history.details(happening)))
