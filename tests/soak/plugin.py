"""The soak's side within pytest: leaves out what has passed, and writes a line of JSON for each step of the run.

``--soak FOLDER`` names the folder with both files. Only processes that run tests write, pytest-xdist's controller not.
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.safety import is_violation

if TYPE_CHECKING:
    from collections.abc import Generator

LEFT_OUT = "left-out.json"
STEPS = "steps.jsonl"

_REPORTS = pytest.StashKey[list[pytest.TestReport]]()
_PASSED_BEFORE = pytest.StashKey[int]()
_uncollected: list[str] = []


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--soak", type=Path, help="the folder of this run of the soak")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    passed = set(json.loads((config.getoption("soak") / LEFT_OUT).read_text()))
    config.stash[_PASSED_BEFORE] = sum(item.nodeid in passed for item in items)
    items[:] = [item for item in items if item.nodeid not in passed]


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        _uncollected.append(f"{report.nodeid}\n{report.longreprtext}")


def pytest_collection_finish(session: pytest.Session) -> None:
    tests = [item.nodeid for item in session.items]
    passed_before = session.config.stash.get(_PASSED_BEFORE, 0)
    _write(session.config, step="collected", tests=tests, passed_before=passed_before, errors=_uncollected)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> None:
    _write(item.config, step="began", test=item.nodeid)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    reports = item.stash.setdefault(_REPORTS, [])
    reports.append(report)
    if report.failed and call.excinfo and is_violation(call.excinfo.value):
        _write(item.config, step="violated", test=item.nodeid, report=_text(reports))  # the teardown may never end
    if call.when == "teardown":
        outcome = _outcome(reports)
        seconds = sum(one.duration for one in reports)
        _write(item.config, step="ended", test=item.nodeid, outcome=outcome, seconds=seconds, report=_text(reports))
        reports.clear()
    return report


def _outcome(reports: list[pytest.TestReport]) -> str:
    outcomes = {one.outcome for one in reports}
    return next(outcome for outcome in ("failed", "skipped", "passed") if outcome in outcomes)


def _text(reports: list[pytest.TestReport]) -> str:
    """Return why the test has not passed. For a failure, add what it and its fixtures printed, each section once."""
    reasons = [one.longreprtext for one in reports if not one.passed]
    sections = dict(section for one in reports for section in one.sections) if _outcome(reports) == "failed" else {}
    return "\n".join([*reasons, *(f"-------- {title}\n{text}" for title, text in sections.items())])


def _write(config: pytest.Config, **fields: object) -> None:
    """Append in one call, so that the lines of several processes do not mix."""
    handle = os.open(config.getoption("soak") / STEPS, os.O_WRONLY | os.O_APPEND)
    try:
        os.write(handle, f"{json.dumps(fields)}\n".encode())
    finally:
        os.close(handle)
