"""The time that a line begins with, times as people type them, and the place in a file where a time is reached.

Times are seconds since 1970. If a line or a person names no time zone, the host's own is used.
"""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING, Final

from coroctl_widgets.logfile.lines import SPAN, forward, start_of

if TYPE_CHECKING:
    from coroctl_widgets.logfile.lines import Bytes

HEAD: Final = 128
"""Bytes of a line in which its time is looked for."""
SILENT: Final = 1024 * 1024
"""If this many bytes contain no time, the search takes that part of the file as late enough."""
NEAR: Final = 4 * SPAN
"""Up to this many bytes, lines are read one by one. In a larger part, the middle always belongs to a later line."""
DAY: Final = 86400.0

_DATE = r"(?P<year>\d{4})-(?P<month>\d\d?)-(?P<day>\d\d?)"
_CLOCK = r"(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?P<part>[.,]\d{1,9})?)?"
_ZONE = r"(?P<zone>Z(?![a-z])|[+-]\d\d:?\d\d)?"
_FULL = rf"(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) {_DATE} {_CLOCK} (?P<zone>[A-Z][A-Za-z]{{2,4}}|[+-]\d\d(?:\d\d)?)\b"
"""The time of journalctl's formats short-full, with-unit and verbose."""
_UNIX = r"(?P<unix>\d{10}\.\d{6})\b"
_HOURS_AHEAD: Final = {
    "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3,
    "SAST": 2, "HKT": 8, "AWST": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
    "EDT": -4, "EST": -5, "MDT": -6, "MST": -7, "PDT": -7,
}  # fmt: skip
"""Zones whose abbreviation has one meaning. Others, such as CST and IST, are understood only if the host has them."""
_NAMES = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
_SYSLOG = rf"(?P<name>{'|'.join(_NAMES)}) +(?P<day>\d\d?)(?: (?P<year>\d{{4}}))?,? +{_CLOCK}"
_COLOUR = r"\x1b\[[0-9;:]{0,40}m"
_IN_LINE: Final = tuple(
    re.compile(rf"^(?:\S{{1,64}} *\| )?(?>(?:[\s>]|{_COLOUR})*)\W{{0,2}}(?:<\d{{1,3}}>(?:1 )?)?{form}")
    for form in (f"{_DATE}[T ]{_CLOCK} ?{_ZONE}", _SYSLOG, _FULL, _UNIX)
)
_IN_JSON: Final = re.compile(rb'(?:\x1e|data: )?\{.*?"__REALTIME_TIMESTAMP" ?: ?"(\d{16})"')
_TYPED: Final = tuple(
    re.compile(form, re.IGNORECASE) for form in (f"{_DATE}(?:[T ]+{_CLOCK} ?{_ZONE})?", _SYSLOG, _CLOCK, _FULL, _UNIX)
)
_AGO: Final = re.compile(
    r"-?(?P<count>\d{1,6}) ?(?P<unit>[smhdw]|(?:sec|second|min|minute|hour|day|week)s?)(?: ago)?",
    re.IGNORECASE | re.ASCII,
)
_UNITS: Final = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}

FORMS: Final = "12:30, 2026-11-22, 2026-11-22 12:30:00, Nov 22 12:30, 15m, 2h, 3d"
MISSING: Final = "no line begins with a date and time in a known format and zone; journalctl -o short-iso writes one"


def of_line(data: bytes, newest: float) -> float | None:
    """Return the time that a line begins with, or None. `newest`: about the file's last time, if a line has no year."""
    if entry := _IN_JSON.match(data):
        return int(entry[1]) / 1e6
    found = at_start(data[:HEAD].decode("utf-8", "replace"), newest)
    return None if found is None else found[0]


def at_start(text: str, newest: float) -> tuple[float, int] | None:
    """Return the time that a text begins with, and where that ends; None if it begins with none. `newest`: as above."""
    text = text.replace("\xa0", " ")
    for form in _IN_LINE:
        if found := form.match(text):
            moment = _moment(found, newest)
            return None if moment is None else (moment, found.end())
    return None


def typed(text: str, now: float, newest: float) -> float | None:
    """Return the time that a person has typed in one of FORMS, or None. Parts left out are taken from `newest`."""
    text = text.replace("\xa0", " ").strip()
    if found := _AGO.fullmatch(text):
        return now - int(found["count"]) * _UNITS[found["unit"][0].lower()]
    for form in _TYPED:
        if found := form.fullmatch(text):
            return _moment(found, newest)
    return None


def _moment(found: re.Match[str], newest: float) -> float | None:
    """Return the time of a match. Parts left out are chosen so that the time is at most a little after `newest`."""
    parts = found.groupdict()
    if "unix" in parts:
        return float(parts["unix"])
    today = time.localtime(newest)
    clock = tuple(int(parts.get(name) or 0) for name in ("hour", "minute", "second"))
    if clock[0] > 23 or clock[1] > 59 or clock[2] > 60:
        return None
    part = float("0." + (parts.get("part") or ".0")[1:])
    if "day" not in parts:
        moment = _local((today.tm_year, today.tm_mon, today.tm_mday), clock)
        if moment is not None and moment > newest:
            moment = _local((today.tm_year, today.tm_mon, today.tm_mday - 1), clock)
        return None if moment is None else moment + part
    month = _NAMES.index(parts["name"].capitalize()) + 1 if parts.get("name") else int(parts["month"])
    year = int(parts.get("year") or today.tm_year)
    if not (1 <= month <= 12 and 1 <= int(parts["day"]) <= 31):
        return None
    moment = _local((year, month, int(parts["day"])), clock, parts.get("zone") or "")
    if moment is not None and not parts.get("year") and moment > newest + DAY:
        moment = _local((year - 1, month, int(parts["day"])), clock)
    return None if moment is None else moment + part


def _local(date: tuple[int, int, int], clock: tuple[int, ...], zone: str = "") -> float | None:
    zone = zone.upper()
    names = [name.upper() for name in time.tzname]
    try:
        if not zone or (zone in names and zone.isalpha() and zone not in _HOURS_AHEAD):
            summer = names.index(zone) if zone and names[0] != names[1] else -1
            return time.mktime((*date, *clock, 0, 0, summer))  # type: ignore[arg-type]
        from calendar import timegm

        utc = float(timegm((*date, *clock)))
    except (OverflowError, ValueError):
        return None
    if zone.isalpha():
        return utc - _HOURS_AHEAD[zone] * 3600 if zone in _HOURS_AHEAD else None
    ahead = int(zone[1:3]) * 3600 + int(zone[3:].lstrip(":") or 0) * 60
    return utc + ahead if zone[0] == "-" else utc - ahead


def are_missing(file: Bytes) -> bool:
    """Return True if the file has lines, but none near its start or its end has a time."""
    starts = {0, start_of(file, max(0, file.size - SILENT))}
    return file.size > 0 and not any(_first_timed(file, start, file.size, time.time()) for start in starts)


def place_of(file: Bytes, moment: float, newest: float) -> int:
    """Return the start of a line that is not before `moment` and follows one that is; the file's end if all are before.

    Reads a few blocks of any file. Where time goes back there may be several such places; this is one of them.
    """
    low, high = 0, file.size
    while high - low > NEAR:
        middle = start_of(file, (low + high) // 2)
        found = _first_timed(file, middle, high, newest)
        if found is None or found[1] >= moment:
            high = middle
        else:
            low = found[0]
    for line in forward(file, start_of(file, low)):
        if line.start >= high + SILENT:
            break
        at = of_line(line.data, newest)
        if at is not None and at >= moment:
            return line.start
    return high


def _first_timed(file: Bytes, start: int, end: int, newest: float) -> tuple[int, float] | None:
    """Return the start and the time of the first line from `start` on that has a time; None if there is none nearby."""
    for line in forward(file, start):
        if line.start >= min(end, start + SILENT):
            return None
        moment = of_line(line.data, newest)
        if moment is not None:
            return line.start, moment
    return None
