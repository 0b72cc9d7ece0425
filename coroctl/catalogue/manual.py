"""Describe the rows of the catalogue for people: ``coroctl explain CODE``, and docs/reference/alarms.md."""

from __future__ import annotations

from difflib import get_close_matches
from typing import TYPE_CHECKING, NamedTuple

from coroctl.catalogue import alarms, events, reasons
from coroctl.catalogue.row import fields_of, outline

if TYPE_CHECKING:
    from collections.abc import Iterator


class Article(NamedTuple):
    """A row with the names of its fields in place of their values."""

    type: str
    """alarm, reason or event."""
    code: str
    severity: str
    sentence: str
    advice: str
    fields: dict[str, str]


def articles() -> Iterator[Article]:
    """Yield an article for each row. A code with several cases has several."""
    rows = [("alarm", row.code, row.impact.severity, row.sentence, row.advice) for row in alarms.ROWS.values()]
    rows += [("reason", *row[:4]) for row in reasons.ROWS.values()]
    rows += [("event", row.code.partition("/")[0], *row[1:4]) for row in events.ROWS.values()]
    for kind, code, severity, sentence, advice in rows:
        shown = outline(sentence.removeprefix("[{outage}: ]"))
        remedy = outline(advice.replace("{advice}", "fix the cause that is named, such as a node that is offline"))
        yield Article(kind, code, severity.value, shown, remedy, fields_of(sentence + advice))


def articles_about(word: str) -> list[Article]:
    """Return the articles with this code, also as hooks and sockets spell it; for a kind of alarm, all of that kind."""
    code = word.strip().strip("[]").lower().replace("_", "-")
    found = [one for one in articles() if one.code == code or one.code.startswith(f"{code}.")]
    return found or [one for one in articles() if code in one.code.split(".")]


def codes_like(word: str) -> list[str]:
    """Return the codes of which the word may be a misspelling, the most similar first."""
    return get_close_matches(word.lower(), {one.code for one in articles()}, cutoff=0.8)
