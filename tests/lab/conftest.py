"""A failed test on a real cluster shows what its nodes have logged meanwhile."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import plans
from tests.lab.evidence import events, journals, stamp
from tests.lab.lab import Lab
from tests.safety import is_violation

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
        whole = call.excinfo is not None and is_violation(call.excinfo.value)  # It may lie minutes back.
        boot_s = call.start - time.time() + time.clock_gettime(time.CLOCK_BOOTTIME)
        mark = f"{stamp(call.start)} ======== the test's {call.when} begins, at {boot_s:.3f} on the checker's clock"
        logs = {"Events": events(labs, began, mark, whole=whole), "Journals": journals(labs, began, whole=whole)}
        report.sections += [(f"{kind} of the cluster's nodes during this test", text) for kind, text in logs.items()]
    return report
