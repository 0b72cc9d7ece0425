"""--since and --until take the timestamps of systemd.time(7)."""

from __future__ import annotations

import re
import subprocess
import time
import zoneinfo
from datetime import datetime

import pytest

from coroctl.cli.main import parser_of
from coroctl_widgets.logfile import times

NOW = datetime.fromisoformat("2026-03-03T00:30+01:00").timestamp()
ABSOLUTE = (
    *("2026-12-26 09:22:00 UTC", "2026-1-2 3:4:5", "26-07-01", "99-07-01 12:00", "2024-02-29", "2026-07-01 UTC"),
    *("tuesday 2026-03-03", "Tue 2026-03-03 12:00:00.25", "2026-07-01 12:00 CEST", "@1772539200", "@1.5", "@50y"),
)
RELATIVE = ("now", "-7d", "-1M", "-1m", "-5", "-.5h", "+3h30min", "1y 2months ago", "48hr left", "-300ms20s 5day")


@pytest.fixture(autouse=True)
def central_europe(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize("text", ABSOLUTE + RELATIVE)
def test_systemd_reads_the_same_time(text):
    before = times.typed(text, time.time(), NOW)
    printed = subprocess.check_output(["systemd-analyze", "timestamp", "--", text], text=True)
    assert before - 0.001 <= float(re.search(r"seconds: @(\S+)", printed)[1]) <= times.typed(text, time.time(), NOW)


@pytest.mark.parametrize(
    ("text", "start", "length"),
    [
        ("today", "2026-03-03", 0),
        ("yesterday", "2026-03-02", 0),
        ("tomorrow UTC", "2026-03-03T00:00Z", 0),
        ("2H", "2026-03-02T22:30", 0),
        ("23:00 UTC", "2026-03-02T23:00Z", 60),
        ("Tue 12:00", "2026-03-03T12:00", 60),
        ("Feb 29 12:00:01", "2024-02-29T12:00:01", 1),
        ("2026-03-29", "2026-03-29", 23 * 3600),
        ("2026-03-01T12:00-05:30", "2026-03-01T17:30Z", 60),
    ],
)
def test_the_period_that_is_meant(text, start, length):
    at = datetime.fromisoformat(start).timestamp()
    assert times.typed_period(text, NOW, NOW) == (at, at + length)


def test_a_zone_of_the_database():
    if "Asia/Tokyo" not in zoneinfo.available_timezones():
        pytest.skip("needs tzdata")
    assert times.typed("2026-03-03 08:30 Asia/Tokyo", 0, NOW) == NOW


@pytest.mark.parametrize(
    "text",
    [
        *("2026-02-30", "2026-02-29 12:00", "Apr 31 12:00", "Mon 2026-03-03", "0000-01-01", "2026-03-03-12"),
        *("12:00 Mars/Olympus", "12:00 Europe", "12:00 PM", "12:00+25:00", "5", "-", "@", "1.2.3s", "+1h ago"),
    ],
)
def test_what_is_no_time(text):
    assert times.typed(text, NOW, NOW) is None


@pytest.mark.parametrize("words", ["why --since", "why --until", "log --since", "events --since", "report --since"])
def test_a_negative_span_is_not_an_option(words):
    command, option = words.split()
    value = vars(parser_of(command, with_target=True).parse_args([option, "-7d"]))[option[2:]]
    assert value in ("-7d", pytest.approx(time.time() - 7 * times.DAY, abs=600))
