"""Everything that a recorded release offered to programs is still there."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.compat import RELEASES
from tests.compat.comparison import losses

PATH = "path POSITIONAL_OR_KEYWORD needed"
TITLE = "title POSITIONAL_OR_KEYWORD optional"
OPENED = "opened POSITIONAL_OR_KEYWORD optional"


@pytest.mark.thorough
def test_nothing_has_gone_or_narrowed():
    command = [sys.executable, "-m", "tests.compat", "check"]
    checked = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr
    for release in RELEASES:
        assert f"{release}: 0 of " in checked.stdout


@pytest.mark.parametrize(
    ("old", "wider", "narrower"),
    [
        (True, True, None),
        ("1000", "1000", "2000"),
        ({"range": [5, 9]}, {"range": [2, 9]}, {"range": [6, 10]}),
        ({"accepts": ["a"]}, {"accepts": ["a", "b"]}, {"accepts": ["b"]}),
        ({"needs": ["#1"]}, {"needs": []}, {"needs": ["#1", "--to"]}),
        ({"types": ["str"]}, {"types": ["str"]}, {"types": ["number", "str"]}),
        ({"parameters": [PATH, TITLE]}, {"parameters": [PATH, TITLE, OPENED]}, {"parameters": [PATH, OPENED, TITLE]}),
        ({"parameters": []}, {"parameters": [TITLE]}, {"parameters": [PATH]}),
        ({"parameters": [TITLE]}, {"overloads": [[OPENED], [TITLE]]}, {"overloads": [[OPENED], []]}),
        ({"overloads": [[OPENED], [TITLE]]}, {"overloads": [[TITLE], [OPENED]]}, {"parameters": [TITLE]}),
    ],
)
def test_the_comparison_tells_a_loss_from_a_gain(old, wider, narrower):
    assert losses({"thing": old}, {"thing": wider}) == []
    assert len(losses({"thing": old}, {"thing": narrower})) == 1
