"""The benchmark's arithmetic and command line. Nothing is measured here."""

import pytest

from coroctl.errors import LabError
from tests.bench import database, faults, longest_pause
from tests.bench.__main__ import parser
from tests.bench.contenders import Answer, downtime, failovers

ANSWERS = [Answer(1.0, "node1"), Answer(1.5, "node1"), Answer(2.75, "node2"), Answer(3.0, "node2")]


def test_downtime_lasts_from_the_old_masters_last_answer_to_the_next_one():
    assert downtime(ANSWERS, "node1") == 1.25


def test_a_failover_and_its_way_back_count_twice():
    assert failovers([*ANSWERS, Answer(3.1, "node1")]) == "2 (longest gap 1.25 s)"


def test_rows_are_chosen_by_service_and_fault():
    found = {name: [one.name for one in rows] for name, rows in faults.chosen("HAProxy power, hung").items()}
    assert found == {"HAProxy": ["power cut", "server hung"], "Master-only": ["server hung"]}
    with pytest.raises(LabError, match="no row contains 'hang'"):
        faults.chosen("power,hang")


def test_a_slower_failure_is_marked_and_a_switchover_is_only_reported():
    power_cut, *_, switchover = faults.FAULTS
    ratios = [faults.row("HAProxy", fault, [1, 3, 9], [2])[-1] for fault in (power_cut, switchover)]
    assert ratios == ["1.50 (**slower**)", "1.50"]


def test_the_database_marks_a_missed_aim_and_what_a_failed_round_has_not_measured():
    power_cut = database.FAULTS[0]
    ours, theirs = database.Round(power_cut, 0, 9, 0, "none"), database.Round(power_cut, 0, 20, 1)
    assert database.row(power_cut, [ours], [theirs])[3:] == ("0.45", "≤ 0.40 (**missed**)", "0; 1", "none; **unknown**")
    assert database.row(power_cut, [ours], [database.Round(power_cut, 0)])[3] == "**unknown**"


def test_a_power_cut_is_judged_against_the_tolerated_pause():
    ours, theirs = ([database.Round(database.POWER_CUT, 0, downtime_s)] for downtime_s in (7, 20))
    targets = [database.row(database.POWER_CUT, ours, theirs, tolerated_s=pause_s)[4] for pause_s in (3, 2.5)]
    assert targets == ["≤ 0.40, and ≤ 7.0 s", "≤ 0.40, and ≤ 6.5 s (**missed**)"]
    assert database.pause_row(2.5, None)[1:5] == ("2.5 s", "**unknown**", "", "≥ 3 s (**missed**)")


@pytest.mark.parametrize(("limit_s", "found_s"), [(0.2, 0), (0.5, 0.5), (4.4, 4), (99, longest_pause.LENGTHS_S[-1])])
def test_the_longest_pause_is_one_that_was_survived(limit_s, found_s):
    assert longest_pause.longest(lambda seconds: seconds <= limit_s) == found_s


def test_a_lost_row_or_an_incomplete_round_fails_the_benchmark():
    good, lossy = (database.Round(database.HANG, 0, 6, lost, "none") for lost in (0, 1))
    assert not database.failure([good], [good])
    assert "LOST" in database.failure([good, lossy], [good])
    assert database.failure([good], [database.Round(database.HANG, 0, 6, 0)]) == "a round has failed"


@pytest.mark.parametrize(
    ("words", "said"), [(["failovers"], "there are contenders, "), (["--rounds", "0"], "positive")]
)
def test_a_wrong_argument_starts_nothing(words, said, capsys):
    with pytest.raises(SystemExit):
        parser().parse_args(words)
    assert said in capsys.readouterr().err
