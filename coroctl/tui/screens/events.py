"""The screen that lists every event, also those that are parts of incidents."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.tui.presenters import history
from coroctl.tui.screens.page import WIDE, Details, Page
from coroctl_widgets import Heading, LiveTable, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.analysis.history.values import Happening, History
    from coroctl.tui.view import View


class EventsScreen(Page):
    """A table that can be searched, filtered and sorted. Enter shows an event's details."""

    PLACE = "History  ›  Events"
    AUTO_FOCUS = "#happenings"

    def __init__(self, view: View | None, at: float | None = None) -> None:
        """The cursor starts on the first event that is not before `at`, or on the last one."""
        super().__init__(view)
        self._at = at
        self._shown: History | None = None
        self._is_wide = True
        self._events: dict[str, Happening] = {}
        self._missing = Notes(id="missing")
        self._table = LiveTable(history.COLUMNS, empty="no events yet", arranged=True, id="happenings")

    def parts(self) -> ComposeResult:
        yield Heading("Events")
        yield self._missing
        yield self._table

    def show(self, view: View) -> None:
        super().show(view)
        is_wide = self.app.size.width >= WIDE
        if self._shown is view.history and is_wide == self._is_wide:
            return
        first, self._shown, self._is_wide = self._shown is None, view.history, is_wide
        follows = self._table.cursor_key == next(reversed(self._events), None)
        happenings = view.history.happenings
        rows = history.rows(happenings)
        self._events = {row.key: one for row, one in zip(rows, happenings, strict=True)}
        self._missing.show_lines(history.missing(view.history))
        shown = rows if is_wide else [history.narrowed(row, view.now) for row in rows]
        self._table.set_table(history.COLUMNS if is_wide else history.NARROW, shown)
        later = (key for key, one in self._events.items() if self._at is not None and one.at >= self._at)
        if first and not self._table.move_to(next(later, "")):
            self._table.action_last()
        elif follows and rows and not first:
            self._table.move_to(rows[-1].key)

    @on(LiveTable.RowSelected)
    def open_details(self, message: LiveTable.RowSelected) -> None:
        if self._shown is not None and message.key in self._events:
            notes = history.details(self._events[message.key], self._shown)
            self.app.push_screen(Details(self._view, "History  ›  Event", notes))
