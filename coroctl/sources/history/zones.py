"""Choose the time zones in which log files are read and shown. A zone is a value of TZ; None is this host's own.

A log without a zone gets that of the host's other logs, TZ, other nodes' logs or this computer, in that order. Times
are shown in the zone of TZ, or else in that of the logs.
"""

from __future__ import annotations

import os
import re
import time
from calendar import timegm
from collections import Counter
from contextlib import contextmanager
from datetime import timedelta, timezone
from statistics import mode
from typing import TYPE_CHECKING, Final, NamedTuple
from zoneinfo import available_timezones

from coroctl.analysis.history.evidence.collect import short_name
from coroctl.analysis.history.evidence.merge import SAME_S
from coroctl.analysis.history.lines.cleaning import bare
from coroctl.analysis.history.lines.entries import EntryParser

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Sequence

    from coroctl.analysis.history.evidence.collect import Collector

STEP_S: Final = 900
"""Time zones differ by multiples of this."""
FARTHEST_S: Final = 14 * 3600
_ZONED: Final = re.compile(
    r"(?:<\d+>1 |\w{3} )?(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d):(\d\d)[.,\d]*(?:Z| ?[+-]\d\d|(?<=^\w{3} .{19}) [A-Z])"
)


class Stated(NamedTuple):
    """A host's clock was `offset` seconds ahead of UTC at some time."""

    host: str
    at: float
    offset: int


def stated_in(lines: Iterable[str]) -> Iterator[Stated]:
    for line in map(bare, lines):
        if (clock := _ZONED.match(line)) and (entry := EntryParser(0.0).parse(line)):
            ahead = timegm(tuple(map(int, clock.groups()))) - entry.at
            if abs(ahead) <= FARTHEST_S:
                yield Stated(short_name(entry.host), entry.at, round(ahead / 60) * 60)


def fitting(stated: Sequence[Stated]) -> str | None:
    """Return a zone with these offsets: the current one, one with daylight saving time, or the most frequent offset."""
    if _fits(current := os.environ.get("TZ"), stated):
        return current
    offsets = [one.offset for one in stated]
    seasonal = sorted(available_timezones()) if max(offsets) - min(offsets) == 3600 else []
    seasonal.sort(key=lambda zone: not zone.startswith("Europe/"))  # Cairo has Helsinki's offsets on most days.
    hours, minutes = divmod(abs(mode(offsets)) // 60, 60)
    sign, west = "+-" if mode(offsets) >= 0 else "-+"
    fixed = f"<{sign}{hours:02}{minutes:02}>{west}{hours}:{minutes:02}"
    return next((zone for zone in seasonal if _fits(zone, stated)), fixed)


def _fits(zone: str | None, stated: Sequence[Stated]) -> bool:
    with using(zone):
        return all(time.localtime(one.at).tm_gmtoff == one.offset for one in stated)


def of_hosts(hosts: set[str], stated: Sequence[Stated]) -> str | None:
    """Return the zone for lines that have none: that of their host's other logs, else TZ, else that of any log."""
    own = [one for one in stated if one.host in hosts or not hosts]
    return fitting(own or ([] if "TZ" in os.environ else stated))


def for_output(stated: Sequence[Stated]) -> tuple[str | None, list[str]]:
    """Return the zone in which to show times, which is the logs' unless TZ is set, and a note if the zones differ."""
    if _fits(zone := os.environ.get("TZ"), stated):
        return zone, []
    theirs = named(one.offset for one in stated)
    if zone is not None:
        return zone, [f"Times are in the time zone that TZ sets, but the logs state {theirs}."]
    if _fits(zone := fitting(stated), stated):
        return zone, [f"Times are in {theirs}, as in the logs."]
    usual = named([mode(one.offset for one in stated)])
    return zone, [f"The logs state several time zones, {theirs}. Times are in {usual}."]


def named(offsets: Iterable[int]) -> str:
    return " and ".join(str(timezone(timedelta(seconds=offset))) for offset in sorted(set(offsets)))


def copies(log: Collector, other: Collector) -> list[tuple[float, int]]:
    """Return the times in `other` of the messages that `log` has too, each with how far ahead its zone is there.

    The list is empty unless most shared messages are exactly some zones apart, which a repeated fault is not.
    """
    by_host = all(any(one.host for one in each.excerpts) for each in (log, other))
    ours, theirs = _single(log, by_host), _single(other, by_host)
    gaps = [(at, ours[key] - at) for key, at in theirs.items() if key in ours and abs(ours[key] - at) < FARTHEST_S + 60]
    found = [(at, ahead) for at, gap in gaps if abs(gap - (ahead := round(gap / STEP_S) * STEP_S)) <= SAME_S]
    return found if 2 * len(found) > max(len(gaps), 2) and any(ahead for _, ahead in found) else []


def _single(log: Collector, by_host: bool) -> dict[Hashable, float]:
    """Return the time of each message that a log has only once."""
    found = [((by_host and part.host, one.key), one.clue.at) for part in log.excerpts for one in part.found]
    counts = Counter(key for key, _ in found)
    return {key: at for key, at in found if counts[key] == 1}


@contextmanager
def using(zone: str | None) -> Iterator[None]:
    before = os.environ.get("TZ")
    adopt(zone)
    try:
        yield
    finally:
        adopt(before)


def adopt(zone: str | None) -> None:
    """Make this the local zone of the whole process."""
    if zone is None:
        os.environ.pop("TZ", None)
    else:
        os.environ["TZ"] = zone
    time.tzset()
