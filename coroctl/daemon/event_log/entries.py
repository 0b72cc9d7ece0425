"""Turns events into log lines that an operator can read at 3 a.m.: levels, words, and the log's format.

Pure. Knows the core's terms, but neither database nor file.
"""

from __future__ import annotations

import json
import time
from enum import Enum
from typing import Any, NamedTuple, assert_never

from coroctl.catalogue import reasons
from coroctl.decision.actions import Log, LogEvent, RaiseAlarm, Step
from coroctl.decision.lease_types import Identity, LeaseId, LeaseLoss, Reason

Value = str | int | float
Details = dict[str, Value]
MOST_TEXT = 512
"""Most characters of one value; longer values are cut, so that lines and rows stay bounded."""


SAMPLE = "sample"
"""The event that records the state every quarter of an hour, for time lines. It is not written to the log file."""


class Level(Enum):
    """The urgency of a line. The values are syslog's numbers, which journald expects before a line."""

    INFO = 6
    NOTICE = 5
    WARNING = 4
    ALERT = 1


class Entry(NamedTuple):
    level: Level
    name: str
    term: int
    details: Details


class Row(NamedTuple):
    id: int
    """Rises with each event; readers continue from it."""
    time_us: int
    """Wall clock, microseconds since 1970. It may jump; `id` and `boot_us` do not."""
    boot_us: int
    """CLOCK_BOOTTIME of this node, in microseconds."""
    node: str
    term: int
    level: Level
    event: str
    details: Details
    actor: str | None = None
    """Who requested it, as the daemon that accepted the request knows; None if it was not requested."""
    origin: str | None = None
    """From where it was requested, as the client claims."""


def describe(action: Log | RaiseAlarm, term: int = 0) -> Entry:
    """Convert a log line or an alarm of the core. An alarm has no term of its own, and gets `term`."""
    if isinstance(action, RaiseAlarm):
        details: Details = {"what": alarm_name(action.alarm), "text": action.alarm.value}
        if action.detail:
            details["detail"] = action.detail
        return Entry(Level.ALERT, "alarm", term, details)
    details = _details(action)
    if action.took_us:
        details["took_ms"] = round(action.took_us / 1000, 1)
    return Entry(_level(action), action.event.value, action.term, details)


def alarm_name(alarm: Enum) -> str:
    return alarm.name.lower().replace("_", "-")


def line(row: Row) -> str:
    """Return `time level node term event key=value ...`: one printable line, without its line end."""
    return f"{_clock(row.time_us)} {row.level.name.lower()} {brief(row)}"


def as_json(row: Row) -> dict[str, Any]:
    """Return the event as docs/control-sockets.md describes it."""
    return {**row._asdict(), "level": row.level.name.lower(), "line": line(row)}


def brief(row: Row) -> str:
    """Return the line without time and level, for readers that add their own."""
    words = [token(row.node), str(row.term), token(row.event)]
    words += [f"{key}={token(str(value))}" for key, value in row.details.items()]
    words += [f"{key}={token(value)}" for key, value in (("actor", row.actor), ("origin", row.origin)) if value]
    return " ".join(words)


def token(text: str) -> str:
    """Return the text itself if it is one printable word, else a JSON string with unprintable characters escaped."""
    if text and text.isprintable() and not any(letter in ' "\\=' for letter in text):
        return text
    quoted = json.dumps(text, ensure_ascii=False)
    return "".join(letter if letter.isprintable() else json.dumps(letter)[1:-1] for letter in quoted)


def bounded(text: str) -> str:
    """Return the text with bytes that are not UTF-8 (as in file names) escaped, cut if it is too long."""
    held = text.encode("utf-8", "backslashreplace").decode("utf-8")
    return held if len(held) <= MOST_TEXT else f"{held[: MOST_TEXT - 1]}…"


def _clock(time_us: int) -> str:
    """Format as ISO 8601, local time, with milliseconds and offset. Accepts any 64-bit time, as clocks may be wrong."""
    seconds, rest = divmod(time_us, 1_000_000)
    local = time.localtime(seconds)
    offset = time.strftime("%z", local)
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', local)}.{rest // 1000:03}{offset[:3]}:{offset[3:5]}"


def _level(action: Log) -> Level:
    match action.event:
        case LogEvent.GRANTED | LogEvent.GIVEN_UP | LogEvent.STEP | LogEvent.STAGED | LogEvent.PROPOSED:
            return Level.INFO
        case (
            LogEvent.INCARNATION
            | LogEvent.CLAIMED
            | LogEvent.LEASE
            | LogEvent.RENEWED_AFTER_RESTART
            | LogEvent.SERVICE_BACK
            | LogEvent.MASTER
            | LogEvent.COORDINATOR
            | LogEvent.SLAVE
            | LogEvent.HAND_OVER
            | LogEvent.CONFIGURATION
            | LogEvent.COMMITTED
            | LogEvent.VOTES
            | LogEvent.NEWEST_DATA
        ):
            return Level.NOTICE
        case LogEvent.CLAIM_FAILED | LogEvent.STEP_FAILED | LogEvent.WITHDRAWN | LogEvent.DATA_ABANDONED:
            return Level.WARNING
        case LogEvent.SUSPENDED:
            return Level.NOTICE if action.detail is Reason.SUSPENDED else Level.WARNING
        case LogEvent.LEASE_LOST:
            return Level.ALERT
        case _:
            assert_never(action.event)


def _details(action: Log) -> Details:
    match action.detail:
        case None:
            return {}
        case LeaseId() as lease_id:
            return {"tenure": str(lease_id)}
        case Identity() as identity:
            return {"configuration": str(identity)}
        case Step() as step:
            return {"step": step.value}
        case LeaseLoss() as loss:
            return {"why": reasons.sentence(loss.value), "cause": loss.value}
        case Reason() as reason:
            return {"reason": reasons.sentence(reason.value), "cause": reason.value}
        case value:
            return {_KEYS.get(action.event, "detail"): value}


_KEYS = {
    LogEvent.INCARNATION: "life",
    LogEvent.LEASE: "state",
    LogEvent.HAND_OVER: "to",
}
"""The keys for details that are a bare number or text."""
