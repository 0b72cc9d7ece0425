"""The dialog that begins or ends a pause. It is about the master, whichever node was selected."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.control import pause
from coroctl.model import NodeId, named
from coroctl.tui.messages import Wanted
from coroctl.tui.presenters import change_dialog
from coroctl.tui.screens.change_dialog import ActionScreen

if TYPE_CHECKING:
    from coroctl.control.access.interface import Changes
    from coroctl.control.operations import OperationRequest
    from coroctl.tui.view import View
    from coroctl_widgets import ConfirmContent


class PauseScreen(ActionScreen):
    def __init__(self, cluster: Changes, action: ChangeKind, view: View) -> None:
        master = view.snapshot.master
        name = named(view.snapshot, master) if master else "the master"
        super().__init__(cluster, Wanted(action, NodeId(0), name, None), action, view)
        if action is ChangeKind.PAUSE_END:
            self._operation = pause.END

    def _question(self) -> ConfirmContent:
        return change_dialog.pause_dialog(self._of, self._wrong)

    def _with_value(self, typed: str) -> OperationRequest:
        duration, _, reason = typed.strip().partition(" ")
        return pause.request(duration or pause.DEFAULT_DURATION, reason.strip())
