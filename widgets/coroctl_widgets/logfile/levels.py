"""How much a line matters: by the level that it states, else by the words in it.

The words stay in the line, so that colour is never the only sign.
"""

from __future__ import annotations

import re
from enum import Enum
from typing import Final

_BAD: Final = re.compile(r"\b(error|err|crit(ical)?|alert|emerg|fatal|panic|fail(ed|ure)?)\b", re.IGNORECASE)
_WARN: Final = re.compile(r"\b(warn(ing)?|retransmit|timeout|timed out|no active links|is down|lost)\b", re.IGNORECASE)
STATED: Final = re.compile(r"(?:\S+ +\| )?\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d) ([a-z]+) ")
"""A line that states its level: ``[node |] 2026-01-31T03:12:44.001+01:00 notice ...``."""


class Weight(Enum):
    """The severity of a line; the value is the letter that shows it without colours."""

    BAD = "E"
    WARN = "W"
    NORMAL = " "


_LEVELS: Final = {
    **dict.fromkeys(("debug", "info", "notice"), Weight.NORMAL),
    **dict.fromkeys(("warn", "warning"), Weight.WARN),
    **dict.fromkeys(("err", "error", "crit", "critical", "alert", "emerg"), Weight.BAD),
}


def weigh(text: str, bad: re.Pattern[str] | None = None, warn: re.Pattern[str] | None = None) -> Weight:
    """Return the severity of a line: by the level that it states, else by the usual words, or `bad` and `warn`."""
    stated = STATED.match(text)
    if stated is not None and stated[1] in _LEVELS:
        return _LEVELS[stated[1]]
    if (bad or _BAD).search(text):
        return Weight.BAD
    return Weight.WARN if (warn or _WARN).search(text) else Weight.NORMAL
