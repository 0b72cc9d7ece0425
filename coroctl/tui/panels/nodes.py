"""The node table."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.tui.panels.panel import Panel
from coroctl.tui.presenters import overview

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from textual.geometry import Size

    from coroctl.model import Node, NodeId, Snapshot
    from coroctl.tui.view import View


class NodePanel(Panel):
    def __init__(self, located: Callable[[], Mapping[NodeId, int]]) -> None:
        """`located` returns the number of VMs or resources on each node."""
        super().__init__("nodes", "Nodes")
        self._located = located
        self._snapshot: Snapshot | None = None
        self.table.set_table(overview.columns(None), ())

    def show(self, view: View) -> None:
        self._snapshot = view.snapshot
        self.table.set_empty(overview.nothing(view.snapshot))
        self.table.set_table(overview.columns(view.snapshot), overview.rows(view, self._located()))

    @property
    def needed(self) -> int:
        return 1 + self.table.needed

    def fit(self, size: Size) -> None:
        super().fit(size)
        if self._snapshot is not None:
            hidden = self.out_of_sight(size.height - 1)
            width = size.width - sum(len(note.text) for note in hidden)
            self.heading.value = (*hidden, *overview.count(self._snapshot, width))

    def subject(self) -> Node | None:
        nodes = self._snapshot.nodes if self._snapshot is not None else ()
        return next((node for node in nodes if str(node.nodeid) == self.table.cursor_key), None)
