"""Changed definitions and notices travel in the fields that earlier releases know."""

from __future__ import annotations

from coroctl.daemon.peers.codec import decode
from coroctl.daemon.peers.wire_format import VM_STATUS
from coroctl.decision.vms.types import Notice, Position, Report, Seen, VmStatus, shortened

GRANT = Position(3, 7)


def test_they_come_back_as_they_were_sent() -> None:
    reports = (Report("a", GRANT, Seen.FAILED, given_up=True, why="locked", redefined=True),)
    notices = (Notice("b", shortened("ü" * 300)), Notice("c", "locked", unplaced=True, retry_s=1_800_000_000))
    status = VmStatus(reports=reports, notices=notices)
    assert decode(VM_STATUS, VM_STATUS.write(status)) == status


def test_on_the_wire_they_are_reports_that_match_no_grant_and_no_migration() -> None:
    sent = VmStatus(reports=(Report("a", GRANT, Seen.RUNNING, redefined=True),), notices=(Notice("b", "text"),))
    as_reports = (
        Report("a", GRANT, Seen.RUNNING, stayed=Position(0, 1)),
        Report("b", Position(0, 1), Seen.UNKNOWN, why="text"),
    )
    assert VM_STATUS.write(sent) == VM_STATUS.write(VmStatus(reports=as_reports))
