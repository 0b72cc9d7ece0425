"""Routine work on a healthy cluster of ordinary hosts causes no failover, no false alarm, and no alarm that stays."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from tests.lab.evidence import stamp
from tests.lab.routine import web_site
from tests.lab.routine.jobs import JOBS
from tests.lab.routine.monitor import Monitor
from tests.lab.routine.web_site import MASTER, NEXT, PORT, term
from tests.lab.visitor import Visitor

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lab.fixtures import MakeLab

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(900)]

ALARM_ENDS_S = 30


def test_routine_work_leaves_the_master_alone(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = web_site.set_up(make_lab, tmp_path)
    false_alarms, failed_requests = {}, {}
    with Visitor(lab, port=PORT, timeout_s=4) as visitor, Monitor(lab) as monitor:
        monitor.wait_green(NEXT, 90)
        lab.until(lambda: "promote" in web_site.take_pages(lab), 30, "the hook to run")
        monitor.take()
        first_term = lab.until(lambda: term(lab), 30, "the lease")
        for job in JOBS:
            name, failed_before = job.do.__name__, len(visitor.failed)
            print(stamp(time.time()), name)
            job.do(lab)
            visitor.wait_served()
            monitor.wait_green(NEXT, ALARM_ENDS_S)
            alarms, failed = monitor.take() | web_site.take_pages(lab), visitor.failed[failed_before:]
            print(f"    failed requests: {len(failed)}; alarms: {alarms}")
            assert (visitor.servers, term(lab)) == ([MASTER], first_term), f"{name} has caused a failover"
            false_alarms |= {(name, code): text for code, text in alarms.items() if code not in job.may_raise}
            if failed and not job.interrupts:
                failed_requests[name] = failed
    assert not false_alarms
    assert not failed_requests
