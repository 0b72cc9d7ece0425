"""The benchmark's arithmetic and command line. Nothing is measured here."""

import pytest

from tests.bench.__main__ import parser
from tests.bench.contenders import Answer, downtime, failovers

ANSWERS = [Answer(1.0, "node1"), Answer(1.5, "node1"), Answer(2.75, "node2"), Answer(3.0, "node2")]


def test_downtime_lasts_from_the_old_masters_last_answer_to_the_next_one():
    assert downtime(ANSWERS, "node1") == 1.25


def test_a_failover_and_its_way_back_count_twice():
    assert failovers([*ANSWERS, Answer(3.1, "node1")]) == "2 (longest gap 1.25 s)"


@pytest.mark.parametrize(
    ("words", "said"), [(["failovers"], "there are contenders, "), (["--rounds", "0"], "positive")]
)
def test_a_wrong_argument_starts_nothing(words, said, capsys):
    with pytest.raises(SystemExit):
        parser().parse_args(words)
    assert said in capsys.readouterr().err
