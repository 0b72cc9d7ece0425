"""Dormant VMs (M9 b): those that were adopted while off, and have not been started since.

A process of such a VM on another node may be the only copy of a guest, which an adoption has overlooked.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms.types import NOTHING, Seen, Stop, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import ManagedVm

SPARED = (
    "this copy predates the VM's adoption on another node; do not start another, nor resume this one if another has"
    " run; to manage it, run coroctl vm forget, and then coroctl vm adopt on this node"
)


def is_dormant(vm: ManagedVm) -> bool:
    """Return True if the inventory knows of no copy that runs, or that corolistener would start or resume."""
    # PAUSED and UNKNOWN prove no other copy: libvirt shows a start that is about to fail as paused.
    is_reported_running = vm.seen in (Seen.RUNNING, Seen.LEFT)
    # M6 (b) needs a target that has removed every earlier copy.
    migrates = vm.live > NOTHING
    # A VM that was stopped has run under management, so any other copy is older than the disks.
    was_never_wanted = vm.wanted is Wanted.OFF and vm.stop is Stop.NONE
    return was_never_wanted and not is_reported_running and not migrates


def is_protected(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if no process of the VM may be destroyed."""
    return is_dormant(vm) and ctx.instance.mutation_flags.dormant_copy_is_spared
