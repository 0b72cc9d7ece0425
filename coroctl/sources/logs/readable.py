"""Put lines of logs in a form that people read quickly: the time, the node, and a sentence. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from coroctl.catalogue import events
from coroctl.catalogue.events.former import upgraded
from coroctl.model import NodeId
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
        return Readable(at, own[2], _sentence(own, names))
    if corosync := _COROSYNC.match(rest):
        return Readable(at, corosync[1], corosync[2])
    if syslog := _RFC_5424.match(rest) or _SYSLOG.match(rest):
        return Readable(at, whose or syslog[1] or "", f"{syslog[2]}: {syslog[3]}")
    first, _, text = rest.strip().partition(" ")
    return Readable(at, first, text) if first in names.values() else Readable(at, whose, rest.strip())


def _sentence(own: re.Match[str], names: Mapping[NodeId, str]) -> str:
    level, _, event, rest = own.groups()
    found = {name: _value(value) for name, value in _DETAIL.findall(rest)}
    details = upgraded(event, level, found, found.pop("actor", ""), found.pop("origin", ""))
    return events.sentence(events.row_of(event, details, level), details, names)


def _value(value: str) -> str:
    try:
        return str(json.loads(value)) if value.startswith('"') else value
    except ValueError:
        return value
