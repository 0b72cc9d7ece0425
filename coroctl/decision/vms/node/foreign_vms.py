"""The managed VMs on this node that it does not own: those that must go (M3), and those that are spared (M9 b).

This module only tells them apart. `local_vms` gives the commands.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms.node import dormant, live_migration, strays
from coroctl.decision.vms.types import Seen

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import Domain, ManagedVm


def to_remove(ctx: VmStepContext) -> list[ManagedVm]:
    """Return the VMs that must leave this node before it acts by the inventory."""
    return [vm for vm, domain in _not_owned(ctx) if not _is_spared(ctx, vm, domain)]


def spared(ctx: VmStepContext) -> set[str]:
    """Return the names of the VMs whose processes stay here, although this node does not own them."""
    return {vm.name for vm, domain in _not_owned(ctx) if _is_spared(ctx, vm, domain)}


def _not_owned(ctx: VmStepContext) -> Iterator[tuple[ManagedVm, Domain]]:
    """Yield managed VMs that are here and not this node's own, except copies that wait for their grant."""
    for domain in (ctx.local.domains or {}).values():
        vm = ctx.inventory.vms.get(domain.name)
        if vm is None or vm.uuid != domain.uuid or vm.node == ctx.instance.node:
            continue
        if not live_migration.is_expected(ctx, vm, domain) and not strays.waits(ctx, domain):
            yield vm, domain


def _is_spared(ctx: VmStepContext, vm: ManagedVm, domain: Domain) -> bool:
    """Return True if this process of another node's VM may be its only one. M8 completes a known stray."""
    return dormant.is_protected(ctx, vm) and domain.seen is not Seen.OFF and not strays.is_kept(ctx, vm.name)


def note_spared(ctx: VmStepContext) -> None:
    """Record the spared VMs, for their warnings. A paused copy may be stale even once this node owns the VM."""
    domains = ctx.local.domains or {}
    still_paused = {
        name
        for name in ctx.local.spared
        if name in ctx.inventory.vms and name in domains and domains[name].seen is Seen.PAUSED
    }
    names = tuple(sorted(spared(ctx) | still_paused))
    if names != ctx.local.spared:
        ctx.local = ctx.local._replace(spared=names)


def has_stale_pause_record(ctx: VmStepContext) -> bool:
    """Return True if the disk has, or is about to get, a record that this node has paused a spared copy."""
    recorded = ctx.local.stored.paused
    if ctx.local.storing:
        recorded |= ctx.local.storing_what.paused
    return bool(recorded) and not recorded.isdisjoint(spared(ctx))
