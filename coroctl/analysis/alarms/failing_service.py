"""Find that no node serves because the service fails. The election's current step only follows from that. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.analysis.alarms.corolistener import FAILED_AS_MASTER
from coroctl.analysis.alarms.work import is_early
from coroctl.analysis.takeover import obstacles
from coroctl.catalogue.alarms.failover import ELECTION_STEPS
from coroctl.catalogue.alarms.row import Takeover

if TYPE_CHECKING:
    from collections.abc import Sequence

    from coroctl.model import Snapshot

_VACANCIES: Final = (*ELECTION_STEPS, "master.none-may/suspended")
_OTHER_CAUSES: Final = frozenset({Takeover.ABSENT, Takeover.EXCLUDED, Takeover.BARRED})
_JUST_FAILED: Final = ("promotion-failed", "handed-over")
"""A node is barred for these reasons in the seconds after it has stepped down (S6, L13)."""


def standing_failure(snapshot: Snapshot, findings: Sequence[Finding], now: float) -> list[Finding]:
    """Return the failure of the service, if it is why the `findings` have no master."""
    mastership = snapshot.mastership
    vacancy = next((finding for finding in findings if finding.key in _VACANCIES), None)
    if mastership is None or vacancy is None:
        return []
    failures = {finding.node: finding for finding in findings if finding.key in FAILED_AS_MASTER}
    hosts = [node for node in snapshot.nodes if not node.witness and node.prio != 0]
    available = [node for node in hosts if not obstacles(snapshot, node, _OTHER_CAUSES)]
    failed = [node for node in available if node.nodeid in failures]
    if not failed:
        return []
    # A failure may be long repaired. Without one of these signs, it would be blamed for the loss of another master.
    just_failed = [node for node in failed if node.barred in _JUST_FAILED]
    is_planned = any(work.kind == "switchover" for work in mastership.work)
    # Without a successor that starts, this node may just have been cut off, and still count the others as available.
    is_only_cause = vacancy.key == "manager" and available == hosts and not is_planned
    keeps_failing = failed == available and not is_early(vacancy, snapshot, now)
    if not (failed == hosts or just_failed or is_only_cause or keeps_failing):
        return []
    first = failed[0].nodeid
    # That node's failure may be weeks old. While all nodes take turns, however, the advice must not keep changing.
    if just_failed and failed != hosts:
        first = just_failed[0].nodeid
    failure = found(
        "manager.fails-everywhere" if failed == hosts else "manager.failed/vacant",
        first,
        nodes=[node.nodeid for node in failed],
        other=vacancy.node,  # so that it also explains the step of a holder that is no candidate
        detail=failures[first].fields["detail"],
        journal=mastership.journal_command or "coroctl events",
    )
    return [failure]
