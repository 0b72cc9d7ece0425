"""Migrations that nobody has requested, such as `virsh migrate` (M8): what the owner and the target make of them.

The owner does not start the VM again, and the target pauses it. That is the state in which a requested migration ends,
so the master makes the request afterwards, and `live_migration` completes it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.node import dormant
from coroctl.decision.vms.state import Stray
from coroctl.decision.vms.types import NOTHING, Domain, ManagedVm, Report, Seen

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext

KEPT_US = 10 * SECOND
"""A stray for which no request comes within this time is destroyed."""
MISSING_US = KEPT_US + 5 * SECOND
AFTER_FAILURE_US = 10 * SECOND
"""A VM that leaves this soon after a requested migration has failed is taken to have left by that migration."""
MISSING = (
    "it was migrated away, and no node has taken it over; only if it runs nowhere, start it with virsh on its node,"
    " or with coroctl vm move VM NODE --force elsewhere"
)


def watch(ctx: VmStepContext) -> None:
    """Note which VMs have come or gone without a request. Only valid if this node has caught up."""
    local = ctx.local
    strays = {}
    left_since = {name: local.left_since.get(name, ctx.now) for name in renamed_and_left(ctx)}
    for name, domain in (local.domains or {}).items():
        if not (domain.left or domain.migrated or name in local.strays):
            continue
        vm = ctx.inventory.vms.get(name)
        if vm is None or vm.uuid != domain.uuid:
            continue
        if vm.node != ctx.instance.node:
            if (stray := stray_of(ctx, vm, domain)) is not None:
                strays[name] = stray
        elif domain.left and vm.to == NOBODY:
            left_since[name] = local.left_since.get(name, ctx.now)
    missing = tuple(name for name, since in sorted(left_since.items()) if ctx.is_due(since + MISSING_US))
    if (strays, left_since, missing) != (local.strays, local.left_since, local.missing):
        ctx.local = local._replace(strays=strays, left_since=left_since, missing=missing)


# The owner


def renamed_and_left(ctx: VmStepContext) -> list[str]:
    """Return this node's own VMs that were migrated away under another name (M12)."""
    left = (ctx.inventory.vms.get(name) for name, domain in ctx.local.renamed.items() if domain.left)
    return [vm.name for vm in left if vm is not None and vm.node == ctx.instance.node]


def may_run_elsewhere(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """M8 (a): return True if this node's own VM must not be started, because it was migrated away."""
    if vm.name not in ctx.local.left_since or not ctx.instance.mutation_flags.left_is_not_started:
        return False
    failed = ctx.local.departures.get(vm.name)
    if failed is None or not failed.stayed or vm.name not in ctx.local.missing:
        return True
    target = replication.heard(ctx).get(failed.to)
    is_later = ctx.local.left_since[vm.name] > failed.failed_at + AFTER_FAILURE_US
    return is_later or target is None or target.vm_status.obeys < vm.grant


# The target


def stray_of(ctx: VmStepContext, vm: ManagedVm, domain: Domain) -> Stray | None:
    """M8 (b): return what is known of another node's VM that is here; None if it is no stray."""
    if vm.name not in ctx.local.strays and dormant.is_protected(ctx, vm):
        return None  # M9 (b): it may have come before the adoption, and then no report "left" would end its pause.
    known = ctx.local.strays.get(vm.name, Stray(vm.node, ctx.now))
    if not domain.migrated and not (vm.name in ctx.local.strays and is_paused(domain)):
        return None
    released = (vm.node, vm.seen, vm.seen_on) == (NOBODY, Seen.LEFT, known.owner)
    has_its_owner = known.owner != NOBODY and (vm.node == known.owner or released)
    return known if has_its_owner and not ctx.is_due(known.since + KEPT_US) else known._replace(expired=True)


def is_paused(domain: Domain) -> bool:
    return domain.seen is Seen.PAUSED and not domain.arriving


def is_kept(ctx: VmStepContext, name: str) -> bool:
    """Return True if the VM is a stray that may still be granted to this node."""
    known = ctx.local.strays.get(name)
    return known is not None and not known.expired


def waits(ctx: VmStepContext, domain: Domain) -> bool:
    """Return True if the VM is such a stray, and has been paused."""
    return is_kept(ctx, domain.name) and is_paused(domain)


def reports(ctx: VmStepContext) -> list[Report]:
    """Return a report of each paused stray for which the master has requested nothing yet."""
    found = ((ctx.inventory.vms.get(name), (ctx.local.domains or {}).get(name)) for name in ctx.local.strays)
    return [
        Report(vm.name, vm.grant, Seen.PAUSED)
        for vm, domain in found
        if vm is not None and domain is not None and vm.live == NOTHING and waits(ctx, domain)
    ]


# The holder


def is_followed(vm: ManagedVm, report: Report) -> bool:
    """M8 (c): return True if this report, of a node that is not the owner, leads to a request for a migration."""
    is_off = vm.node != NOBODY and (vm.seen, vm.seen_on) == (Seen.OFF, vm.node)
    return is_off and vm.to == NOBODY and report == Report(vm.name, vm.grant, Seen.PAUSED)
