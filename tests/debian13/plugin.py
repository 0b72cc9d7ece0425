"""The plugin for pytest within the root: nodes run the installed .deb, and the exit code tells more than pytest's."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab import installation
from tests.safety import is_violation

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

VIOLATED = 70
SKIPPED = 71

_seen: set[int] = set()


@pytest.fixture(scope="session", autouse=True)
def _nodes_run_the_package() -> Iterator[None]:
    """The lab would otherwise install the checkout over it."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(installation, "layers", tuple)
        yield


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and call.excinfo and is_violation(call.excinfo.value):
        _seen.add(VIOLATED)
        item.session.shouldfail = "a safety violation"  # A later test that hangs would hide it.
    return report


def pytest_runtest_logreport(report: pytest.TestReport | pytest.CollectReport) -> None:
    if report.skipped:
        _seen.add(SKIPPED)


pytest_collectreport = pytest_runtest_logreport


def pytest_sessionfinish(session: pytest.Session) -> None:
    if VIOLATED in _seen:
        session.exitstatus = VIOLATED
    elif SKIPPED in _seen and not session.testsfailed:
        session.exitstatus = SKIPPED
