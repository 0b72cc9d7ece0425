"""A plugin for a pytest that a test starts elsewhere: its exit code tells that test of a safety violation."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.safety import is_violation

if TYPE_CHECKING:
    from collections.abc import Generator

VIOLATED = 70

_violations: list[str] = []


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and call.excinfo and is_violation(call.excinfo.value):
        report.violated = True  # pytest-xdist passes it on to its controller
        item.session.shouldfail = "a safety violation"  # A later test that hangs would hide it.
    return report


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if getattr(report, "violated", False):
        _violations.append(report.nodeid)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _violations:
        session.exitstatus = VIOLATED
