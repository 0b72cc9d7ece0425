"""What a node reports of its own VMs where the inventory differs (M2 a, M6 c), and how many of them have a process."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms.node import definitions, dormant, foreign_vms, live_migration, strays
from coroctl.decision.vms.node.local_vms import LIVE, domain_of, owned
from coroctl.decision.vms.types import (
    NOTICES_MAX,
    REPORTS_MAX,
    UNKNOWN_COUNT,
    ManagedVm,
    Notice,
    Report,
    Seen,
    shortened,
)

if TYPE_CHECKING:
    from coroctl.decision.vms.state import LocalVms, MasterState, VmStepContext


def reports(ctx: VmStepContext) -> tuple[Report, ...]:
    """Return reports of strays, and of own VMs for which the inventory says otherwise, REPORTS_MAX at most.

    Those that only report a changed definition come last, as the least urgent.
    """
    found = [*strays.reports(ctx), *(report for vm in owned(ctx) if (report := report_of(ctx, vm)) is not None)]
    return tuple(sorted(found, key=lambda one: one.redefined and not one.given_up)[:REPORTS_MAX])


def report_of(ctx: VmStepContext, vm: ManagedVm) -> Report | None:
    """Return the report of one VM; None if there is nothing to report."""
    released = ctx.local.given_up.get(vm.name)
    if released is not None:
        # A live migration has taken the definition along, and the guest is silent until it is granted.
        redefined = released.seen is not Seen.LEFT and definitions.differs(ctx, vm)
        return Report(vm.name, vm.grant, released.seen, given_up=True, why=released.why, redefined=redefined)
    domain = domain_of(ctx, vm)
    if vm.name in ctx.local.commands or live_migration.is_leftover(ctx, vm, domain):
        return None
    if ctx.local.domains is None and vm.seen_on != ctx.instance.node:
        return None  # there may be a leftover, which is only recognized until the first report
    seen, why = seen_of(ctx, vm), live_migration.stayed(ctx, vm)
    if why and not live_migration.is_stuck(vm, domain):
        return Report(vm.name, vm.grant, seen, stayed=vm.live, why=why)
    if (seen, ctx.instance.node) != (vm.seen, vm.seen_on):
        return Report(vm.name, vm.grant, seen)
    return Report(vm.name, vm.grant, seen, redefined=True) if definitions.differs(ctx, vm) else None


def notices(master: MasterState, local: LocalVms) -> list[Notice]:
    """Return this node's notices about VMs, the worst first."""
    waiting = sorted((name, one) for name, one in master.unplaced.items() if one.why)
    unplaced = (Notice(name, one.why, unplaced=True, retry_s=one.retry_s) for name, one in waiting)
    missing = (Notice(name, strays.MISSING) for name in local.missing)
    spared = (Notice(name, dormant.SPARED) for name in local.spared)
    return [*unplaced, *missing, *spared, *local.warnings]


def first_notices(ctx: VmStepContext, room: int) -> tuple[Notice, ...]:
    """Return the notices for a heartbeat that has room for so many."""
    first = notices(ctx.master, ctx.local)[: min(room, NOTICES_MAX)]
    return tuple(one._replace(text=shortened(one.text)) for one in first)


def seen_of(ctx: VmStepContext, vm: ManagedVm) -> Seen:
    """Return the state of the VM as this node's hypervisor shows it; UNKNOWN if the hypervisor cannot be asked."""
    if ctx.local.domains is None:
        return Seen.UNKNOWN
    domain = domain_of(ctx, vm)
    return domain.seen if domain is not None else Seen.OFF


def processes(ctx: VmStepContext) -> int:
    """Return the number of managed VMs that have a process here; -1 if the hypervisor cannot be asked."""
    if ctx.local.domains is None:
        return UNKNOWN_COUNT
    # M9 (b): no other node is given a spared copy's VM to run, so the watchdog need not reset this one for it.
    known = ctx.inventory.vms.keys() - foreign_vms.spared(ctx)
    names = ctx.local.remembered.managed
    return sum(
        1
        for domain in ctx.local.domains.values()
        if domain.seen in LIVE and (domain.name in known or domain.name in names)
    )
