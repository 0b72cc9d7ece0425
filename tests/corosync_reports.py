"""What corosync 3.1 reports to the daemons of three nodes when node 1's corosync is restarted, killed or reloaded.

The reports were recorded on a lab. `tests/lab/test_corosync_reports.py` holds the real corosync to them, and
`tests/sim/test_corosync_reports.py` the simulated one. Repetitions of a report are left out.
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable

WHOLE = "1 2 3, quorate"
GONE = "gone"


class Recording(NamedTuple):
    command: str
    """The lab test runs this command on node 1."""
    fault: str
    """This line of a scenario does the same in the simulator."""
    own: tuple[str, ...]
    others: tuple[str, ...]


_RETURNS = (WHOLE, GONE, "1, not quorate", WHOLE)
RECORDINGS = {
    "restart": Recording(
        "systemctl restart corosync", "corosync-restart 1 for=2", _RETURNS, (WHOLE, "2 3, quorate", WHOLE)
    ),
    "kill": Recording("systemctl kill --signal=KILL corosync", "corosync-restart 1 kill for=2", _RETURNS, (WHOLE,)),
    "reload": Recording("corosync-cfgtool -R", "copy 1 1", (WHOLE,), (WHOLE,)),
}


def drop_repetitions(reports: Iterable[str]) -> tuple[str, ...]:
    return tuple(report for report, _ in groupby(reports))
