"""A plugin for a pytest that a test starts elsewhere: its exit code tells that test of a safety violation."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.safety import is_violation

if TYPE_CHECKING:
    from collections.abc import Generator

VIOLATED = 70

_SEEN = pytest.StashKey[bool]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and call.excinfo and is_violation(call.excinfo.value):
        item.session.stash[_SEEN] = True
        item.session.shouldfail = "a safety violation"  # A later test that hangs would hide it.
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _SEEN in session.stash:
        session.exitstatus = VIOLATED
