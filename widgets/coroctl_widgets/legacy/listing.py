"""`AnnotatedText` with the interface and the theme colours of release 0.1."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from textual.binding import Binding

from coroctl_widgets.annotated_text import AnnotatedText
from coroctl_widgets.legacy.lines import CURSOR, NAME, Piece, StyledLines
from coroctl_widgets.look import Tone
from coroctl_widgets.row_list import RowList

if TYPE_CHECKING:
    from textual.binding import BindingType

    from coroctl_widgets.line_widget import Line


class Listing(StyledLines, AnnotatedText, can_focus=True, inherit_bindings=False):
    """Numbered lines with remarks. Enter is left to the application, and the mouse wheel moves the cursor."""

    BINDINGS: ClassVar[list[BindingType]] = [
        *RowList.BINDINGS,
        Binding("y", "copy", "Copy the line", show=False, id="copy"),
        Binding("n", "remark(1)", "Next finding", id="next-finding"),
        Binding("N", "remark(-1)", "Finding before", show=False, id="previous-finding"),
    ]

    def _scroll(self, by: int) -> None:
        self.action_move(by)

    def _row(self, index: int) -> Line:
        styles = {"row": CURSOR, Tone.HOLD.value: NAME}
        rest = (Piece(text, tuple(styles.get(one, one) for one in old)) for text, old in super()._row(index)[1:])
        return (Piece("> ", (CURSOR,)) if index == self._cursor else Piece("  "), *rest)
