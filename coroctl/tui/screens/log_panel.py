"""The newest lines of the nodes' logs, which fill what a screen has left."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from coroctl.tui.screens.page import hints
from coroctl.words import brief, listed
from coroctl_widgets.line_widget import LineWidget, Piece, Tone, rule
from coroctl_widgets.text import Align, cells, crop, fit

if TYPE_CHECKING:
    from coroctl.tui.live_log import LiveLog
    from coroctl.tui.presenters.log import Logged
    from coroctl.tui.view import View
    from coroctl_widgets.line_widget import Line

MOST_NAME: Final = 16
_TONES: Final = {"E": Tone.BAD, "W": Tone.WARN}
_DIM: Final = (Tone.DIM.value,)


def folded(lines: list[Logged]) -> list[Logged]:
    """Return only the last of a node's equal lines, with their number."""
    counts = Counter((one.who, one.text) for one in lines)
    last = [(one, count) for one in reversed(lines) if (count := counts.pop((one.who, one.text), 0))]
    return [one._replace(text=one.text + f" ({count} times)" * (count > 1)) for one, count in reversed(last)]


class LogPanel(LineWidget):
    def __init__(self, live: LiveLog, *, only_problems: bool = False) -> None:
        super().__init__(id="live-log")
        self.only_problems = only_problems
        self.node = ""
        """Only this node's lines are shown, if there are any."""
        self._live = live
        self._now = 0.0
        self._shown: object = None
        self._lines: list[Line] = []

    def show(self, view: View) -> None:
        self._now = view.now // 900 * 900  # Only the day matters.
        self.update()

    def toggle_problems(self) -> None:
        self.only_problems = not self.only_problems
        self.update()

    def on_resize(self) -> None:
        self.update()

    def update(self) -> None:
        shown = (self._live.tail, self._live.source, self.only_problems, self.node, self._now, self.size)
        if self.is_running and shown != self._shown:
            self._shown, self._lines = shown, self.composed(*self.size)
            self.repaint()

    def line(self, y: int) -> Line:
        return self._lines[y] if y < len(self._lines) else ()

    def composed(self, width: int, height: int) -> list[Line]:
        tail, source = self._live.tail, self._live.source
        own = [one for one in tail.lines or () if self.node and one.who == self.node]
        whose = self.node if own else source.whose if source else ""
        silent = listed((one for one in tail.silent if not own or one == self.node), 2)
        title = ("Problems in the log" if self.only_problems else "Log") + (whose and f" of {whose}")
        warning = crop(f"cannot read {silent}", width // 2 - 3) + "   " if silent else ""
        words = {"problems": "All lines", "log": "Open"} if self.only_problems else {"problems": "Only problems"}
        keys = hints(self.screen, words, width - cells(title + warning))
        right = (Piece(warning, (Tone.WARN.value,)), *(Piece(one.text, (one.tone.value,)) for one in keys))
        lines = [rule(title, right, width)]
        every = own or tail.lines or ()
        found = (folded([one for one in every if one.is_problem]) if self.only_problems else every)[1 - height :]
        if not found:
            empty = "reading ..." if tail.lines is None else "none among the newest lines" if tail.lines else "no lines"
            lines.append((Piece(crop(f"  {tail.error or empty}", width), (Tone.WARN.value,) if tail.error else _DIM),))
        names = min(max((cells(one.who) for one in found), default=0), MOST_NAME)
        for one in found:
            when, sign = "" if one.at is None else brief(one.at, self._now), one.weight.value
            head = f" {when:<9}  {fit(one.who, names, Align.NAME)}{'  ' * bool(names)}"
            text = Piece(crop(one.text, width - cells(head) - 1), () if one.is_problem else _DIM)
            lines.append((Piece(sign, (_TONES.get(sign, Tone.DIM).value,)), Piece(head, _DIM), text))
        return lines
