"""A dialog that offers a list: the menu of actions, the logs, or the settings."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, NamedTuple

from textual import on
from textual.binding import Binding
from textual.containers import Vertical

from coroctl.tui.screens.modal import ModalPage
from coroctl_widgets import Cell, Column, Keys, LiveTable, Row, Tone, neutral

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from textual import events
    from textual.app import ComposeResult
    from textual.binding import BindingType

    from coroctl.tui.view import View

MOST_ROWS, MOST_LABEL = 16, 30


class Choice(NamedTuple):
    """One line of the list. `key`: the character that chooses it at once; empty if there is none."""

    label: str
    what: str = ""
    key: str = ""


class Choices(LiveTable):
    """A row that is withdrawn under the cursor stays, disabled, so that Enter cannot hit its neighbour."""

    _searched = ""
    withdrawn: str | None = None
    """The row with this key no longer applies, and is kept only because the cursor is on it."""

    def found(self) -> Sequence[Row]:
        """Return the rows that match what the user has typed."""
        return super()._matching()

    def _matching(self) -> Sequence[Row]:
        rows, key = list(self.found()), self.cursor_key
        is_gone = self._searched == self._filter and all(row.key != key for row in rows)
        self._searched, self.withdrawn = self._filter, key if is_gone else None
        if self.withdrawn is not None:
            name = Cell(self.rows[self._cursor].cells[0].text, Tone.DIM)
            rows.insert(self._cursor, Row(self.withdrawn, (name, Cell(""), Cell("no longer applies", Tone.WARN))))
        return rows


class ChoiceScreen(ModalPage[int | None]):
    """Returns the index of the choice, or None if the user cancels."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "leave", "Cancel", id="cancel")]

    CSS = """
    #list { width: 100%; max-width: 90; height: auto; border: round $foreground; padding: 0 1; }
    """

    def __init__(self, title: str, choices: Sequence[Choice], now: int = 0, *, finder: bool = False) -> None:
        """`now`: where the cursor starts. `finder`: what the user types shortens the list."""
        super().__init__()
        self._now = now
        self._title = neutral(title)
        self._table = Choices((), empty="nothing applies now", finder=finder, id="choices")
        self._follow: Callable[[View], Mapping[int, Choice]] | None = None
        self._labels = 1
        self._offer(dict(enumerate(choices)))

    @classmethod
    def following(cls, title: str, view: View, choices: Callable[[View], Mapping[int, Choice]]) -> ChoiceScreen:
        """Return a list that follows the cluster. Its result is the number under which `choices` has the choice."""
        screen = cls(title, ())
        screen._follow = choices
        screen._offer(choices(view))
        return screen

    def show(self, view: View) -> None:
        if self._follow is not None:
            self._offer(self._follow(view))

    def _offer(self, choices: Mapping[int, Choice]) -> None:
        self._choices = choices
        keys = max((len(one.key) for one in choices.values()), default=0)
        self._labels = min(max([self._labels, *(len(one.label) for one in choices.values())]), MOST_LABEL)
        columns = (Column("label", "", self._labels), Column("key", "", keys), Column("what", "", 20, grow=1))
        rows = [
            Row(str(number), (Cell(one.label), Cell(one.key, Tone.PRESS), Cell(one.what, Tone.DIM)))
            for number, one in choices.items()
        ]
        self._table.set_table(columns, rows)
        self._table.styles.height = min(self._table.needed, MOST_ROWS)

    def _fit(self) -> None:
        """Leave room for the frame and the keys."""
        super()._fit()
        self._table.styles.max_height = max(self.app.size.height - self._band - 3, 1)

    def shown_text(self) -> str:
        return f"{self._title}\n{super().shown_text()}"

    def compose(self) -> ComposeResult:
        with Vertical(id="list") as frame:
            frame.border_title = self._title.replace("[", "\\[")
            yield self._table
            yield Keys(order=("open", "copy-typing" if self._table.is_typing else "copy", "cancel"))

    def on_mount(self) -> None:
        self.query_one("#list").styles.border = ("round", self._table.look.frame)
        self.set_focus(self._table)
        self._table.action_move(self._now)

    def on_key(self, event: events.Key) -> None:
        """Choose by a key. The table takes every key that filters it before."""
        found = next((place for place, one in self._choices.items() if one.key and one.key == event.character), None)
        if found is not None:
            event.stop()
            self.dismiss(found)

    @on(LiveTable.RowSelected)
    def choose(self, message: LiveTable.RowSelected) -> None:
        if int(message.key) in self._choices:
            self.dismiss(int(message.key))

    def action_leave(self) -> None:
        self.dismiss(None)
