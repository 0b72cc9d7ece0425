"""Put the old master back into the election after a handover has failed. Blocks, and prints nothing.

These are ordinary changes, so the daemons guard the lease and the disk as always (docs/internals/planned-work.md).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from coroctl.changes import ChangeKind
from coroctl.control.operations import OperationRequest
from coroctl.control.preflight import FORECAST
from coroctl.errors import CoroctlError
from coroctl.model import named, rank

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.control.access.interface import Changes
    from coroctl.control.change import Report, Step
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import NodeId, Snapshot
    from coroctl.sources.corolistener.client import Clock

RETRY_S: Final = 0.5
INSIST_S: Final = 60.0
"""How long the change is requested again. That outlasts a failover, and another operator's change."""


class NotTakenBack(CoroctlError):
    """The old master is not back in the election."""


def may_take_back(operation: OperationRequest, preflight: PreflightResult) -> bool:
    """Return True if the change hands the role over by a priority. A suspension stays, since it was asked for."""
    return operation.action in (ChangeKind.PROMOTE, ChangeKind.PRIORITY) and preflight.may_move


@dataclass(frozen=True)
class Reversal:
    """The way back from a `promote` or a `priority` whose old master cannot unmount its disk."""

    changes: Changes
    read_snapshot: Callable[[], Snapshot | None]
    clock: Clock
    before: Snapshot
    old_master: NodeId

    def carry_out(self, changed: NodeId, stuck: Report, tell: Callable[[str], object]) -> Report:
        """Let the old master serve again, and return the report of both changes. `changed` has the new priority."""
        tell(f"{stuck.why}; taking the switchover back")
        try:
            back = insist_on_change(
                self.changes,
                self.choose_change(changed),
                self._review,
                lambda step: tell(step.text),
                self.clock.now,
                partial(self.clock.wait, []),
            )
        except NotTakenBack as error:
            why = f"{stuck.why}. The switchover was NOT taken back: {error}"
            return stuck._replace(why=why, nodes=(), about_master=False, advice="See coroctl check")
        report = stuck._replace(why=f"{stuck.why}, so the switchover was taken back", about_master=back is not None)
        report = report._replace(nodes=back.nodes if back else ())
        return report._replace(advice="Free the disk, and try again" if report.master else "See coroctl check")

    def choose_change(self, changed: NodeId) -> OperationRequest:
        """Return the change after which the old master ranks first: the former priority, if that is enough."""
        now = self.read_snapshot() or self.before
        node = self.before.node(changed)
        if node is not None and node.prio is not None:
            priorities = {host.nodeid: host.prio for host in now.nodes if not host.suspended} | {changed: node.prio}
            if max(priorities, key=lambda nodeid: rank(priorities[nodeid], nodeid)) == self.old_master:
                return OperationRequest(ChangeKind.PRIORITY, changed, node.prio)
        return OperationRequest(ChangeKind.PROMOTE, self.old_master)

    def _review(self, found: PreflightResult) -> PreflightResult:
        # The disk may have come free, and the successor must not be interrupted. If it gets the lease after this, the
        # request is refused, since it names the term of the preflight.
        now = self.read_snapshot()
        lease = now.mastership.lease if now and now.mastership else None
        if lease is not None and lease.holder != self.old_master:
            raise NotTakenBack(f"{named(self.before, lease.holder)} has the lease by now")
        return found._replace(loses=None, gains=self.old_master)  # So the report waits until the old master serves.


def insist_on_change(
    changes: Changes,
    operation: OperationRequest,
    review: Callable[[PreflightResult], PreflightResult],
    on_step: Callable[[Step], object],
    clock: Callable[[], float],
    pause: Callable[[float], object],
) -> Report | None:
    """Ask until a lease holder accepts, and return its report; None if there is nothing to do. Raises NotTakenBack.

    Only the safety checks count, since the old master may be the only node that can serve. `review` gets each
    preflight, and returns the one to go by, or raises NotTakenBack.
    """
    end = clock() + INSIST_S
    while True:
        try:
            found = changes.preflight(operation)
        except CoroctlError as error:
            why = str(error)
        else:
            found = review(found)
            force = frozenset(check.name for check in found.checks if not check.safety)
            why = "; ".join(check.reason for check in found.failing(force))
            if not why:
                if found.nothing:
                    return None
                needed = frozenset({FORECAST, *(check.name for check in found.failing(()))}) & force
                report = changes.carry_out(operation._replace(force=needed), found, on_step)
                if report.verdict in ("ok", "failed"):
                    return report
                why = report.why
        if clock() >= end:
            raise NotTakenBack(why)
        pause(RETRY_S)
