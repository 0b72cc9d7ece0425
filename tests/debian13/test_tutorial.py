"""docs/guide/tutorial.md on Debian 13."""

from __future__ import annotations

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="debian13"), pytest.mark.timeout(3600)]


def test_the_tutorial_works_as_printed(on_debian_13) -> None:
    on_debian_13("tests/lab/setting_up/test_tutorial.py")
