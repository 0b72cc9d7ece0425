"""Describe the progress of ``vm stop`` and ``vm start``, until every VM that they concern is off, or runs."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.control.vm_answers import with_names
from coroctl.control.vm_progress import NAMED, VmProgress, is_up
from coroctl.decision.vms.types import NOTICES_MAX, WAITS
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.analysis.vms import VmList, VmView
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import NodeId, VmNotice

EXPLAINED = 3
"""The most VMs whose state or failure a report describes. It only names the others."""


class VmPowerProgress(VmProgress):
    """A VM's row may be older than the request. It counts once it shows what the request has asked for."""

    failed = "failed"
    stale_s = 2.0

    def __init__(
        self,
        operation: OperationRequest,
        names: Mapping[NodeId, str],
        before: VmList | None,
        preflight: PreflightResult,
    ) -> None:
        self._is_stop = operation.action is ChangeKind.VM_STOP
        self._wanted = "off" if self._is_stop else "running"
        self._has_baseline = before is not None and before.known
        self._in_force: set[str] = set()
        """The VMs that have been seen with the requested wanted state."""
        self._fewest_pending: int | None = None
        self._holdups = {holdup.node: holdup.why for holdup in preflight.holdups}
        self._outdated = {vm.name: vm for vm in (before.vms if before else ()) if self._may_go_down(vm)}
        """The VMs whose last report, "running", says nothing about a start, each as it was before the request."""
        super().__init__(operation, names, before, preflight.vm_stop_s)

    def take(self, latest: VmList | None) -> list[str]:
        if latest is not None:
            same = {vm.name for vm in latest.vms if is_up(vm) and vm.node == self._outdated.get(vm.name, vm).node}
            self._outdated = {name: vm for name, vm in self._outdated.items() if name in same}
            self._concerned |= {vm.name for vm in latest.vms if self._is_meant(vm)}
            if latest.position != self._position:
                self._in_force |= {vm.name for vm in latest.vms if vm.wanted == self._wanted}
        return super().take(latest)

    def under_way(self) -> bool:
        """Whether another VM has got there since the last call, or one must finish its live migration first."""
        pending = self._pending()
        has_advanced = self._fewest_pending is None or len(pending) < self._fewest_pending
        if has_advanced:
            self._fewest_pending = len(pending)
        return has_advanced or any(vm.live for vm in pending)

    def is_in_vain(self) -> bool:
        """Return True if waiting would not show the outcome for any of the remaining VMs."""
        pending = self._pending()
        return bool(pending) and all(self._postponement(vm) for vm in pending)

    def missing(self) -> str:
        if self._latest is None or not self._latest.position:
            return "this node's corolistener does not report the outcome"
        if self._operation.vm and self._operation.vm not in self._vms():
            return f"{self._operation.vm} is not in the inventory of this node"
        return _summary({vm.name: self._failure_of(vm) or self._not_yet(vm) for vm in self._pending()})

    def failure(self) -> str:
        """Return why the remaining VMs will not get there now; empty while one still may, or if none has failed."""
        failures = {vm.name: self._failure_of(vm) or self._postponement(vm) for vm in self._pending()}
        if not all(failures.values()) or not any(map(self._failure_of, self._pending())):
            return ""
        retried = [vm.name for vm in self._pending() if vm.wanted == "running" and vm.node is None]
        if not retried:
            return _summary(failures)
        name = shlex.quote(retried[0]) if len(retried) == 1 else "NAME"
        return f"{_summary(failures)}. The cluster keeps trying; to repair the VM, run coroctl vm stop {name}"

    def _is_meant(self, vm: VmView) -> bool:
        if not self._operation.all_vms:
            return vm.name == self._operation.vm
        if vm.deleted:
            return False
        if self._is_stop:
            return vm.wanted == "running" or vm.stopping or vm.seen == "running"
        # Without an earlier list, the VMs that the request has started cannot be told from the others.
        return vm.stopped_with_all or (vm.wanted == "running" and not self._has_baseline)

    def _pending(self) -> list[VmView]:
        return [vm for name, vm in sorted(self._vms().items()) if name in self._concerned and not self._is_done(vm)]

    def _is_done(self, vm: VmView) -> bool:
        if vm.wanted != self._wanted:
            return False
        if self._is_stop:
            return not vm.stopping and vm.node is not None and (vm.seen, vm.seen_on) == ("off", vm.node)
        return is_up(vm) and vm.name not in self._outdated

    def _may_go_down(self, vm: VmView) -> bool:
        """An owner reports nothing while it shuts a guest down, and may boot it again without a report in between."""
        return not self._is_stop and is_up(vm) and (vm.stopping or vm.node in self._holdups)

    def _not_yet(self, vm: VmView) -> str:
        return self._postponement(vm) or f"{vm.name} is not {self._wanted} yet: {self._state(vm)}"

    def _postponement(self, vm: VmView) -> str:
        """Return what must happen before the VM gets there, if the command does not wait for that."""
        if vm.node is not None and vm.node in self._holdups:
            return f"the request for {vm.name} is only stored, because {self._holdups[vm.node]}"
        if vm.name in self._outdated:
            then = "a shutdown that has begun is completed, and the guest then boots again"
            return f"{vm.name} may still be shutting down on {self._node(vm.node)}: {then}"
        return ""

    def _failure_of(self, vm: VmView) -> str:
        """Return why waiting for the VM is in vain; empty if it is not. After a failure, the other nodes try first."""
        if vm.name not in self._in_force or self._latest is None:
            return ""
        if vm.wanted != self._wanted:
            return f"{vm.name} was {'started' if self._is_stop else 'stopped'} again meanwhile: see coroctl events"
        if vm.node is not None:
            return ""
        what = f"{vm.name} is off, but no node has it defined" if self._is_stop else f"{vm.name} does not run"
        waits = [notice for notice in self._latest.notices if _is_failure(notice)]
        if why := next((notice.text for notice in waits if notice.machine == vm.name), ""):
            return f"{what}: {with_names(why, self._names)}"
        # The master's heartbeats have no room for further reasons.
        if len(waits) >= NOTICES_MAX and vm.failed_on:
            return f"{what}: it failed on {listed(map(self._node, vm.failed_on))}; see coroctl vms on the master"
        return ""

    def _state(self, vm: VmView) -> str:
        if vm.name in self._outdated:
            return f"last reported as running on {self._node(vm.node)}"
        if vm.stopping and vm.node is not None and (vm.seen, vm.seen_on) == ("running", vm.node):
            return f"{self._node(vm.node)} is asked to shut it down"
        return super()._state(vm)


def _is_failure(notice: VmNotice) -> bool:
    """Return True if the notice says why no node could start or define its VM. A mere wait may end at any moment."""
    return (notice.unplaced or bool(notice.retry_s)) and not notice.text.startswith(WAITS)


def _summary(sentences: Mapping[str, str]) -> str:
    """Join the sentences about the first VMs, and name the other VMs."""
    parts = list(sentences.values())[:EXPLAINED]
    if others := list(sentences)[EXPLAINED:]:
        parts.append(f"likewise {listed(others, NAMED)}")
    return "; ".join(parts)
