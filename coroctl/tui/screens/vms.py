"""The screen of VMs: the node and state of each, its last move and the reason, and what recovery waits for."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from textual import on

from coroctl.changes import ON_VMS
from coroctl.errors import CoroctlError
from coroctl.model import NodeId
from coroctl.tui.messages import Opened, Wanted
from coroctl.tui.presenters import vms
from coroctl.tui.screens.event_panel import EventPanel
from coroctl.tui.screens.page import ActingScreen, bindings
from coroctl_widgets import Heading, LiveTable, Notes

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.analysis.vms import VmList, VmView
    from coroctl.changes import ChangeKind
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.tui.view import View

LOOK_S = 2.0
"""Seconds between two reads of the list while the screen is visible.

They run on a thread, because the data of thousands of VMs are a few megabytes.
"""
FRAME = 10
"""About so many lines go to the band, the title, the selected VM and the keys."""


class VmsScreen(ActingScreen):
    """A table of VMs, read again and again while it is visible. Actions apply to a VM by its name."""

    PLACE = "VMs"

    BINDINGS: ClassVar[list[BindingType]] = [*bindings(ON_VMS, show=True)]

    CSS = """
    #told { display: none; max-height: 50%; }
    #machines { height: 1fr; min-height: 2; }
    VmsScreen #selected { display: none; margin-top: 1; }
    """

    def __init__(self, view: View | None, cluster: ClusterAccess, *, actions: bool = False) -> None:
        super().__init__(view, actions=actions)
        self._look = cluster.vm_list
        self._trouble = ""
        self._title = Heading("VMs")
        self._notes = Notes(id="told")
        self._table = LiveTable(vms.COLUMNS, empty=vms.nothing(None, ""), arranged=True, id="machines")
        self._selected = Notes(id="selected")
        self._events = EventPanel(self._table)

    def parts(self) -> ComposeResult:
        yield self._title
        yield self._notes
        yield self._table
        yield self._selected
        yield self._events

    def on_mount(self) -> None:
        self._table.focus()
        self.read_often(LOOK_S, self._look, self._show_list)

    def show(self, view: View) -> None:
        """Show a new view of the cluster."""
        super().show(view)
        if self.vm_list is not None:
            self._title.value = vms.count(self.vm_list, most=5)
        self._notes.show_lines(vms.notes(view, self.vm_list, self._trouble))
        self._show_selected()

    @on(LiveTable.RowHighlighted, "#machines")
    def _show_selected(self) -> None:
        if (view := self._view) is not None:
            vm = self._chosen()
            self._selected.show_lines(vms.details(vm, view.snapshot) if vm else ())
            self._events.show(view.history, vms.events, vm.name if vm else "", taken=FRAME + len(self._notes.value))

    def wanted(self, action: ChangeKind | None) -> Wanted | None:
        """Return the request for an action on the VM under the cursor."""
        vm = self._chosen()
        return None if vm is None else Wanted(action, NodeId(0), vm.name, None, vm.name, vm.node)

    @on(LiveTable.RowSelected, "#machines")
    def open_node(self) -> None:
        """Open the node of the VM under the cursor."""
        vm = self._chosen()
        if vm is not None and vm.node is not None:
            self.post_message(Opened(vm.node))

    def _chosen(self) -> VmView | None:
        found = self.vm_list.vms if self.vm_list is not None else ()
        return next((one for one in found if one.name == self._table.cursor_key), None)

    def _show_list(self, found: VmList | CoroctlError) -> None:
        """Show the newest list or, above the one that is known, why there is none."""
        self._trouble = str(found) if isinstance(found, CoroctlError) else ""
        self.vm_list = self.vm_list if isinstance(found, CoroctlError) else found
        self._table.set_empty(vms.nothing(self.vm_list, self._trouble))
        if self._view is not None:
            self._table.set_rows(vms.rows(self.vm_list, self._view.snapshot) if self.vm_list is not None else ())
            self.show(self._view)
