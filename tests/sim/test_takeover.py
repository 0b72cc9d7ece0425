"""How long nobody answers (P5), as distributions."""

from __future__ import annotations

import pytest

from tests.schedules.takeover_times import distributions


@pytest.mark.thorough
@pytest.mark.parametrize("runs", [1, *(pytest.param(runs, marks=pytest.mark.long(piece="seeds")) for runs in (7, 25))])
def test_takeover_times(runs: int) -> None:
    killed, quick, handed = distributions(runs)
    print(killed, quick, handed, sep="\n")
    assert killed.median < 2200
    assert killed.most < 2300
    assert quick.median < 750
    assert quick.most < 800
    assert handed.most < 60
