"""`make test` lets Hypothesis draw a fifth of its examples. Here it draws all of them."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.runner.tiers import TOP

pytestmark = [pytest.mark.long(piece="repetitions"), pytest.mark.timeout(3600)]


def test_the_properties_hold_for_all_examples() -> None:
    pytest_ = [sys.executable, "-m", "pytest", "-q", "-n", "2", "-p", "no:cacheprovider", "-m", "hypothesis"]
    assert subprocess.run(["setpriv", "--pdeathsig", "TERM", *pytest_], cwd=TOP, check=False).returncode == 0
