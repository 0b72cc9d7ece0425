"""A line of tabs. The owner binds their keys, and shows what belongs to each."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from textual.message import Message

from coroctl_widgets.line_widget import LineWidget, Piece, Tone
from coroctl_widgets.look import MARKED
from coroctl_widgets.text import cells, neutral

if TYPE_CHECKING:
    from collections.abc import Sequence

    from textual import events

    from coroctl_widgets.line_widget import Line


class Tab(NamedTuple):
    name: str
    label: str
    key: str = ""


def tab_pieces(tab: Tab, current: str) -> Line:
    """Return a tab with the gap after it. It has the same width whether it is the current one or not."""
    key = f" {tab.key}" if tab.key else ""
    label = f" {neutral(tab.label)} "
    if tab.name == current:
        return (Piece(key + label, (Tone.PRESS.value, MARKED)), Piece(" "))
    return (Piece(key, (Tone.PRESS.value,)), Piece(label), Piece(" "))


def tab_at(tabs: Sequence[Tab], x: int) -> Tab | None:
    end = 0
    for tab in tabs:
        end += sum(cells(piece.text) for piece in tab_pieces(tab, ""))
        if x < end:
            return tab
    return None


class TabBar(LineWidget):
    DEFAULT_CSS = """
    TabBar { height: 1; }
    """

    @dataclass
    class Clicked(Message):
        name: str

    def __init__(self, *, id: str | None = None) -> None:  # noqa: A002 - Textual's name for it
        super().__init__(id=id)
        self.tabs: Sequence[Tab] = ()
        self.current = ""
        self._arrows = ""

    def show(self, tabs: Sequence[Tab], current: str, arrows: str) -> None:
        """`arrows`: the keys that lead to the neighbouring tabs."""
        self.tabs = tabs
        self.current = current
        self._arrows = arrows
        self.repaint()

    def line(self, y: int) -> Line:
        pieces = (piece for tab in self.tabs for piece in tab_pieces(tab, self.current))
        return () if y else (*pieces, Piece(f" {self._arrows}", (Tone.DIM.value,)))

    def on_click(self, event: events.Click) -> None:
        if (tab := tab_at(self.tabs, event.x)) is not None:
            self.post_message(self.Clicked(tab.name))
