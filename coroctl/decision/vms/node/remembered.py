"""The names that a node keeps on its disk: the VMs that it owns, and those that it has paused (M4)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import RememberedVms, StoreRememberedVms

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext

STORE_AGAIN_US = SECOND


def uuids(remembered: RememberedVms) -> dict[str, str]:
    """M12: return the UUIDs of the renamed VMs, which a node without an inventory could not find otherwise.

    They are among the managed names, as NAME/UUID. libvirt allows no slash in a name, so earlier releases ignore them.
    """
    return dict(entry.split("/", 1) for entry in remembered.managed if "/" in entry)


def names(remembered: RememberedVms) -> frozenset[str]:
    return frozenset(entry for entry in remembered.managed if "/" not in entry)


def forget_paused(ctx: VmStepContext, name: str) -> None:
    """Remove the note that corolistener has paused the VM."""
    remembered = ctx.local.remembered
    if name in remembered.paused:
        ctx.local = ctx.local._replace(remembered=remembered._replace(paused=remembered.paused - {name}))


def store_remembered(ctx: VmStepContext) -> None:
    """Store the names on the disk if they have changed. A pause is stored before it is commanded."""
    local = ctx.local
    if replication.caught_up(ctx) and not ctx.facts.suspended:
        own = {vm.name for vm in ctx.inventory.owned(ctx.instance.node)}
        paused = local.remembered.paused - (ctx.inventory.vms.keys() - own)
        renamed = {f"{name}/{domain.uuid}" for name, domain in local.renamed.items() if name in own or name in paused}
        local = local._replace(remembered=RememberedVms(frozenset(own | renamed), paused))
        ctx.local = local
    if local.storing or local.remembered == local.stored or not ctx.is_due(local.store_again_at):
        return
    number = ctx.number()
    ctx.local = local._replace(storing=number, storing_what=local.remembered)
    ctx.do(StoreRememberedVms(number, local.remembered))


def remembered_stored(ctx: VmStepContext, number: int, *, well: bool) -> None:
    """Record that the names are stored, or must be stored again."""
    local = ctx.local
    if number != local.storing:
        return
    if well:
        ctx.local = local._replace(storing=0, stored=local.storing_what)
    else:
        ctx.local = local._replace(storing=0, store_again_at=ctx.now + STORE_AGAIN_US)
