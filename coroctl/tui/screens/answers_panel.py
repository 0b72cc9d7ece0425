"""The answers for one node or resource, below a title with the keys that apply to it."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from coroctl.changes import ChangeKind
from coroctl.tui.layout import BRIEF_ANSWERS
from coroctl.tui.screens.page import hints, name_of
from coroctl_widgets import Note
from coroctl_widgets.line_widget import LineWidget, Piece, Tone, rule
from coroctl_widgets.text import cells, crop, wrap

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from coroctl.analysis.alarms import Alarm
    from coroctl_widgets.line_widget import Line

LABEL: Final = len("If it fails")
_LAST: Final = (ChangeKind.SUSPEND, ChangeKind.DRILL, ChangeKind.PRIORITY, ChangeKind.PAUSE)
"""These nearly always apply, so they give way to the others."""


def action_words(actions: Iterable[ChangeKind], alarms: Sequence[Alarm]) -> dict[str, str]:
    """Return the actions' words by the IDs of their bindings."""
    is_awaited = any(ChangeKind.CONFIRM_DEAD.command in one.todo for one in alarms)
    last = _LAST if is_awaited else (*_LAST, ChangeKind.CONFIRM_DEAD)  # Other risks are offered only if awaited.
    ordered = sorted(actions, key=lambda one: last.index(one) if one in last else -1)
    return {name_of(one): one.label for one in ordered}


def fitted(notes: Sequence[Note], width: int, height: int) -> Iterator[Line]:
    """Yield the first notes that fit. They wrap into spare lines. Only the words before a colon have a tone."""
    spare = max(height - len(notes), 0)
    indent = max([LABEL * (height >= BRIEF_ANSWERS), *(len(one.label) for one in notes)]) + 4
    room = max(width - indent, 1)
    for text, tone, label in notes[:height]:
        parts = wrap(text, room) or [""]
        more = min(len(parts) - 1, spare)
        spare -= more
        first, *rest = *parts[:more], crop(" ".join(parts[more:]), room)
        lead, colon, after = first.partition(": ")
        yield Piece(f"  {label}".ljust(indent), (Tone.DIM.value,)), Piece(lead, (tone.value,)), Piece(colon + after)
        yield from ((Piece(" " * indent + one),) for one in rest)


class AnswersPanel(LineWidget):
    """Its screen sets its height, so that another row moves nothing."""

    def __init__(self) -> None:
        super().__init__(id="answers")
        self.title = self._age = ""
        self.notes: Sequence[Note] = ()
        self._keys: Mapping[str, str] = {}
        self._lines: list[Line] = []
        self._hints = lru_cache(16)(lambda keys, width: hints(self.screen, dict(keys), width))
        """Reading the bindings would be a large part of the cost of a cursor key."""

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, self._read_keys)

    def _read_keys(self, _: object) -> None:
        self._hints.cache_clear()
        self.on_resize()

    def show(self, title: str, notes: Sequence[Note], keys: Mapping[str, str], age: str = "") -> None:
        """`keys`: a word for each ID of a binding, the most important first. `age`: that of the forecasts."""
        if (title, notes, keys, age) != (self.title, self.notes, self._keys, self._age):
            self.title, self.notes, self._keys, self._age = title, notes, keys, age
            self.on_resize()

    def on_resize(self) -> None:
        if self.is_running:
            width, height = self.size
            keys = self._hints(tuple(self._keys.items()), width - min(cells(self.title), width // 2))
            age = Note(f"forecast {self._age}   ", Tone.DIM)
            if self._age and cells(self.title) + sum(len(one.text) for one in (age, *keys)) < width - 4:
                keys = (age, *keys)
            title = rule(self.title, (Piece(one.text, (one.tone.value,)) for one in keys), width)
            self._lines = [title, *fitted(self.notes, width, height - 1)] if self.title else []
            self.repaint()

    def line(self, y: int) -> Line:
        return self._lines[y] if y < len(self._lines) else ()
