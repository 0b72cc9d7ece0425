"""Describe the rows of the catalogue for people: ``coroctl explain CODE``, and docs/reference/alarms.md."""

from __future__ import annotations

from difflib import get_close_matches
from typing import TYPE_CHECKING, NamedTuple

from coroctl.catalogue import alarms, events, reasons
from coroctl.catalogue.row import fields_of, outline

if TYPE_CHECKING:
    from collections.abc import Iterator


_STOPPED = "corosync is not running on this node"
_MEANINGS = {
    "corosync": _STOPPED,
    "corosync/bad-file": f"{_STOPPED}, and its corosync.conf has an error",
    "corosync/outdated": f"{_STOPPED}, because other nodes have a newer corosync.conf",
    "corosync/fetching": f"{_STOPPED}, because other nodes have a newer corosync.conf",
    "corosync/updated": f"{_STOPPED}, because other nodes had a newer corosync.conf",
    "corosync/frozen": "corosync is running on this node, but does not answer",
    "blind": "corosync denies this user access",
    "blind/unusable": "neither corosync's libraries nor its tools can be used",
    "blind.host": "no host can be read over ssh (HOST: WHY)",
    "configuration.error": "corosync.conf has an error: PROBLEM",
    "daemon": "corolistener is not running on this node, or does not answer",
    "daemon/unreachable": "NODE is online, but its corolistener is unreachable: REASON",
    "corolistener": "an alarm from another release of corolistener: DETAIL",
    "corolistener/warning": "a warning from another release of corolistener: DETAIL",
    "machines": "an alarm about VMs from another release of corolistener: DETAIL",
    "node/corosync": "corosync is stopped or frozen on a node: CAUSE",
}
"""What the alarms mean whose sentence consists of fields alone, by key."""
_ADVICE = {
    "{advice}": "fix the cause that is named, such as a node that is offline",
    "{remedy}": "follow the advice for that host, such as verifying its host key or loading your ssh key",
}
"""What the manual says for advice that consists of one field."""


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
    rows = [("alarm", row.key, row.impact.severity, row.sentence, row.advice) for row in alarms.ROWS.values()]
    rows += [("reason", *row[:4]) for row in reasons.ROWS.values()]
    rows += [("event", *row[:4]) for row in events.ROWS.values()]
    for kind, key, severity, sentence, advice in rows:
        shown = (kind == "alarm" and _MEANINGS.get(key)) or outline(sentence, outage="")
        remedy = outline(_ADVICE.get(advice, advice))
        yield Article(kind, key.partition("/")[0], severity.value, shown, remedy, fields_of(sentence + advice))


def articles_about(word: str) -> list[Article]:
    """Return the articles with this code, also as hooks and sockets spell it; for a kind of alarm, all of that kind."""
    code = word.strip().strip("[]").lower().replace("_", "-")
    found = [one for one in articles() if one.code == code or one.code.startswith(f"{code}.")]
    return found or [one for one in articles() if code in one.code.split(".")]


def codes_like(word: str) -> list[str]:
    """Return the codes of which the word may be a misspelling, the most similar first."""
    return get_close_matches(word.lower(), {one.code for one in articles()}, cutoff=0.8)
