"""The screen that lists every alarm, with what to do about it, above the problems in the log."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

from textual import on

from coroctl.analysis.alarms import next_step
from coroctl.tui.messages import Stepped
from coroctl.tui.presenters import alarms
from coroctl.tui.screens.log_panel import LogPanel
from coroctl.tui.screens.page import Page
from coroctl.words import plural
from coroctl_widgets import AnnotatedText, Heading, Note, Tone
from coroctl_widgets.text import wrap

if TYPE_CHECKING:
    from textual.app import ComposeResult

    from coroctl.tui.live_log import LiveLog
    from coroctl.tui.view import View

FRAME, INDENT = 6, 14
"""The lines and the cells that the alarms' texts cannot have."""


class AlarmsScreen(Page):
    """Enter opens the action or the screen that helps with the selected alarm."""

    PLACE = "Alarms"
    FOOTER = ("open", "copy", "history", "links", "machines", "resources", "log", "configuration", "what-if")
    AUTO_FOCUS = "#alarms"

    def __init__(self, view: View | None, live: LiveLog) -> None:
        super().__init__(view)
        self._title = Heading("Active alarms")
        self._alarms = AnnotatedText(empty="waiting for corosync ...", id="alarms")
        self._log = LogPanel(live, only_problems=True)

    def parts(self) -> ComposeResult:
        yield self._title
        yield self._alarms
        yield self._log

    def action_problems(self) -> None:
        self._log.toggle_problems()

    def show(self, view: View) -> None:
        """Show the alarms of a new view."""
        super().show(view)
        self._title.value = (Note(plural(len(view.alarms), "alarm") if view.alarms else "no alarms", Tone.DIM),)
        self._alarms.set_lines(alarms.numbered(view.alarms), "no alarms")
        width, height = self.app.size
        texts = (text for one in view.alarms for text in (f"CRITICAL  {one.text} [{one.code}]", f"next: {one.todo}"))
        left = height - FRAME - max(sum(len(wrap(text, max(width - INDENT, 1))) for text in islice(texts, height)), 1)
        self._log.display, self._log.styles.height = left > 2, max(left, 0)
        self._log.show(view)

    @on(AnnotatedText.LineSelected)
    def open_step(self, message: AnnotatedText.LineSelected) -> None:
        if self._view is not None and message.number <= len(self._view.alarms):
            self.post_message(Stepped(next_step(self._view.alarms[message.number - 1])))
