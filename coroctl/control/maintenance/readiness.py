"""Decide what a maintenance makes of a node's obstacles: which it waits for, and which stop a rolling run. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.takeover import FAULTS, LACKS_FOR_VM, obstacles
from coroctl.catalogue.alarms.row import Takeover
from coroctl.catalogue.row import word_for
from coroctl.control.maintenance.steps import Stopped, Wait
from coroctl.model import label

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from coroctl.analysis.takeover import Obstacle
    from coroctl.control.maintenance.steps import Situation
    from coroctl.model import Node, NodeId, Snapshot

READY: Final = "ready"
"""The check whose override lets a maintenance go on although a node cannot take over."""
GRACE_S: Final = 20.0
"""How long a fault may last after the resumption. The host may still be starting."""
REPORT_S: Final = 5.0
"""How long a corolistener that does not report its self-check needs for one."""
RETURN_S: Final = 60.0
"""How long the last VMs may be unable to return. A host that has just booted may still be mounting their storage."""
_CATCHING_UP: Final = frozenset({"lags", "lag-unknown", "stale-copy"})
_SLOW: Final = (Takeover.BARRED, Takeover.BEHIND)
"""These may end by themselves after minutes, for example when a database has been copied."""


def faults(snapshot: Snapshot, node: Node) -> list[Obstacle]:
    """Return what is wrong with a node, beyond what a healthy one goes through after a restart."""
    return [obstacle for obstacle in obstacles(snapshot, node, FAULTS) if not _passes(obstacle)]


def faults_when_empty(situation: Situation, nodeid: NodeId) -> list[Obstacle]:
    """Return the node's faults, and the one that shows once its VMs have left: a lack for one of them."""
    lacks_for_own = any(nodeid in vm.lacking for vm in situation.active_on(nodeid))
    return [*faults(situation.snapshot, situation.node(nodeid)), *([LACKS_FOR_VM] if lacks_for_own else [])]


def described(node: Node, found: Sequence[Obstacle]) -> str:
    return f"{label(node)}: {found[0].text}" if found else ""


def unsettled(snapshot: Snapshot, node: Node) -> str:
    """Return why it is too early to judge the node; empty if it is not."""
    found = [obstacle for obstacle in obstacles(snapshot, node, FAULTS) if _passes(obstacle)]
    if any(fault.kind in _SLOW for fault in faults(snapshot, node)):  # Its copy may never catch up.
        found = [obstacle for obstacle in found if obstacle.code not in _CATCHING_UP]
    return described(node, found)


def _passes(obstacle: Obstacle) -> bool:
    # A resumed node reports its suspension until it has learnt of the change.
    return obstacle.kind in (Takeover.ABSENT, Takeover.PENDING) or obstacle.code in (*_CATCHING_UP, "suspended")


def _not_among(found: Sequence[Obstacle], before: Sequence[Obstacle]) -> list[Obstacle]:
    """Return the faults that are new, or graver than before."""
    return [fault for fault in found if not any(old.code == fault.code and old.kind <= fault.kind for old in before)]


class Comeback:
    """Judges a node that has been resumed."""

    def __init__(self, clock: Callable[[], float], *, is_forced: bool) -> None:
        self._clock = clock
        self._is_forced = is_forced
        self._settled_at: float | None = None

    def why_wait(self, snapshot: Snapshot, node: Node) -> str:
        """Return why its maintenance cannot end yet; empty if it can."""
        if why := unsettled(snapshot, node):
            return why
        if self._settled_at is None:
            self._settled_at = self._clock()
        return self._judge(node, faults(snapshot, node), self._clock() - self._settled_at)

    def _judge(self, node: Node, found: list[Obstacle], waited_s: float) -> str:
        slow = [fault for fault in found if fault.kind in _SLOW]
        if self._is_forced:
            return described(node, slow) if waited_s < GRACE_S else ""
        return f"{described(node, slow)} (--force {READY} goes on without it)" if slow else ""


class LeftAway:
    """Decides when the VMs that cannot return to their node stay where they are."""

    def __init__(self, clock: Callable[[], float], patience_s: float) -> None:
        self._clock = clock
        self._patience_s = patience_s
        self._since: float | None = None
        self.why = ""
        """Which VMs were left, and why; empty if none was."""

    def gives_up(self, why: str) -> bool:
        if self._since is None:
            self._since = self._clock()
        if self._clock() - self._since >= self._patience_s:
            self.why = why
        return bool(self.why)


class AfterUpdate(Comeback):
    """Also raises Stopped if the node has a new fault, since the same update would break the next node, too."""

    def __init__(self, clock: Callable[[], float], before: Sequence[Obstacle] | None, *, is_forced: bool) -> None:
        """`before`: its faults before the update. If they are not known, every fault may come from the update."""
        super().__init__(clock, is_forced=is_forced)
        self._is_known = before is not None
        self._before = before or ()

    def _judge(self, node: Node, found: list[Obstacle], waited_s: float) -> str:
        if node.self_check is None and not node.witness and waited_s < REPORT_S:
            return f"{label(node)} is checking its readiness"
        new = _not_among(found, self._before)
        if why := super()._judge(node, new, waited_s):
            return why
        if waited_s < GRACE_S:  # An old fault gets this time, too: the update may have cured it.
            return described(node, [fault for fault in found if fault in new or fault.kind in _SLOW])
        if not new or self._is_forced:
            return ""
        name = label(node)
        what = "has a new fault" if self._is_known else "cannot take over"
        raise Stopped(
            f"{name} {what} after its update: {new[0].text}. Repair it, or accept that with"
            f" coroctl maintenance {word_for(name)} --end; --force {READY} accepts it for all nodes"
        )


class UpdatedNodes:
    """Keeps judging the nodes that a run has finished: a bad release may show only later, as at a switchover."""

    def __init__(self) -> None:
        self._accepted: dict[NodeId, list[Obstacle]] = {}
        self._faulty_since: float | None = None

    def take_finished(self, snapshot: Snapshot) -> None:
        """Add the nodes that have left the queue, also in an earlier run, and accept the faults that they have now."""
        for node in snapshot.nodes:
            if node.maintenance is None:
                self._accepted.setdefault(node.nodeid, faults(snapshot, node))

    def new_faults(self, situation: Situation, nodeid: NodeId) -> list[Obstacle]:
        """Return what has gone wrong on a finished node since then, unless a switchover explains it."""
        if nodeid not in self._accepted:
            return []
        found = _not_among(faults(situation.snapshot, situation.node(nodeid)), self._accepted[nodeid])
        # A copy can take minutes to follow a new master, and that master's fence device may have been faulty before.
        return [fault for fault in found if fault.kind is not Takeover.BEHIND and fault.code != "cannot-fence"]

    def step(self, situation: Situation, now: float) -> Wait | None:
        """Return None if none of them has a new fault. Raises Stopped if one has, unless that may still pass."""
        for node in situation.snapshot.nodes:
            if new := self.new_faults(situation, node.nodeid):
                return self._wait_or_stop(situation, node, new, now)
        self._faulty_since = None
        return None

    def _wait_or_stop(self, situation: Situation, node: Node, new: list[Obstacle], now: float) -> Wait:
        if self._faulty_since is None:
            self._faulty_since = now
        has_failed = any(fault.kind is Takeover.HAS_FAILED for fault in new)
        if not has_failed and now - self._faulty_since < GRACE_S:
            return Wait(described(node, new))
        fault = f"{label(node)} has a new fault after its update: {new[0].text}"
        if any(other.maintenance for other in situation.snapshot.nodes):
            raise Stopped(f"{fault}. Repair it first: continuing updates the remaining nodes")
        raise Stopped(fault)
