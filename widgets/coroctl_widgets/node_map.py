"""A map of many things, one sign for each, with the names of those that need attention below their signs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from textual.reactive import reactive

from coroctl_widgets.line_widget import LineWidget, Piece, Tone
from coroctl_widgets.text import Align, fit, neutral

if TYPE_CHECKING:
    from coroctl_widgets.line_widget import Line

GROUP: Final = 8
STEP: Final = 3
"""Cells from one sign to the next."""
LABEL: Final = 10


class Dot(NamedTuple):
    """One node. `name`: untrusted; `told`: whether the name is shown below the sign."""

    name: str
    sign: str
    tone: Tone
    told: bool = False


def _end(name: str) -> str:
    """Return two cells that distinguish a name from its neighbours: its number, else its last letters."""
    end = name[-2:]
    return end[1:] if end[1:].isdigit() and not end[:1].isdigit() else end


class NodeMap(LineWidget):
    """Has two lines for each row of signs: the signs, and the ends of names."""

    DEFAULT_CSS = """
    NodeMap { height: 1; }
    """

    value: reactive[tuple[Dot, ...]] = reactive((), repaint=False, layout=False)

    def watch_value(self) -> None:
        self.repaint()

    def lines_at(self, width: int) -> int:
        """Return the number of lines that the map needs at this width. The owner sets the height."""
        return 2 * -(-len(self.value) // self._columns(width))

    def _columns(self, width: int) -> int:
        """Return the number of signs in a row: whole groups, in rows that are as equal as possible."""
        groups = max(-(-len(self.value) // GROUP), 1)
        fitting = max((width - LABEL - 2) // (GROUP * STEP + 2), 1)
        rows = -(-groups // fitting)
        return GROUP * -(-groups // rows)

    def line(self, y: int) -> Line:
        columns = self._columns(self.size.width)
        row = self.value[y // 2 * columns :][:columns]
        places = [LABEL + STEP + number * STEP + number // GROUP * 2 for number in range(len(row))]
        if y % 2:
            text = ""
            for place, dot in zip(places, row, strict=True):
                text = text.ljust(place) + _end(neutral(dot.name)) if dot.told else text
            return (Piece(text, (Tone.DIM.value,)),)
        pieces = [Piece(fit(row[0].name, LABEL, Align.RIGHT), (Tone.DIM.value,))] if row else []
        at = LABEL
        for place, dot in zip(places, row, strict=True):
            pieces += [Piece(" " * (place - at)), Piece(dot.sign, (dot.tone.value,))]
            at = place + 1
        return tuple(pieces)
