"""The time that a line begins with, times as people type them, and the place in a file where a time is reached.

Times are seconds since 1970. If a line or a person names no time zone, the host's own is used.

The timestamps of corosync, Pacemaker, English syslog and journalctl are known, except journalctl's formats
short-monotonic, short-delta, cat, export and json-pretty.
"""

from __future__ import annotations

import re
import time
from datetime import date, datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl_widgets.logfile.lines import SPAN, forward, start_of

if TYPE_CHECKING:
    from collections.abc import Iterator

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
MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
_SYSLOG = rf"(?P<name>{'|'.join(MONTHS)}) +(?P<day>\d\d?)(?: (?P<year>\d{{4}}))?,? +{_CLOCK}"
_COLOUR = r"\x1b\[[0-9;:]{0,40}m"
_IN_LINE: Final = tuple(
    re.compile(rf"^(?:\S{{1,64}} *\| )?(?>(?:[\s>]|{_COLOUR})*)\W{{0,2}}(?:<\d{{1,3}}>(?:1 )?)?{form}")
    for form in (f"{_DATE}[T ]{_CLOCK} ?{_ZONE}", _SYSLOG, _FULL, _UNIX)
)
_IN_JSON: Final = re.compile(rb'(?:\x1e|data: )?\{.*?"__REALTIME_TIMESTAMP" ?: ?"(\d{16})"')

_WEEKDAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_DAYS_AHEAD: Final = {"yesterday": -1, "today": 0, "tomorrow": 1}
_WEEKDAY = rf"(?:(?P<weekday>{'|'.join(f'{name}|{name[:3]}' for name in _WEEKDAYS)}) )?"
_TYPED_CLOCK = r"(?P<hour>[01]?\d|2[0-3]):(?P<minute>[0-5]?\d)(?::(?P<second>[0-5]?\d|60)(?P<part>[.,]\d+)?)?"
_TYPED_ZONE = r"(?P<zone>Z| ?[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?| [a-z][\w/+-]{0,40})?"
_TYPED: Final = (
    rf"{_WEEKDAY}(?P<year>\d\d|\d{{4}})-(?P<month>\d\d?)-(?P<day>\d\d?)(?:[T ]+{_TYPED_CLOCK}|(?![\d+-]))",
    rf"{_WEEKDAY}(?P<name>{'|'.join(MONTHS)}) (?P<day>\d\d?)(?: (?P<year>\d{{4}}))?,? {_TYPED_CLOCK}",
    f"{_WEEKDAY}{_TYPED_CLOCK}",
    f"(?P<word>{'|'.join(_DAYS_AHEAD)})",
)
"""The timestamps of systemd.time(7) and of syslog. A zone may follow each."""
_YEAR: Final = 365.25 * DAY
_UNIT_NAMES: Final = {
    1e-6: "us usec \u00b5s \u03bcs", 1e-3: "ms msec", 1: "s sec secs second seconds", 60: "m min mins minute minutes",
    3600: "h hr hour hours", DAY: "d day days", 7 * DAY: "w week weeks", _YEAR / 12: "M month months",
    _YEAR: "y year years",
}  # fmt: skip
_UNITS: Final = {"": 1, **{name: seconds for seconds, names in _UNIT_NAMES.items() for name in names.split()}}
_AMOUNT: Final = r" ?([0-9]*\.[0-9]+|[0-9]+)(?![0-9.]) ?([^\W\d]*)"

FORMS: Final = "12:30, 2026-11-22, 2026-11-22 12:30:00, Nov 22 12:30, 15m, 2h, 3d"
MISSING: Final = "no line begins with a date and time in a known format and zone; journalctl -o short-iso writes one"


class Typed(NamedTuple):
    """The second, minute or day that a person has named. For a time such as "now" or "-2h", both ends are equal."""

    start: float
    end: float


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
    """Return the time that a person has typed, or None. Parts left out are taken from `newest`."""
    found = typed_period(text, now, newest)
    return None if found is None else found.start


def typed_period(text: str, now: float, newest: float) -> Typed | None:
    """Parse one of FORMS, or what journalctl's --since takes. None for anything else, such as 30 February."""
    text = " ".join(text.split())
    for form in _TYPED:
        if found := re.fullmatch(form + _TYPED_ZONE, text, re.IGNORECASE | re.ASCII):
            parts = {name: value.strip() for name, value in found.groupdict().items() if value}
            try:
                return _on_calendar(parts, now if "word" in parts else newest)
            except (ValueError, OverflowError):
                return None
    moment = float(text) if re.fullmatch(_UNIX, text) else _relative(text, now)
    return None if moment is None else Typed(moment, moment)


def _relative(text: str, now: float) -> float | None:
    if text.lower() == "now":
        return now
    forms = (("@(.+)", 0, 1), (r"\+(.+)|(.+) left", now, 1), (r"-?(.+) ago|-(.+)|(.+\D)", now, -1))
    for form, origin, sign in forms:
        if found := re.fullmatch(form, text, re.IGNORECASE):
            seconds = _seconds("".join(found.groups("")))
            return None if seconds is None else origin + sign * seconds
    return None


def _seconds(span: str) -> float | None:
    """Return the length of a span such as "1h 30min", up to 1000 years. Case matters only for M, the month."""
    amounts = [(float(count), unit if unit == "M" else unit.lower()) for count, unit in re.findall(_AMOUNT, span)]
    if re.sub(_AMOUNT, "", span) or any(unit not in _UNITS for _, unit in amounts):
        return None
    return min(sum(count * _UNITS[unit] for count, unit in amounts), 1000 * _YEAR)


def _on_calendar(parts: dict[str, str], newest: float) -> Typed:
    """Return the last time that has these parts and is not long after `newest`. Raises ValueError if there is none."""
    zone, weekday = parts.get("zone", ""), parts.get("weekday", "").lower()
    clock = tuple(int(parts.get(name, 0)) for name in ("hour", "minute", "second"))
    today = date(*time.gmtime(newest + DAY)[:3])
    while _in_zone(today, zone) > newest:
        today -= timedelta(1)
    if "word" in parts:
        midnight = _in_zone(today + timedelta(_DAYS_AHEAD[parts["word"].lower()]), zone)
        return Typed(midnight, midnight)
    latest = newest + (DAY if weekday or "day" in parts else 0)
    for day in _days(parts, today):
        start = _in_zone(day, zone, clock)
        if _WEEKDAYS[day.weekday()].startswith(weekday) and ("year" in parts or start <= latest):
            if "hour" not in parts:
                return Typed(start, _in_zone(day, zone, (24, 0, 0)))
            start += float("0." + parts.get("part", ".0")[1:])
            return Typed(start, start + (1 if "second" in parts else 60))
    raise ValueError("no such date")


def _days(parts: dict[str, str], today: date) -> Iterator[date]:
    """Yield the days that may be meant, the latest first. Raises ValueError if the date does not exist."""
    if "day" not in parts:
        yield from (today - timedelta(back) for back in range(7))
        return
    month, day = _month(parts), int(parts["day"])
    if year := parts.get("year"):
        yield date(int(year) if len(year) == 4 else 1969 + (int(year) - 69) % 100, month, day)
    else:
        step = 4 if (month, day) == (2, 29) else 1
        yield from (date(today.year // step * step - back, month, day) for back in (0, step))


def _in_zone(day: date, zone: str, clock: tuple[int, ...] = (0, 0, 0)) -> float:
    """As `_local`, but also for a zone such as Europe/Berlin. Raises ValueError for an unknown one."""
    is_short = re.fullmatch(r"[A-Za-z]*|[+-].*", zone)
    if is_short and (moment := _local((day.year, day.month, day.day), clock, zone)) is not None:
        return moment
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    try:
        midnight = datetime(day.year, day.month, day.day, tzinfo=ZoneInfo(zone))
    except (ZoneInfoNotFoundError, OSError):
        raise ValueError("no such zone") from None
    return (midnight + timedelta(hours=clock[0], minutes=clock[1], seconds=clock[2])).timestamp()


def _month(parts: dict[str, str]) -> int:
    return MONTHS.index(parts["name"].capitalize()) + 1 if parts.get("name") else int(parts["month"])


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
    month = _month(parts)
    year = int(parts.get("year") or today.tm_year)
    if not (1 <= month <= 12 and 1 <= int(parts["day"]) <= 31):
        return None
    moment = _local((year, month, int(parts["day"])), clock, parts.get("zone") or "")
    if moment is not None and not parts.get("year") and moment > newest + DAY:
        moment = _local((year - 1, month, int(parts["day"])), clock)
    return None if moment is None else moment + part


def _local(day: tuple[int, int, int], clock: tuple[int, ...], zone: str = "") -> float | None:
    zone = zone.upper()
    names = [name.upper() for name in time.tzname]
    try:
        if not zone or (zone in names and zone.isalpha() and zone not in _HOURS_AHEAD):
            summer = names.index(zone) if zone and names[0] != names[1] else -1
            return time.mktime((*day, *clock, 0, 0, summer))  # type: ignore[arg-type]
        from calendar import timegm

        utc = float(timegm((*day, *clock)))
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
