"""Turn a log line and its explanation into the screen that shows it in full. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl_widgets import Note, Tone

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.sources.logs.explain import Explanation


def whole(line: str, found: Explanation | None) -> tuple[Note, ...]:
    """Return a line in full, and what is known about it."""
    return tuple(_whole(line, found))


def _whole(line: str, found: Explanation | None) -> Iterator[Note]:
    yield Note(line)
    if found is None:
        yield Note("")
        yield Note("coroctl has no explanation for this line", Tone.DIM)
        return
    for title, texts in (("Meaning", (found.means,)), ("Causes", found.causes), ("Next", found.next)):
        yield Note("")
        yield from (Note(text, label=" " if place else title) for place, text in enumerate(texts))
