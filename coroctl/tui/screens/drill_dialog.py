"""The dialog of a drill. Unlike that of other actions, it stays open until the service is back."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.control.drill.procedure import Drill
from coroctl.control.operations import ALL_NODES
from coroctl.model import NodeId
from coroctl.tui.messages import Wanted
from coroctl.tui.presenters import change_dialog
from coroctl.tui.screens.change_dialog import ActionScreen
from coroctl.tui.terminal import unfinished

if TYPE_CHECKING:
    from coroctl.control.access.interface import ClusterAccess
    from coroctl.control.change import Report
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.tui.view import View
    from coroctl_widgets import ConfirmContent


class DrillScreen(ActionScreen):
    """Drills the chosen standby or, if the master was chosen, all standbys."""

    def __init__(self, cluster: ClusterAccess, wanted: Wanted, view: View) -> None:
        if wanted.node == view.snapshot.master:
            wanted = Wanted(wanted.action, NodeId(0), ALL_NODES, None)
        self._drill, self._is_drilling = Drill(cluster), False
        super().__init__(self._drill, wanted, ChangeKind.DRILL, view)
        self._operation = self._operation._replace(words=None if wanted.node else ())

    def _close_dialog(self) -> None:
        if self._is_drilling:
            self._stop_drill()
        else:
            super()._close_dialog()

    def _stop_drill(self) -> None:
        """Any thread may call this."""
        self._drill.stop()
        self.call_later(lambda: self._dialog.show(self._progress()) if self._is_drilling else None)

    def _progress(self) -> ConfirmContent:
        return change_dialog.drill_dialog(self._operation, self._of, self._steps, stopping=self._drill.is_stopping)

    def _carry_out(self, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._is_drilling = True
        super()._carry_out(operation, preflight)

    def _report_of(self, operation: OperationRequest, preflight: PreflightResult) -> Report:
        try:
            with unfinished.work(self._stop_drill):
                return super()._report_of(operation, preflight)
        finally:
            self._is_drilling = False
