"""Compare two configuration files, for the screen that shows their differences. Pure."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.conf.diff import diff, same, unified
from coroctl.conf.document import Document
from coroctl.errors import ConfigError
from coroctl.words import agreeing, plural
from coroctl_widgets import Note, Numbered, Span, Tone

if TYPE_CHECKING:
    from collections.abc import Iterator

_HUNK: Final = re.compile(r"@@ -(\d+)\S* \+(\d+)\S* @@")
_HEAD: Final = 2
"""Lines at the start of a unified diff that name the two files."""


class Side(NamedTuple):
    """One of the two files."""

    name: str
    """Says which node the file belongs to, and which file it is."""
    data: bytes
    on_disk: bool = True
    """False for what a node has loaded: its file may have been edited since."""


class Compared(NamedTuple):
    """The result of a comparison."""

    notes: tuple[Note, ...]
    lines: tuple[Numbered, ...] = ()


def compared(before: Side, after: Side) -> Compared:
    """Return the lines that only `after` has (+), and those that only `before` has (-)."""
    if same(before.data, after.data):
        equal = Note("the two files are identical", Tone.GOOD)
        if not after.on_disk:
            equal = Note("identical as loaded; an edit on another node's disk does not show here")
        return Compared((equal, Note(before.name, Tone.DIM), Note(after.name, Tone.DIM)))
    names = Note(f"- {before.name}", Tone.BAD), Note(f"+ {after.name}", Tone.GOOD)
    found = unified(before.data, after.data, before.name, after.name)[_HEAD:]
    return Compared((*names, _settings(before, after)), tuple(_numbered(found)))


def _settings(before: Side, after: Side) -> Note:
    """Return one line about the settings that differ; comments, order and layout do not count."""
    try:
        changes = diff(Document.parse(before.data, before.name), Document.parse(after.data, after.name)).changes
    except ConfigError as error:
        return Note(f"settings cannot be compared: {error}", Tone.WARN)
    if not changes:
        return Note("no setting differs, only comments, order or layout", Tone.DIM)
    count = f"{plural(len(changes), 'setting')} {agreeing(len(changes), 'differs', 'differ')}"
    return Note(f"{count}: {', '.join(change.key for change in changes)}")


def _numbered(lines: tuple[str, ...]) -> Iterator[Numbered]:
    """Number each line as in its own file; lines of both files as in the first. Each hunk begins with a remark."""
    old = new = 0
    for line in lines:
        hunk = _HUNK.match(line)
        if hunk is not None:
            old, new = int(hunk[1]), int(hunk[2])
            yield Numbered(0, notes=(Note(f"from line {old}", Tone.DIM),))
        elif line.startswith("-"):
            yield Numbered(old, (Span(line, Tone.BAD),))
            old += 1
        elif line.startswith("+"):
            yield Numbered(new, (Span(line, Tone.GOOD),))
            new += 1
        else:
            yield Numbered(old, (Span(line),))
            old, new = old + 1, new + 1
