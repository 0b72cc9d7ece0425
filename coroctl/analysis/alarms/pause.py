"""Report a pause, in the place of the alarms about the service that it covers. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.model import Snapshot

if TYPE_CHECKING:
    from collections.abc import Iterable

DOWN: Final = "manager.down-in-pause"
_UNREACHABLE: Final = ("manager.unreachable", "manager.unreachable/own")
_OF_THE_SERVICE: Final = (
    "manager.failed",
    "manager.unreachable",
    "manager.unserved-address",
    "manager.commits-wait",
    "failover.node-check",
    "failover.replica-position",
)
"""On the master, the alarms with these codes follow from a service that is down."""


def allowing_for_pause(snapshot: Snapshot, every: Iterable[Finding]) -> list[Finding]:
    """Return the findings, and that of a pause. The service is down if the master says so, or no probe reaches it."""
    findings = list(every)
    pause = snapshot.mastership.pause if snapshot.mastership else None
    master = snapshot.master
    if pause is None or master is None:
        return findings
    fields = {"by": pause.by, "purpose": pause.reason, "until": pause.until}
    problem = pause.problem
    for finding in findings:
        if finding.key in _UNREACHABLE:
            problem = problem or "no other node reaches it"
        elif finding.key == "manager.failed/node-check":
            problem = problem or "node_check fails"
    paused = found("manager.paused", master, **fields)
    if not problem:
        return [paused, *findings]
    others = (
        finding for finding in findings if finding.node != master or finding.key.split("/")[0] not in _OF_THE_SERVICE
    )
    # The outage has a code of its own, so that `check --ignore manager.paused` does not hide it.
    return [found(DOWN, master, detail=problem, **fields), paused, *others]
