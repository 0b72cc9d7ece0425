"""The screen that shows the connectivity between nodes, every link, and the events of links."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.model import NodeId
from coroctl.tui.messages import Opened
from coroctl.tui.presenters import connectivity, links, overview
from coroctl.tui.screens.event_panel import EventPanel
from coroctl.tui.screens.page import Page
from coroctl_widgets import Heading, LiveTable, Note, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.view import View


MARGINS = 6
"""Cells left and right of a table's columns."""
FRAME = 10
"""About so many lines go to the band, the titles, the legend and the keys."""


class LinksScreen(Page):
    """Enter opens a node, in both tables."""

    PLACE = "Links"
    AUTO_FOCUS = "#matrix"

    CSS = """
    #matrix { height: 4; max-height: 30%; }
    #findings, #path { display: none; }
    #links { height: 1fr; min-height: 3; }
    """

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._matrix_title = Heading("Connectivity")
        self._matrix = LiveTable((), empty="waiting for corosync ...", id="matrix")
        self._findings = Notes(id="findings")
        self._legend = Notes(id="legend")
        self._links_title = Heading("Links")
        self._links = LiveTable((), empty="waiting for corosync ...", arranged=True, id="links")
        self._path = Notes(id="path")
        self._events = EventPanel(self._links)

    def parts(self) -> ComposeResult:
        yield self._matrix_title
        yield self._matrix
        yield self._findings
        yield self._legend
        yield self._links_title
        yield self._links
        yield self._path
        yield self._events

    def show(self, view: View) -> None:
        super().show(view)
        snapshot = view.snapshot
        self._matrix.set_empty(overview.nothing(snapshot))
        self._links.set_empty(links.no_links(snapshot))
        matrix = connectivity.matrix(snapshot, self.size.width - MARGINS)
        self._matrix.set_table(matrix.columns, matrix.rows)
        self._matrix.styles.height = self._matrix.needed
        self._matrix_title.value = matrix.hidden
        self._findings.show_lines(connectivity.findings(snapshot, view.alarms))
        self._legend.show_lines(connectivity.legend(matrix))
        columns, rows, self._links_title.value = links.table(snapshot, view.samples)
        self._links.set_table(columns, rows)
        if self._links.rows and not self._links.has_focus:
            self._links.move_to(self._links.rows[0].key)  # A new fault must be in sight.
        self._events.show(view.history, links.events, taken=FRAME + self._matrix.needed + len(self._findings.value))
        self.call_after_refresh(self._show_path)

    @on(LiveTable.RowHighlighted, "#links")
    def _show_path(self) -> None:
        """Show the selected link's addresses below the table if they are too long for it."""
        rows = self._links.rows if "path" in self._links.hidden_columns else ()
        self._path.show_lines(
            tuple(Note(row.cells[links.PATH].text) for row in rows if row.key == self._links.cursor_key)
        )

    @on(LiveTable.RowSelected)
    def open_node(self, message: LiveTable.RowSelected) -> None:
        """Open the node of the row, or the one at the other end of the link."""
        self.post_message(Opened(NodeId(int(message.key.partition(".")[0]))))
