"""Explain lines of logs: catalogue/messages/ says what each known message means, and what to do next."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from functools import cache
from typing import Any, Final, NamedTuple

from coroctl.analysis.history.lines.characters import CUT, searchable
from coroctl.analysis.history.lines.pattern_index import PatternIndex
from coroctl.catalogue.messages import entries, patterns_of

MOST: Final = 1000
"""Only so many characters of a line are searched. This bounds the time that a hostile line can take."""

_SEQUELS: Final = ("1", "x", " 1", "/1", "1/1", " 1/1")
"""Ways in which a cut line may have gone on: in a number, a word, a list, or a member of pmxcfs."""
_REPEATED: Final = re.compile(r"message repeated (\d{1,9}) times: \[ ?(.*?)\]?$")
_JSON_MESSAGE: Final = re.compile(r'"MESSAGE" ?: ?("(?:[^"\\]|\\.){0,1000}")')


class Explanation(NamedTuple):
    """What a known log message means, and what the line itself says.

    Most fields are those of an entry of catalogue/messages/, whose README describes them.
    """

    id: str
    """The message's name, which never changes."""
    severity: str
    """``info``, ``notice``, ``warning`` or ``critical``."""
    incident: str
    """The kind of incident to which the message belongs."""
    role: str
    """Its part in that incident: ``cause``, ``symptom``, ``effect`` or ``recovery``."""
    means: str
    """What has happened."""
    causes: list[str]
    """The possible causes, the most likely first."""
    next: list[str]
    """What to check or run, in order."""
    values: dict[str, str]
    """What the line names: its node, link, reason and so on."""
    repeats: int = 1
    """The number of messages that the line stands for: N of syslog's "message repeated N times"."""


def explain(line: str) -> Explanation | None:
    """Return the explanation of a line, with or without its time and program. None: the message is not known."""
    text = _message(line)
    return _of_cut(text.removesuffix(CUT)) if text.endswith(CUT) else _of_whole(text)


def _of_cut(text: str) -> Explanation | None:
    """Return an explanation only if the missing rest cannot change it. A reason may be incomplete, and says so."""
    if (found := _of_whole(text)) is None or re.search(r"\([a-z]*$", text):  # as in "promoted (failed)"
        return None
    values = dict(found.values)
    for other in (_of_whole(text + sequel) for sequel in _SEQUELS):
        if other is None or other.id != found.id:
            return None
        changed = {name for name, value in found.values.items() if other.values.get(name) != value}
        if changed == {"reason"} and not found.values["reason"].isupper():  # not the beginning of OK or WARNINGS
            values["reason"] = f"{found.values['reason']}…"
        elif changed:
            return None
    may_have_left = "joined" in values and "left" not in values
    return None if may_have_left else found._replace(values=values)


def _of_whole(text: str) -> Explanation | None:
    index, fields = _messages()
    repeats = 1
    if "message repeated " in text and (repeated := _REPEATED.search(text.rstrip())):
        text, repeats = text[: repeated.start()] + repeated[2], int(repeated[1])
    if (hit := index.search(text)) is None:
        return None
    number, found = hit
    values = {name: value.strip() for name, value in found.groupdict().items() if value}
    return Explanation._make((*fields[number], values, repeats))


def _message(line: str) -> str:
    """Return the text to search: without tabs, colours and typographic quotes; of `journalctl -o json`, its message."""
    if '"MESSAGE"' in line and (field := _JSON_MESSAGE.search(line)):
        with suppress(ValueError):
            line = json.loads(field[1])
    return searchable(line)[:MOST]


@cache
def _messages() -> tuple[PatternIndex, list[list[Any]]]:
    """Return the patterns, and for each of them the fields of its explanation that do not depend on the line."""
    pairs = [(pattern, entry) for entry in entries().values() for pattern in patterns_of(entry)]
    fields = [[entry[field] for field in Explanation._fields[:-2]] for _, entry in pairs]
    return PatternIndex(pattern for pattern, _ in pairs), fields
