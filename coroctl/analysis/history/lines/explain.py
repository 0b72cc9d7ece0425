"""Explain lines of logs: catalogue/messages/ says what each known message means, and what to do next."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from functools import cache
from typing import Any, Final, NamedTuple

from coroctl.analysis.history.lines.pattern_index import PatternIndex
from coroctl.catalogue.messages import entries, patterns_of

MOST: Final = 1000
"""Only so many characters of a line are searched. This bounds the time that a hostile line can take."""

_SPACES: Final = str.maketrans(
    dict.fromkeys("\xa0\u2002\u2003\u2007\u2009\u202f\u3000", " ") | dict.fromkeys("\ufeff\u200b\u2060\xad", "")
)
_QUOTES: Final = str.maketrans("\u2018\u2019\u201c\u201d", "''\"\"")
_COLOUR: Final = re.compile(r"\x1b\[[0-9;:]{0,40}m")
_TABS: Final = re.compile(r"\t[ \t]*")
_REPEATED: Final = re.compile(r"message repeated (\d{1,9}) times: \[ ?(.*?)\]?$")
_JSON_MESSAGE: Final = re.compile(r'"MESSAGE" ?: ?("(?:[^"\\]|\\.){0,1000}")')


class Explanation(NamedTuple):
    """An entry of catalogue/messages/, whose README describes the fields, and what the line itself says."""

    id: str
    severity: str
    incident: str
    role: str
    means: str
    causes: list[str]
    next: list[str]
    values: dict[str, str]
    """What the line names: its node, link, reason and so on."""
    repeats: int = 1
    """The number of messages that the line stands for: N of syslog's "message repeated N times"."""


def explain(line: str) -> Explanation | None:
    """Return the explanation of a line, with or without its time and program. None: the message is not known."""
    index, fields = _messages()
    text, repeats = _message(line), 1
    if "message repeated " in text and (repeated := _REPEATED.search(text.rstrip())):
        text, repeats = text[: repeated.start()] + repeated[2], int(repeated[1])
    if (hit := index.search(text)) is None:
        return None
    number, found = hit
    values = {name: value.strip() for name, value in found.groupdict().items() if value}
    return Explanation._make((*fields[number], values, repeats))


def as_logged(line: str) -> str:
    """Return a line without the special spaces that web pages and editors put in, and the zeros that a crash leaves."""
    line = line.lstrip("\0")
    return line if line.isascii() else line.translate(_SPACES)


def _message(line: str) -> str:
    """Return the text to search: without tabs, colours and typographic quotes; of `journalctl -o json`, its message."""
    if '"MESSAGE"' in line and (field := _JSON_MESSAGE.search(line)):
        with suppress(ValueError):
            line = json.loads(field[1])
    line = as_logged(line)[:MOST]
    if "\t" in line:
        line = _TABS.sub(" ", line)
    if "\x1b" in line:
        line = _COLOUR.sub("", line)
    return line if line.isascii() else line.translate(_QUOTES)


@cache
def _messages() -> tuple[PatternIndex, list[list[Any]]]:
    """Return the patterns, and for each of them the fields of its explanation that do not depend on the line."""
    pairs = [(pattern, entry) for entry in entries().values() for pattern in patterns_of(entry)]
    fields = [[entry[field] for field in Explanation._fields[:-2]] for _, entry in pairs]
    return PatternIndex(pattern for pattern, _ in pairs), fields
