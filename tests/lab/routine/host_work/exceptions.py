"""The harm that the judge accepts, and why. Whatever is not listed here fails the test."""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import NamedTuple

from tests.lab.routine.host_work.step import Complaint, Harm


class AcceptedHarm(NamedTuple):
    site: str
    step: str
    """Like `site`, a pattern for names, as in the shell."""
    harms: tuple[Harm, ...]
    reason: str


EXCEPTIONS = (
    AcceptedHarm(
        "*",
        "restart systemd-journald-dev-log.socket",
        (Harm.FAILED,),
        "systemd refuses to start a socket whose service is running. The cluster must bear the stopped socket.",
    ),
    AcceptedHarm(
        "samba",
        "lose the paths to the disk",
        (Harm.WRONG_ANSWER, Harm.OUTAGE, Harm.KILLED),
        "This is a fault. Samba reports I/O errors until it is noticed, and a failed service is killed.",
    ),
)


def find_reason(site: str, complaint: Complaint) -> str:
    """Return why the complaint is accepted, or "" if it is not."""
    for row in EXCEPTIONS:
        if fnmatchcase(site, row.site) and fnmatchcase(complaint.step, row.step) and complaint.harm in row.harms:
            return row.reason
    return ""
