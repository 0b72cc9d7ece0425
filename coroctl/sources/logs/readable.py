"""Put lines of logs in a form that people read quickly: the time, the node, and a sentence. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from coroctl.model import NodeId
from coroctl.sources.history.others import tell_others, words
from coroctl.sources.history.values import Past, Record
from coroctl_widgets.logfile import times

_MERGED: Final = re.compile(r"(\S{1,64}) +\| ")
_OWN: Final = re.compile(r" ([a-z]+) (\S+) \d+ ([a-z-]+)((?: [\w-]+=(?:\"(?:[^\"\\]|\\.)*\"|\S*))*)$")
"""corolistener's line after its time: level, node, term, event, and details."""
_DETAIL: Final = re.compile(r"([\w-]+)=(\"(?:[^\"\\]|\\.)*\"|\S*)")
_COROSYNC: Final = re.compile(r"(?: \[\d+\])? (\S+) corosync +[a-z]+ +\[\w+ *\] (.*)")
_RFC_5424: Final = re.compile(
    r' (\S+) (\S+) (?:\d+|-) \S+ (?:-|(?:\[[^\s\]]+(?: [^\s=]+="(?:[^"\\]|\\.)*")+\])+) +\ufeff?(.*)'
)
_SYSLOG: Final = re.compile(r" (?:(\S+) )?([\w./@-]+)(?:\[\d+\])?: +(?:\[\w+ *\] )?(.*)")
_NUMBERS: Final = frozenset({"request", "ring", "actor", "origin"})
"""Details that nobody reads."""
_HERE: Final = NodeId(0)

SENTENCES: Final = {
    "granted": "votes for lease {tenure}",
    "claimed": "asks for votes, for lease {tenure}",
    "claim-failed": "has got no majority",
    "lease": "has the lease: {tenure} {state} after {took_ms} ms",
    "given-up": "has given lease {tenure} up",
    "step": "{step}: done after {took_ms} ms",
    "step-failed": "{step}: FAILED",
    "master": "is master",
    "slave": "stands by",
    "suspended": "is out of service: {reason}",
    "hand-over": "hands over to {to}",
    "staged": "has stored configuration {configuration}",
    "configuration": "has loaded configuration {configuration}",
    "proposed": "proposes configuration {configuration}",
    "committed": "configuration {configuration} is in force",
    "withdrawn": "has withdrawn configuration {configuration}",
    "members": "sees {nodes}; quorate: {quorate}",
    "link-up": "link {link} to {of} is up",
    "link-down": "link {link} to {of} is DOWN",
    "asked": "is asked for a change: {verb} {machine} {node}",
    "answered": "answers: {verdict} {why}",
}
"""What corolistener's events mean that only its log shows, each after the name of the node.

Those that the history tells, too, have their sentences in `sources/history/others.py`.
"""


class Readable(NamedTuple):
    """A log line in the three parts that people read."""

    at: float | None
    """Seconds since 1970; None if the line begins with no time."""
    who: str
    """The node; empty if the line does not name it."""
    text: str


def readable(line: str, names: Mapping[NodeId, str], newest: float) -> Readable:
    """Return what a line says, without what only machines read. `names`: those of the nodes.

    `newest`: about the time of the log's last line; lines without a year are dated by it.
    """
    merged = _MERGED.match(line)
    whose = merged[1] if merged else ""
    found = times.at_start(line, newest)
    if found is None:
        return Readable(None, whose, line[merged.end() :] if merged else line)
    at, rest = found[0], line[found[1] :]
    if own := _OWN.match(rest):
        return Readable(at, own[2], _sentence(at, own, names, line))
    if corosync := _COROSYNC.match(rest):
        return Readable(at, corosync[1], corosync[2])
    if syslog := _RFC_5424.match(rest) or _SYSLOG.match(rest):
        return Readable(at, whose or syslog[1] or "", f"{syslog[2]}: {syslog[3]}")
    first, _, text = rest.strip().partition(" ")
    return Readable(at, first, text) if first in names.values() else Readable(at, whose, rest.strip())


def _sentence(at: float, own: re.Match[str], names: Mapping[NodeId, str], line: str) -> str:
    """Return an event as a sentence: as the history tells it, else by SENTENCES, else its words."""
    level, who, event, rest = own.groups()
    details = {name: _value(value) for name, value in _DETAIL.findall(rest)}
    record = Record(_HERE, 0, at, event, level, details, details.get("actor", ""), details.get("origin", ""), line)
    past = Past((record,), {**names, _HERE: who}, at, at)
    if event not in SENTENCES and (told := next(tell_others(past), None)) is not None:
        return told.text.removeprefix(who).removeprefix(":").lstrip()
    if event in SENTENCES:
        return " ".join(SENTENCES[event].format_map(words(past, record)).split())
    said = " ".join(value for name, value in details.items() if name not in _NUMBERS)
    return f"{event.replace('-', ' ')}: {said}".removesuffix(": ")


def _value(value: str) -> str:
    try:
        return str(json.loads(value)) if value.startswith('"') else value
    except ValueError:
        return value
