"""The plugin for pytest within the root: nodes run the installed .deb, and the exit code tells of a skipped test."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab import installation

if TYPE_CHECKING:
    from collections.abc import Iterator

SKIPPED = 71

_seen: set[int] = set()


@pytest.fixture(scope="session", autouse=True)
def _nodes_run_the_package() -> Iterator[None]:
    """The lab would otherwise install the checkout over it."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(installation, "layers", tuple)
        yield


def pytest_runtest_logreport(report: pytest.TestReport | pytest.CollectReport) -> None:
    if report.skipped:
        _seen.add(SKIPPED)


pytest_collectreport = pytest_runtest_logreport


def pytest_sessionfinish(session: pytest.Session) -> None:
    if SKIPPED in _seen and not session.testsfailed:
        session.exitstatus = SKIPPED
