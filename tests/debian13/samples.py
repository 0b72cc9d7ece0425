"""A test of each outcome, which test_root.py runs in the root."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.safety import must_hold


def test_passes() -> None:
    assert Path("/etc/debian_version").read_text().startswith("13.")


def test_is_skipped() -> None:
    pytest.skip("on purpose")


def test_fails() -> None:
    pytest.fail("on purpose")


def test_violates() -> None:
    must_hold(False, "on purpose")
