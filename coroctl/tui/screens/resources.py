"""The screen of Pacemaker's resources or Proxmox VE's HA guests: what runs where, what does not, and why."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.tui.presenters import resources
from coroctl.tui.screens.page import Details, Page
from coroctl_widgets import Heading, LiveTable, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.view import View


class ResourcesScreen(Page):
    """A table of resources. It has no actions, because coroctl only reads from these cluster managers."""

    PLACE = "Resources"
    AUTO_FOCUS = "#resources"

    CSS = """
    #reported { max-height: 50%; margin-bottom: 1; }
    #resources { height: 1fr; min-height: 3; }
    """

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._title = Heading("Resources")
        self._notes = Notes(id="reported")
        self._table = LiveTable(resources.COLUMNS, arranged=True, id="resources")

    def parts(self) -> ComposeResult:
        yield self._title
        yield self._notes
        yield self._table

    @on(LiveTable.RowSelected)
    def open_details(self, message: LiveTable.RowSelected) -> None:
        if self._view is not None and (notes := resources.details(self._view.snapshot, str(message.key))):
            self.app.push_screen(Details(self._view, "Resources  ›  Details", notes))

    def show(self, view: View) -> None:
        """Show the resources of a new view."""
        super().show(view)
        self._title.value = resources.count(view.snapshot)
        self._notes.show_lines(resources.notes(view))
        self._table.set_empty(resources.nothing(view.snapshot))
        self._table.set_rows(resources.rows(view.snapshot))
