"""The page that shows the connectivity between nodes, every link, and the events of links."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.model import NodeId
from coroctl.tui.details.pane import PanePage
from coroctl.tui.messages import Opened
from coroctl.tui.presenters import connectivity, details, links, overview
from coroctl_widgets import Heading, LiveTable, Note, Notes
from coroctl_widgets.notes import lines_of
from coroctl_widgets.sections import Sections

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.geometry import Size
    from textual.widget import Widget

    from coroctl.tui.view import View

MARGINS = 2
"""Cells left of a table's columns."""
LEAST_LINKS = 6
"""The lines that a long table of links keeps beside the notes and the events."""
LEAST_EVENTS = 6
"""The lines that the events need, with their title."""


class LinksPage(PanePage):
    """Enter opens a node, in both tables."""

    DEFAULT_CSS = """
    LinksPage #matrix-title { margin-top: 0; }
    LinksPage #links { min-height: 2; }
    LinksPage #its-events { margin-top: 1; }
    """

    def __init__(self) -> None:
        super().__init__(name="links")
        self._matrix_title = Heading("Connectivity", id="matrix-title")
        self._matrix = LiveTable((), id="matrix")
        self._findings = Notes(id="findings")
        self._legend = Notes(id="legend")
        self._links_title = Heading("Links")
        self._links = LiveTable((), arranged=True, id="links")
        self._path = Notes(id="path")
        self._events = Sections(id="its-events")
        self._matrix_title.marks(self._matrix)
        self._links_title.marks(self._links)

    def compose(self) -> ComposeResult:
        yield from (self._matrix_title, self._matrix, self._findings, self._legend)
        yield from (self._links_title, self._links, self._path, self._events)

    @property
    def stops(self) -> list[Widget]:
        return [widget for widget in (self._matrix, self._links, self._events) if widget.display]

    def show(self, view: View, size: Size) -> None:
        snapshot = view.snapshot
        self._matrix.set_empty(overview.nothing(snapshot))
        self._links.set_empty(links.no_links(snapshot))
        matrix = connectivity.matrix(snapshot, size.width - MARGINS)
        self._matrix.set_table(matrix.columns, matrix.rows)
        matrix_lines = min(self._matrix.needed, max(size.height // 2 - 2, 4))
        self._matrix.styles.height = matrix_lines
        self._matrix_title.value = matrix.hidden
        findings = connectivity.findings(snapshot, view.alarms)
        legend = connectivity.legend(matrix)
        for_links = size.height - matrix_lines - len(lines_of((*findings, *legend), size.width)) - 3
        # The matrix's notes give way while the user is in the links, which they could push off a small page.
        is_crowded = self.screen.focused is self._links and for_links < LEAST_LINKS
        self._findings.show_lines(() if is_crowded else findings)
        self._legend.show_lines(() if is_crowded else legend)
        columns, rows, self._links_title.value = links.table(snapshot, view.samples)
        self._links.set_table(columns, rows)
        if self._links.rows and not self._links.has_focus:
            self._links.move_to(self._links.rows[0].key)  # A new fault must be in sight.
        self._show_events(view, for_links)
        self.call_after_refresh(self._show_path)

    def _show_events(self, view: View, lines: int) -> None:
        """Share so many lines between the links and their events."""
        events = details.events(*links.events(view.history), view)
        for_links = lines - LEAST_EVENTS
        self._events.display = for_links >= min(self._links.needed, LEAST_LINKS) and bool(events.notes)
        self._events.show([events])
        self._links.styles.height = min(self._links.needed + 1, for_links) if self._events.display else "1fr"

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
