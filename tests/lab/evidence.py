"""What the nodes of labs have logged, for the report of a failed test."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

from coroctl.errors import LabError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from tests.lab.lab import Lab

_MOST = 200
"""Lines: the last ones are nearest to the failure."""
_UNITS = [f"--unit={name}" for name in ("corosync", "corolistener", "corolistener-guard", "coroctl-drill", "slow-line")]
_JOURNAL_S = 10


def events(labs: Iterable[Lab], since: float, *marks: str, whole: bool = False) -> str:
    """Return the events of all nodes by time. Each of `marks` is a further line that begins with a `stamp`."""
    lines = [line for lab in labs for name in lab.names for line in lab.log(name) if line >= stamp(since)]
    return "\n".join(_last(sorted([*lines, *marks]), whole=whole))


def journals(labs: Iterable[Lab], since: float, *, whole: bool = False) -> str:
    """Return each node's journal. Unlike the events, it has tracebacks, the guard's kills and corosync's stalls."""
    return "\n".join(f"{name}:\n{_journal(lab, name, since, whole=whole)}" for lab in labs for name in lab.names)


def _journal(lab: Lab, name: str, since: float, *, whole: bool) -> str:
    command = ("journalctl", "--utc", "--output=short-precise", f"--since=@{int(since)}", *_UNITS)
    try:
        return "\n".join(_last(lab.run(name, *command, timeout_s=_JOURNAL_S).splitlines(), whole=whole))
    except LabError as error:
        return f"no journal: {error}"


def _last(lines: list[str], *, whole: bool) -> list[str]:
    return lines if whole else lines[-_MOST:]


def stamp(moment: float) -> str:
    return datetime.fromtimestamp(moment, UTC).isoformat(timespec="milliseconds")
