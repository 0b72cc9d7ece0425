"""A failed test on a real cluster shows what its nodes have logged meanwhile."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import plans
from tests.lab.evidence import events, journals, stamp
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Generator

_BEGAN = pytest.StashKey[float]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """The labs are still up: they go when the test's fixtures do."""
    report = yield
    began = item.stash.setdefault(_BEGAN, call.start)
    if report.failed:
        labs = [Lab(plan) for plan in plans() if plan.owner == this_process()]
        mark = f"{stamp(call.start)} ======== the test's {call.when} begins"
        report.sections.append(("Events of the cluster's nodes during this test", events(labs, began, mark)))
        report.sections.append(("Journals of the cluster's nodes during this test", journals(labs, began)))
    return report
