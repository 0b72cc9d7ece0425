"""A dialog that offers a list: the menu of actions, whose log to show, and where to go."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, NamedTuple

from textual import on
from textual.binding import Binding
from textual.containers import Vertical

from coroctl.tui.screens.modal import ModalPage
from coroctl_widgets import Cell, Column, Keys, LiveTable, Row, Tone, neutral

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual import events
    from textual.app import ComposeResult
    from textual.binding import BindingType

MOST_ROWS, MOST_LABEL = 16, 30


class Choice(NamedTuple):
    """One line of the list. `key`: the character that chooses it at once; empty if there is none."""

    label: str
    what: str = ""
    key: str = ""


class ChoiceScreen(ModalPage[int | None]):
    """Returns the index of the choice, or None if the user cancels."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "leave", "Cancel", id="cancel")]

    CSS = """
    #list { width: 100%; max-width: 90; height: auto; border: round $foreground; padding: 0 1; }
    """

    def __init__(self, title: str, choices: Sequence[Choice], now: int = 0, *, finder: bool = False) -> None:
        """`now`: where the cursor starts. `finder`: what the user types shortens the list."""
        super().__init__()
        self._choices = choices
        self._now = now
        keys = max(len(one.key) for one in choices) if choices else 0
        labels = min(max((len(one.label) for one in choices), default=0), MOST_LABEL)
        columns = (Column("label", "", labels), Column("key", "", keys), Column("what", "", 20, grow=1))
        rows = [
            Row(str(place), (Cell(one.label), Cell(one.key, Tone.PRESS), Cell(one.what, Tone.DIM)))
            for place, one in enumerate(choices)
        ]
        self._table = LiveTable(columns, rows, finder=finder, id="choices")
        self._table.styles.height = min(self._table.needed, MOST_ROWS)
        self._title = neutral(title)

    def compose(self) -> ComposeResult:
        with Vertical(id="list") as frame:
            frame.border_title = self._title.replace("[", "\\[")
            yield self._table
            yield Keys()

    def on_mount(self) -> None:
        self.query_one("#list").styles.border = ("round", self._table.look.frame)
        self.set_focus(self._table)
        self._table.action_move(self._now)

    def on_key(self, event: events.Key) -> None:
        """Choose by a key. The table takes every key that filters it before."""
        found = next((place for place, one in enumerate(self._choices) if one.key and one.key == event.character), None)
        if found is not None:
            event.stop()
            self.dismiss(found)

    @on(LiveTable.RowSelected)
    def choose(self, message: LiveTable.RowSelected) -> None:
        self.dismiss(int(message.key))

    def action_leave(self) -> None:
        self.dismiss(None)
