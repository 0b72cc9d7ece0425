"""Every test belongs to exactly one tier. This file is also the plugin that finds the lanes of each test."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest
from _pytest.mark import Expression, MarkMatcher  # pytest has no public way to evaluate -m

from tests.runner import tiers
from tests.runner.__main__ import main

LANES = [*tiers.TEST.lanes, *tiers.SOAK.lanes, *tiers.PIECES]


def pytest_collection_finish(session):
    selections = [(lane.folder, Expression.compile(lane.marks)) for lane in LANES]

    def lanes_of(item):
        marks = MarkMatcher.from_markers(item.iter_markers())
        return [
            n
            for n, (folder, wanted) in enumerate(selections)
            if item.nodeid.startswith(folder) and wanted.evaluate(marks)
        ]

    print("\nlanes:", json.dumps({item.nodeid: lanes_of(item) for item in session.items}))


@pytest.mark.thorough
def test_every_test_is_in_one_lane_and_every_lane_has_a_test():
    words = ["--collect-only", "-qq", "-p", "no:cacheprovider", "-p", __name__]
    printed = subprocess.check_output([sys.executable, "-m", "pytest", *words], cwd=tiers.TOP, text=True)
    lanes = json.loads(printed.partition("\nlanes:")[2].partition("\n")[0])
    assert {test: [LANES[n].marks for n in numbers] for test, numbers in lanes.items() if len(numbers) != 1} == {}
    assert {number for (number,) in lanes.values()} == set(range(len(LANES)))


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["long", "seeds,seed"], "there is no piece 'seed'; the pieces are searches, "),
        (["soak", "--", "-m", "lab"], "-m would replace the markers"),
        (["long", ","], "there is no piece ''"),
        (["soak", "--minutes", "0"], "invalid minutes value: '0'"),
        (["soak", "--minutes", "nan"], "invalid minutes value: 'nan'"),
    ],
)
def test_a_bad_argument_is_refused(capsys, words, reason):
    with pytest.raises(SystemExit, match="2"):
        main(words)
    assert reason in capsys.readouterr().err
