"""As holder: say what a VM waits for if it should run, and neither a recovery nor a failed start explains the wait.

No decision depends on this.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.master import acknowledgement, dead_nodes
from coroctl.decision.vms.state import Holdups
from coroctl.decision.vms.types import WAITS, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import ManagedVm

STALLED_US = 10 * SECOND
"""The reasons are published when the same VMs have waited for so long. A recovery that progresses needs none."""


def note_holdups(ctx: VmStepContext) -> None:
    """Update what the VMs wait for. That is kept while another node leads, since a turn (S6) is too short to stall."""
    if not replication.leads(ctx):
        return
    vms = ctx.inventory.vms.values()
    reasons = {vm.name: why for vm in vms if vm.wanted is Wanted.RUNNING and (why := _find_holdup(ctx, vm))}
    holdups = ctx.master.holdups
    if reasons.keys() != holdups.reasons.keys():
        holdups = Holdups(reasons, ctx.now)
    elif reasons != holdups.reasons:
        holdups = holdups._replace(reasons=reasons)
    if reasons and not holdups.are_stalled and ctx.is_due(holdups.since + STALLED_US):
        holdups = holdups._replace(are_stalled=True)
    if holdups is not ctx.master.holdups:
        ctx.master = ctx.master._replace(holdups=holdups)


def _find_holdup(ctx: VmStepContext, vm: ManagedVm) -> str:
    """Return what the VM waits for; empty if it runs, or if an alarm says that already."""
    if vm.node != NOBODY and vm.node not in ctx.facts.members:
        is_put_off = not dead_nodes.may_recover(ctx)
        return f"{WAITS}a host to be resumed; its node is offline, and is not fenced until then" if is_put_off else ""
    if acknowledgement.holds_up_start(ctx, vm):
        return f"{WAITS}a majority to store the VM inventory; coroctl inventory status shows which replicas are behind"
    unplaced = ctx.master.unplaced.get(vm.name)
    is_explained = vm.node != NOBODY or vm.to != NOBODY or (unplaced is not None and bool(unplaced.why))
    return "" if is_explained else f"{WAITS}a node to finish starting or removing other VMs"
