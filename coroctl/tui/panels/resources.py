"""The resources of Pacemaker, or the guests of Proxmox VE."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.workloads import find
from coroctl.tui.panels.panel import Panel
from coroctl.tui.presenters import resources
from coroctl.words import day_of
from coroctl_widgets import LiveTable

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.geometry import Size

    from coroctl.analysis.workloads import Workload
    from coroctl.model import Manager
    from coroctl.tui.view import View
    from coroctl_widgets import Column, Row


class ResourcePanel(Panel):
    """A title with the counts, the table, and a line each for Ceph and replication."""

    def __init__(self) -> None:
        super().__init__("resources", "Resources")
        self._subsystems = LiveTable(resources.SUBSYSTEMS, id="subsystems")
        self._subsystems.can_focus = False
        self._manager: Manager | None = None
        self._shown: object = None
        self._fitted: object = None
        self._columns: tuple[Column, ...] = ()
        self._rows: list[Row] = []

    def compose(self) -> ComposeResult:
        yield from super().compose()
        yield self._subsystems

    def show(self, view: View) -> None:
        """Rebuild the rows only if they may have changed: there can be thousands."""
        self._manager = view.snapshot.manager
        today = day_of(view.now)
        if self._shown == (self._manager, today):
            return
        self._shown = (self._manager, today)
        self._fitted = None
        self._rows = resources.rows(self._manager, today)
        self._columns = resources.columns(self._manager, self._rows)
        self.table.set_empty(resources.nothing(view.snapshot))
        aligned = (*(column._replace(label="") for column in self._columns[:2]), resources.SUBSYSTEMS[2])
        self._subsystems.set_table(aligned, resources.subsystems(self._manager))
        self._subsystems.styles.height = len(self._subsystems.rows)

    @property
    def needed(self) -> int:
        if not self._rows and not self._subsystems.rows:
            return 0
        return 2 + max(len(self._rows), 1) + self.table.is_filtered + len(self._subsystems.rows)

    def fit(self, size: Size) -> None:
        """Ceph and replication give way to the first two rows."""
        super().fit(size)
        if self._fitted == (size, self.table.needed):
            return
        lines = size.height - 1
        self._subsystems.display = lines >= len(self._subsystems.rows) + 2
        if self._subsystems.display:
            lines -= len(self._subsystems.rows)
        self.fill(self._columns, self._rows, lines)
        self._fitted = (size, self.table.needed)
        hidden = self.out_of_sight(lines)
        width = size.width - sum(len(note.text) for note in hidden)
        self.heading.show(resources.title(self._manager), *hidden, *resources.count(self._manager, width))

    def subject(self) -> Workload | None:
        return find(self._manager, self.table.cursor_key)
