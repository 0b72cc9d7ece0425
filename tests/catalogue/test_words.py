import time

import pytest

from coroctl import words

NOW = time.mktime((2026, 12, 5, 15, 37, 2, 0, 0, -1))
DAY = 86_400


def test_a_count_agrees_with_its_noun():
    assert [words.plural(count, "vote") for count in (0, 1, 2)] == ["0 votes", "1 vote", "2 votes"]


@pytest.mark.parametrize(
    ("names", "most", "said"),
    [
        ("", None, ""),
        ("a", None, "a"),
        ("ab", None, "a and b"),
        ("abcde", None, "a, b, c, d and e"),
        ("abc", 3, "a, b and c"),
        ("abcd", 3, "a, b and 2 more"),
        ("abc", 2, "a and 2 more"),
    ],
)
def test_a_list_is_cut_only_where_that_makes_it_shorter(names, most, said):
    assert words.listed(iter(names), most) == said


def test_a_duration_that_is_over():
    found = [words.lasting(seconds) for seconds in (0.25, 1.26, 67, 5400, 7200, 259_200)]
    assert found == ["0.25 s", "1.3 s", "67 s", "90 min", "2 h", "3 days"]


def test_a_duration_that_still_runs():
    found = [words.elapsed(seconds) for seconds in (0.4, 83, 5400, 7300, DAY)]
    assert found == ["0 s", "1 min 23 s", "90 min", "2 h", "24 h"]


@pytest.mark.parametrize(
    ("form", "today", "this_week", "earlier"),
    [
        (words.brief, "15:37:02", "Thu 15:37", "Nov 15"),
        (words.date, "15:37", "Dec 3, 15:37", "Nov 15, 15:37"),
        (words.to_the_second, "15:37:02", "Dec 3 15:37:02", "Nov 15 15:37:02"),
        (words.exact, "15:37:02.500", "12-03 15:37:02", "11-15 15:37:02"),
    ],
)
def test_a_time_has_a_day_unless_it_is_today(form, today, this_week, earlier):
    assert [form(NOW + 0.5 - days * DAY, NOW) for days in (0, 2, 20)] == [today, this_week, earlier]
