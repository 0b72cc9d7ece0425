"""`make test` lets Hypothesis draw a fifth of its examples. Here it draws all of them."""

from __future__ import annotations

import sys

import pytest

from tests.pythons.quick import run_tests

pytestmark = [pytest.mark.long(piece="repetitions"), pytest.mark.timeout(3600)]


@pytest.mark.hypothesis  # so that the runner does not repeat it with other examples
def test_the_properties_hold_for_all_examples() -> None:
    run_tests(sys.executable, "hypothesis and not long")
