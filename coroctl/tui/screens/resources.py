"""The screens of Pacemaker's resources or Proxmox VE's guests: what runs where, what does not, and why."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.analysis.workloads import find
from coroctl.tui.messages import CommandsWanted
from coroctl.tui.presenters import resources
from coroctl.tui.screens.page import Details, Page
from coroctl.tui.screens.resource_panel import ResourcePanel
from coroctl_widgets import LiveTable, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.view import View


class ResourcesScreen(Page):
    """The table of resources, below what the cluster manager reports about itself."""

    PLACE = "Resources"
    AUTO_FOCUS = "#resources"
    HAS_COMMANDS = True

    CSS = """
    #reported { max-height: 30%; margin-top: 1; }
    #selected { min-height: 2; max-height: 25%; margin-top: 1; }
    """

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._notes = Notes(id="reported")
        self._panel = ResourcePanel(in_full=True)
        self._selected = Notes(id="selected")

    def parts(self) -> ComposeResult:
        yield self._notes
        yield self._panel
        yield self._selected

    def show(self, view: View) -> None:
        super().show(view)
        self._notes.show_lines(resources.notes(view))
        self._panel.show(view, self.app.size.width)
        self._show_selected()

    @on(LiveTable.RowHighlighted)
    def _show_selected(self) -> None:
        if self._view is not None:
            self._selected.value = resources.about_resource(self._view.snapshot, self._panel.table.cursor_key or "")

    def commands_wanted(self) -> CommandsWanted | None:
        return self._panel.commands_wanted()


class ResourceScreen(Details):
    """Everything about one resource."""

    HAS_COMMANDS = True

    def __init__(self, view: View | None, name: str) -> None:
        super().__init__(view, "Resources  ›  Details", ())
        self._resource = name

    def show(self, view: View) -> None:
        super().show(view)
        self._notes.value = resources.details(view.snapshot, self._resource, view.history.moves)

    def commands_wanted(self) -> CommandsWanted | None:
        one = find(self._view.snapshot.manager, self._resource) if self._view else None
        return CommandsWanted(one.label, resource=self._resource) if one else None
