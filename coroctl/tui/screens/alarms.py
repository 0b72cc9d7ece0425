"""The screen that lists every alarm, with what to do about it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual import on

from coroctl.analysis.alarms import next_step
from coroctl.tui.messages import Stepped
from coroctl.tui.presenters import alarms
from coroctl.tui.screens.page import Page
from coroctl.words import plural
from coroctl_widgets import AnnotatedText, Heading, Note, Tone

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.view import View


class AlarmsScreen(Page):
    """Enter opens the action or the screen that helps with the selected alarm."""

    PLACE = "Alarms"
    AUTO_FOCUS = "#alarms"

    def __init__(self, view: View | None) -> None:
        super().__init__(view)
        self._title = Heading("Active alarms")
        self._alarms = AnnotatedText(empty="waiting for corosync ...", id="alarms")

    def parts(self) -> ComposeResult:
        yield self._title
        yield self._alarms

    def show(self, view: View) -> None:
        """Show the alarms of a new view."""
        super().show(view)
        self._title.value = (Note(plural(len(view.alarms), "alarm") if view.alarms else "no alarms", Tone.DIM),)
        self._alarms.set_lines(alarms.numbered(view.alarms), "no alarms")

    @on(AnnotatedText.LineSelected)
    def open_step(self, message: AnnotatedText.LineSelected) -> None:
        if self._view is not None and message.number <= len(self._view.alarms):
            self.post_message(Stepped(next_step(self._view.alarms[message.number - 1])))
