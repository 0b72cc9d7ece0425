"""The resources or guests of a cluster manager, as the overview and the screen "Resources" show them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from textual import on
from textual.containers import Vertical

from coroctl.analysis.workloads import find, workloads
from coroctl.tui.messages import CommandsWanted, ResourceOpened
from coroctl.tui.presenters import resources
from coroctl_widgets import Heading, LiveTable

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.model import Manager
    from coroctl.tui.view import View
    from coroctl_widgets import Column, Note

LEAST_ROWS: Final = 5
"""A table that is cut to fewer lines has no headings."""


class ResourcePanel(Vertical):
    """A title with the counts, the table, and a line each for Ceph and replication."""

    def __init__(self, *, in_full: bool) -> None:
        """`in_full`: with the promotion scores and the types."""
        super().__init__(id="resource-panel")
        self.table = LiveTable((), arranged=True, id="resources")
        self._title = Heading("Resources")
        self._subsystems = LiveTable(resources.SUBSYSTEMS, id="subsystems")
        self._subsystems.can_focus = False
        self._in_full = in_full
        self._manager: Manager | None = None
        self._shown: object = None
        self._columns: tuple[Column, ...] = ()
        self._has_headings = True

    def compose(self) -> ComposeResult:
        yield from (self._title, self.table, self._subsystems)

    def show(self, view: View, width: int, *hint: Note) -> None:
        """Rebuild the rows only if they may have changed: there can be thousands. `hint` ends the title."""
        manager = self._manager = view.snapshot.manager
        now = view.now // 900 * 900  # Only the day matters, and it begins at a quarter of an hour in every time zone.
        if self._shown == (shown := (manager, width, now, hint)):
            return
        self._shown, self._has_headings = shown, True
        counts = resources.count(manager, width - sum(len(one.text) for one in hint))
        self._title.show(resources.title(manager), *counts, *hint)
        rows = resources.rows(manager, now)
        self._columns = resources.columns(manager, rows, in_full=self._in_full)
        self.table.set_empty(resources.nothing(view.snapshot))
        self.table.set_table(self._columns, rows)
        if self.is_running and self.screen.focused is not self.table:
            self.table.action_first()  # Following a row that has recovered would scroll the problems away.
        aligned = (*(one._replace(label="") for one in self._columns[:2]), resources.SUBSYSTEMS[2])
        self._subsystems.set_table(aligned, resources.subsystems(manager))
        self._subsystems.styles.height = len(self._subsystems.rows)

    @property
    def _frame(self) -> int:
        return 2 + len(self._subsystems.rows)

    @property
    def needed(self) -> int:
        """The height that shows everything; 0 if there is nothing to show."""
        has_content = workloads(self._manager) or self._subsystems.rows
        return self._frame + self.table.needed + (not self._has_headings) if has_content else 0

    def fit(self, height: int) -> None:
        """Take this height. Ceph and replication give way to the first row."""
        self.display, self.styles.height = height > 2, height
        self._subsystems.display = height > self._frame
        if self._has_headings != (has_room := height >= min(self.needed, self._frame + LEAST_ROWS)) and height:
            self._has_headings = has_room
            self.table.set_columns(one if has_room else one._replace(label="") for one in self._columns)

    def commands_wanted(self) -> CommandsWanted | None:
        one = find(self._manager, self.table.cursor_key)
        return CommandsWanted(one.label, resource=one.resource.name) if one else None

    @on(LiveTable.RowSelected, "#resources")
    def open_resource(self, message: LiveTable.RowSelected) -> None:
        self.post_message(ResourceOpened(message.key))
