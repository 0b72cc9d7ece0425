"""The dialog of one action on one node or VM, from the preflight to the result. Slow work runs on a thread.

The node's ID, or the VM's name, is fixed when the action is chosen, even if the cursor moves afterwards.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, ClassVar, Final

from textual import on

from coroctl.changes import LARGEST_PRIO
from coroctl.control.operations import OperationRequest
from coroctl.errors import CoroctlError
from coroctl.tui.messages import ActionEnded
from coroctl.tui.presenters import change_dialog
from coroctl.tui.screens.modal import ModalPage
from coroctl_widgets import ConfirmDialog, Note

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from textual.app import ComposeResult

    from coroctl.changes import ChangeKind
    from coroctl.control.access.interface import Changes
    from coroctl.control.change import Report, Step
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import NodeId
    from coroctl.tui.messages import Wanted
    from coroctl_widgets import ConfirmContent


_NOBODY: Final[Mapping[NodeId, str]] = {}


class ActionScreen(ModalPage[None]):
    """The dialog, over the screen where the action was chosen."""

    FORMER_KEYS: ClassVar[Mapping[str, str]] = {"next": "down", "previous": "up"}

    def __init__(
        self, cluster: Changes, wanted: Wanted, action: ChangeKind, names: Mapping[NodeId, str] = _NOBODY
    ) -> None:
        """`names`: of all nodes, as the console shows them."""
        super().__init__()
        self._names = names
        self._cluster = cluster
        self._action = action
        self._lacks_value = "value" in action.arguments
        self._of = wanted.label
        self._prio = wanted.prio
        words = (wanted.vm, names[wanted.node]) if wanted.vm and wanted.node in names else None
        self._operation = OperationRequest(action, wanted.node, vm=wanted.vm, words=words)
        self._preflight: PreflightResult | None = None
        self._steps: list[Step] = []
        self._note: Note | None = Note(f"{change_dialog.title(action, wanted.label)}: nothing was changed")
        """What the user reads after closing the dialog; None if the result was already shown."""
        self._dialog = ConfirmDialog(self._first())

    def compose(self) -> ComposeResult:
        yield self._dialog

    def on_mount(self) -> None:
        self._dialog.focus()
        if not self._lacks_value:
            self._look(self._operation)

    @on(ConfirmDialog.Dismissed)
    def leave(self) -> None:
        self._close_dialog()

    def _close_dialog(self) -> None:
        """Close the dialog, and show the action's state. A change in progress continues."""
        if self._note is not None:
            self.app.post_message(ActionEnded(self._note))
        self.dismiss()

    @on(ConfirmDialog.Accepted)
    def go_on(self, message: ConfirmDialog.Accepted) -> None:
        if self._preflight is None:
            self._take(message.typed)
        elif failing := self._preflight.failing(self._operation.force):
            self._look(self._operation._replace(force=self._operation.force | {failing[0].name}))
        else:
            self._carry_out(self._operation, self._preflight)

    def _show_outlook(self, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._operation, self._preflight = operation, preflight
        self._dialog.show(change_dialog.preflight_dialog(operation, preflight, self._of, self._names))

    def _show_step(self, step: Step) -> None:
        self._steps.append(step)
        self._dialog.show(self._progress())

    def _progress(self) -> ConfirmContent:
        return change_dialog.running_dialog(self._operation, self._of, self._steps)

    def _show_report(self, report: Report) -> None:
        assert self._preflight is not None
        self._dialog.show(change_dialog.report_dialog(self._operation, self._preflight, self._steps, report))

    def _show_failure(self, why: str) -> None:
        self._dialog.show(change_dialog.error_dialog(self._action, self._of, why))

    def _waiting(self) -> ConfirmContent:
        return change_dialog.waiting_dialog(self._action, self._of)

    def _first(self, wrong: str = "") -> ConfirmContent:
        """Return the first content: a question if the action needs a value, else a message to wait."""
        if self._lacks_value:
            return change_dialog.value_dialog(self._action, self._of, self._prio, wrong)
        return self._waiting()

    def _take(self, typed: str) -> None:
        if typed.isascii() and typed.isdigit() and int(typed) <= LARGEST_PRIO:
            self._look(self._operation._replace(value=int(typed)))
        else:
            wrong = f"{typed!r} is not a priority: enter a whole number from 0 to {LARGEST_PRIO}"
            self._dialog.show(self._first(wrong))

    def _look(self, operation: OperationRequest) -> None:
        self._dialog.show(self._waiting())

        def work() -> None:
            try:
                self.call_later(self._show_outlook, operation, self._cluster.preflight(operation))
            except CoroctlError as error:
                self.call_later(self._show_failure, str(error))

        _on_thread(work)

    def _carry_out(self, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._dialog.show(self._progress())
        self._note = Note(f"{change_dialog.title_of(operation, self._of)}: in progress; the result will appear here")
        app = self.app

        def work() -> None:
            report = self._report_of(operation, preflight)
            self.call_later(self._show_report, report)
            # The application shows the result, since this dialog may be closed by now.
            self._note = None
            app.post_message(ActionEnded(change_dialog.end_note(operation, self._of, report)))

        _on_thread(work)

    def _report_of(self, operation: OperationRequest, preflight: PreflightResult) -> Report:
        """Make the change. Blocks."""
        return self._cluster.carry_out(operation, preflight, lambda step: self.call_later(self._show_step, step))


def _on_thread(work: Callable[[], None]) -> None:
    threading.Thread(target=work, name="asks corolistener", daemon=True).start()
