"""Say moments and durations in words. Pure."""

from __future__ import annotations

import time

from coroctl.catalogue import row


def lasting(seconds: float, *, exact: bool = True) -> str:
    """Return a duration that is still running, in whole seconds; unless it is to be exact, in whole minutes."""
    minutes, rest = divmod(max(int(seconds), 0), 60)
    if minutes >= 10:
        return row.lasting(seconds)
    return f"{minutes} min {rest} s" if exact and minutes else f"{minutes} min" if minutes else f"{rest} s"


def moment(at: float, now: float) -> str:
    """Return when something happened: today the time, in the last days the weekday with it, else the date."""
    then = time.localtime(at)
    if then[:3] == time.localtime(now)[:3]:
        return time.strftime("%H:%M:%S", then)
    return time.strftime("%a %H:%M" if abs(now - at) < 6 * 86400 else "%b %d", then)


def exact(at: float, now: float) -> str:
    """Return when a line was logged: today with milliseconds, if it has them, else with the date."""
    then = time.localtime(at)
    if then[:3] == time.localtime(now)[:3]:
        return time.strftime("%H:%M:%S", then) + (f".{int(at % 1 * 1000):03}" if at % 1 else "")
    return time.strftime("%m-%d %H:%M:%S", then)


def date(at: float, now: float) -> str:
    """Return a moment for a sentence: ``15:37`` or, on another day, ``Dec 5, 15:37``."""
    is_today = time.localtime(at)[:3] == time.localtime(now)[:3]
    return time.strftime("%H:%M" if is_today else "%b %-d, %H:%M", time.localtime(at))


def clock(now: float) -> str:
    """Return the time of day with the weekday, without seconds: they would cost bytes."""
    return time.strftime("%a %H:%M", time.localtime(now))
