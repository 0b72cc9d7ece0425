"""Describe the progress of a change about VMs, as a corolistener reports it: released, assigned, running."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.analysis.vms import VmList, VmView
    from coroctl.control.config_progress import NodeReport
    from coroctl.control.operations import OperationRequest
    from coroctl.model import NodeId

SETTLE_S = 30.0
"""The wait is this much longer than a guest may take to shut down, so that it sees what follows a forced stop."""
NAMED = 9
"""The most parts of a list of VMs."""


class VmProgress:
    """The progress of a change, updated by `take`."""

    failed = "withdrawn"
    """The report's verdict if `failure` returns a reason."""
    stale_s = 0.0
    """For so long after the answer, a `failure` may still be one from before the request."""

    def __init__(
        self, operation: OperationRequest, names: Mapping[NodeId, str], before: VmList | None, stop_s: float
    ) -> None:
        """`before`: the VMs before the request; None if the daemon has not reported them. `stop_s`: ``vm_stop_s``."""
        self.settle_s = stop_s + SETTLE_S
        self._operation = operation
        self._names = names
        self._latest = before
        self._concerned = frozenset(name for name, one in self._vms().items() if self._is_meant(one))
        """The VMs that the change concerns; for confirm-dead, those that the node had and that should run."""
        self._before = self._states()
        self._position = self._where()
        """The newest inventory operation before the change: until there is a newer one, `stayed` is outdated."""
        self._departing: VmView | None = None
        """The VM as it was first seen on its way to the target of this move."""

    def take(self, latest: VmList | None) -> list[str]:
        """Return what is new in the list, in words."""
        self._latest = latest or self._latest
        now, before = self._states(), self._before
        self._before = now
        known = self._vms().get(self._operation.vm)
        if self._departing is None and known is not None and known.moving_to == self._operation.node:
            self._departing = known
        return [f"{name}: {state}" for name, state in sorted(now.items()) if before.get(name) != state]

    def under_way(self) -> bool:
        """Whether the VM is being copied. A live migration always ends by itself, whether it succeeds or not."""
        known = self._vms().get(self._operation.vm)
        return self._operation.action is ChangeKind.VM_MOVE and known is not None and known.live

    def failure(self) -> str:
        """Return why an accepted move was withdrawn; empty if it has not."""
        known = self._vms().get(self._operation.vm)
        if self._operation.action is not ChangeKind.VM_MOVE or known is None or self._where() == self._position:
            return ""
        # Without a change of owner since, the VM has not merely returned from a target that could not start it.
        is_cancelled = self._departing is not None and self._departing.last_move == known.last_move
        why = known.stayed or ("the move was cancelled" if is_cancelled else "")
        return f"{known.name} was not moved from {self._node(known.node)}: {why}" if why and not known.moving_to else ""

    def is_in_vain(self) -> bool:
        """Return True if waiting cannot show more, because the target of a move has failed to start the VM."""
        known, target = self._vms().get(self._operation.vm), self._operation.node
        if self._operation.action is not ChangeKind.VM_MOVE or known is None or self._where() == self._position:
            return False
        return target in known.failed_on and target not in (known.node, known.moving_to)

    def missing(self) -> str:
        """Return what has not happened yet; empty if everything has, or if this node cannot see it."""
        if self._latest is None:
            return "this node's corolistener does not report the outcome"
        if not self._latest.position:
            return ""
        known = self._vms().get(self._operation.vm)
        if self._operation.action is ChangeKind.CONFIRM_DEAD:
            return self._not_recovered()
        if self._operation.action is ChangeKind.VM_FORGET:
            return "" if known is None else f"{self._operation.vm} is still in the inventory of this node"
        if known is None:
            return f"{self._operation.vm} is not in the inventory of this node yet"
        return self._not_moved(known) if self._operation.action is ChangeKind.VM_MOVE else ""

    def nodes(self, *, made: bool) -> tuple[NodeReport, ...]:  # noqa: ARG002 - as ConfigProgress has it
        return ()

    def _node(self, node: NodeId | None) -> str:
        return (node and self._names.get(node)) or f"node {node}"

    def _vms(self) -> dict[str, VmView]:
        return {one.name: one for one in self._latest.vms} if self._latest else {}

    def _is_meant(self, one: VmView) -> bool:
        if self._operation.action is ChangeKind.CONFIRM_DEAD:
            return one.node == self._operation.node and one.wanted == "running"
        return one.name == self._operation.vm

    def _where(self) -> str:
        """Return the newest inventory operation that this node knows."""
        return self._latest.position if self._latest else ""

    def _states(self) -> dict[str, str]:
        names = self._concerned | {self._operation.vm}
        return {name: self._state(one) for name, one in self._vms().items() if name in names}

    def _state(self, one: VmView) -> str:
        if one.moving_to and one.live:
            return self._on_its_way(one)
        if one.moving_to:
            return f"{self._node(one.node)} is asked to hand it over to {self._node(one.moving_to)}"
        if one.node is None:
            return "no node has it"
        if one.seen_on != one.node:
            return f"given to {self._node(one.node)}"
        is_unmoved = one.stayed and self._operation.action is ChangeKind.VM_MOVE
        stays = f", and stays there: {one.stayed}" if is_unmoved else ""
        return f"{one.seen} on {self._node(one.node)}{stays}"

    def _on_its_way(self, one: VmView) -> str:
        to = self._node(one.moving_to)
        if one.node is None:
            return f"has left {self._node(one.seen_on)}, and waits for {to}"
        return f"{one.seen} on {self._node(one.node)}, on its way to {to}, live"

    def _not_moved(self, one: VmView) -> str:
        if one.node == self._operation.node and (one.wanted == "off" or is_up(one)):
            return ""
        if self.is_in_vain():
            target = self._node(self._operation.node)
            return f"the start of {one.name} has failed on {target}: see coroctl events and coroctl vms"
        return f"{one.name} does not run on {self._node(self._operation.node)} yet: {self._state(one)}"

    def _not_recovered(self) -> str:
        """List the VMs that do not run elsewhere yet. The last report about the dead node itself is outdated."""
        known = {name: one for name, one in self._vms().items() if name in self._concerned}
        left = sorted(name for name, one in known.items() if one.node == self._operation.node or not is_up(one))
        return f"not running again yet: {listed(left, NAMED)}" if left else ""


def is_up(one: VmView) -> bool:
    return bool(one.node and one.seen == "running" and one.seen_on == one.node)
