"""The screens of Pacemaker's resources or Proxmox VE's guests: what runs where, what does not, and why."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on
from textual.containers import Vertical

from coroctl.analysis.workloads import find
from coroctl.tui.messages import CommandsWanted
from coroctl.tui.presenters import resources
from coroctl.tui.screens.page import Details, Page
from coroctl.tui.screens.resource_panel import ResourcePanel
from coroctl_widgets import Heading, LiveTable, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.view import View

ROOMY = 26
"""With this many lines beside its lists, the screen also shows the nodes, and all about the selected resource."""


class ResourcesScreen(Page):
    """The table of resources, below what the cluster manager reports about itself."""

    PLACE = "Resources"
    AUTO_FOCUS = "#resources"
    HAS_COMMANDS = True

    CSS = """
    #reported { max-height: 35%; margin-top: 1; }
    """

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._notes = Notes(id="reported")
        self._panel = ResourcePanel(in_full=True)
        self._selected = Notes(id="selected")
        self._title, self._nodes_title, self._node_lines = Heading(""), Heading("Nodes"), Notes(id="node-facts")
        self._below = Vertical(self._selected)
        self._has_room = False

    def parts(self) -> ComposeResult:
        yield from (self._notes, self._panel, self._nodes_title, self._node_lines, self._title, self._below)

    def show(self, view: View) -> None:
        super().show(view)
        width, height = self.app.size
        manager = view.snapshot.manager
        self._notes.show_lines(resources.notes(view, max(height // 14, 1)))
        self._panel.show(view, width)
        nodes = resources.about_nodes(manager) if manager else ()
        self._has_room = height - self._panel.needed - len(nodes) >= ROOMY
        self._nodes_title.display = self._node_lines.display = self._has_room and bool(nodes)
        self._panel.styles.height = max(self._panel.needed, 4) if self._has_room else "1fr"
        self._below.styles.height = "1fr" if self._has_room else height // 7
        self._node_lines.value = nodes
        self._show_selected()

    @on(LiveTable.RowHighlighted)
    def _show_selected(self) -> None:
        if (view := self._view) is None:
            return
        one = find(view.snapshot.manager, self._panel.table.cursor_key)
        about = resources.details if self._has_room else resources.about_resource
        self._title.display = one is not None
        self._title.show(one.label if one else "")
        self._selected.value = about(view.snapshot, one.resource.name, view.history.moves) if one else ()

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
