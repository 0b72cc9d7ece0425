"""The dialog that offers the commands of Pacemaker or Proxmox VE, to be copied. It runs nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from textual import on
from textual.binding import Binding
from textual.containers import Vertical

from coroctl.analysis.forecast import ok_to_stop
from coroctl.tui.presenters import commands, what_if
from coroctl.tui.screens.modal import ModalPage
from coroctl_widgets import Heading, Keys, LiveTable, Note, Notes, Tone, neutral

if TYPE_CHECKING:
    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.tui.forecasts import Forecaster
    from coroctl.tui.messages import CommandsWanted
    from coroctl.tui.view import View

AROUND: Final = 9
"""Lines of the frame, the command, the answer's title and the keys, with the empty lines between them."""


class Commands(LiveTable):
    """The key of a row is its command."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter,y", "select", "Copy the command", key_display="Enter", id="copy-command"),
    ]

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return bool(self.rows) if action == "select" else super().check_action(action, parameters)


class CommandsScreen(ModalPage[None]):
    """Shows the commands for a node or a resource, and whether the node may be stopped."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "dismiss", "Close", id="cancel")]

    CSS = """
    #frame { width: 100%; max-width: 90; height: auto; border: round $foreground; padding: 0 1; }
    #line, #frame Keys { margin-top: 1; }
    """

    def __init__(self, view: View, forecaster: Forecaster, wanted: CommandsWanted) -> None:
        super().__init__()
        self._view, self._forecaster, self._wanted = view, forecaster, wanted
        self._table = Commands(commands.COLUMNS, id="commands")
        self._line = Notes(id="line")
        self._title = Heading("")
        self._answer = Notes(id="answer")

    def compose(self) -> ComposeResult:
        with Vertical(id="frame") as frame:
            frame.border_title = neutral(f"Commands for {self._wanted.label}").replace("[", "\\[")
            frame.border_subtitle = "run it on a node; coroctl changes nothing"
            yield from (self._table, self._line, self._title, self._answer, Keys())

    def on_mount(self) -> None:
        self.query_one("#frame").styles.border = ("round", self._table.look.frame)
        self.set_focus(self._table)
        self._forecaster.hurry()
        self._show_again()

    def on_resize(self) -> None:
        self._show_again()

    @on(LiveTable.RowHighlighted)
    def _show_again(self) -> None:
        self.show(self._view)
        self.refresh_bindings()

    def show(self, view: View) -> None:
        self._view, snapshot, table = view, view.snapshot, self._table
        if not self.is_active:
            return
        offer = commands.offer(snapshot, self._wanted.node, self._wanted.resource)
        room = max(self.app.size.height - self._band - AROUND, 4)
        table.set_empty(offer.why_none)
        table.set_rows(offer.rows)
        table.styles.height = height = min(table.needed, max(room - 2, 3))
        self._line.show_lines((Note(table.cursor_key, Tone.STRONG),) if table.cursor_key else ())
        self._answer.styles.max_height = room - height + 1
        self._title.display = self._answer.display = offer.node is not None
        questions = [ok_to_stop.question((offer.node.nodeid,))] if offer.node else []
        answers = self._forecaster.ask(self, snapshot, questions, self._show_again)
        if offer.node is not None:
            self._title.show(commands.question(offer.node), Note(self._forecaster.age(questions), Tone.DIM))
            self._answer.value = what_if.may_stop(snapshot, answers.get(questions[0]))

    @on(LiveTable.RowSelected)
    def copy(self, message: LiveTable.RowSelected) -> None:
        self.dismiss()
        self.app.copy_to_clipboard(message.key)
