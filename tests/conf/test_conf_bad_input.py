"""Every case of the bad-input list gets a clear message with line and reason, soon, and nothing unprintable."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from coroctl.conf.files import SIZE_MAX
from coroctl.conf.lint import FINDINGS_MAX, lint
from tests.conf.cases import CASES, HERE, Case
from tests.conf.junk import JUNK, Junk
from tests.conf.samples import GOOD, PACEMAKER, PROXMOX

if TYPE_CHECKING:
    from collections.abc import Callable

FILE = "corosync.conf"


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_bad_input(case: Case, record_property: Callable[[str, object], None]) -> None:
    findings = lint(case.data, FILE, case.facts)
    found = [finding for finding in findings if finding.code == case.code and finding.line == case.line]
    assert found, [str(finding) for finding in findings]
    matching = [finding for finding in found if case.text in f"{finding.message} ({finding.hint})"]
    assert matching, [str(finding) for finding in found]
    assert matching[0].severity.value == case.severity
    assert str(matching[0]).isprintable()
    record_property("bad input", f"{case.name:<36} {matching[0]}")


def test_names_of_cases_are_unique() -> None:
    names = [case.name for case in CASES]
    assert len(names) == len(set(names))


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_one_fault_makes_few_findings(case: Case) -> None:
    assert len(lint(case.data, FILE, case.facts)) <= 6


@pytest.mark.parametrize("data", [GOOD, PROXMOX, PACEMAKER], ids=["ours", "proxmox", "pacemaker"])
def test_good_file_is_quiet(data: bytes) -> None:
    assert lint(data) == ()


def test_a_missing_virtual_ip_is_reported_unless_the_cluster_only_runs_vms() -> None:
    with_service = GOOD.replace(b"  cloud_ip: 10.0.0.100\n", b"").replace(
        b"    prio:", b"    replication: on\n    prio:"
    )
    assert [finding.code for finding in lint(with_service)] == ["no-cloud-ip"]
    assert not lint(with_service.replace(b"  service: vmmgr.service\n", b""))


def test_good_file_is_quiet_on_its_own_node() -> None:
    assert lint(GOOD, FILE, HERE) == ()


def marked(number: int) -> tuple[pytest.MarkDecorator, ...]:
    """Each kind takes a second or two: one in sixteen is for the soak, the others for the long tier."""
    return (pytest.mark.long(piece="repetitions"),) if number % 16 else ()


@pytest.mark.parametrize(
    "junk", [pytest.param(junk, marks=marked(number), id=junk.name) for number, junk in enumerate(JUNK)]
)
@pytest.mark.thorough
def test_the_largest_file_of_junk_is_judged_soon(junk: Junk) -> None:
    data = junk.data()
    assert SIZE_MAX * 0.98 < len(data) <= SIZE_MAX
    start = time.process_time()
    findings = lint(data, FILE, HERE)
    assert time.process_time() - start < 30  # 1 on an idle machine; minutes if each line looked at all others
    assert 0 < len(findings) <= FINDINGS_MAX
    assert max(len(str(finding)) for finding in findings) < 1000


def test_a_key_given_many_times_makes_a_short_message() -> None:
    messages = {finding.code: finding.message for finding in lint(b"system {\n" + b"sched_rr: no\n" * 31 + b"}\n")}
    lines = ", ".join(map(str, range(3, 23)))
    assert messages["key-twice"] == f"key 'sched_rr' is given again in line {lines} and 10 more; the last wins"
