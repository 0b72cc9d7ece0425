"""Live migrations (M6): when an owner begins one, what it reports, and which copies a target keeps or resumes.

A live migration only copies. The source is the owner, and remains it until it has reported that the VM has left. The
target has a paused copy that no node may run before the grant. So P2 depends on M1 and M2 alone: whatever is lost,
frozen or restarted on the way, at most the owner's process executes. The second question is whether a copy is up to
date. It is resumed only if the owner has reported, after the copying, that the VM runs there no more; otherwise the
owner may have gone on, and written to disks in a way that the older copy does not know. vm-rules.md has both
arguments in full.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.settings import SECOND
from coroctl.decision.vms.actions import LogEvent
from coroctl.decision.vms.node import definitions, dormant, strays
from coroctl.decision.vms.state import OutgoingMigration
from coroctl.decision.vms.types import NOTHING, Domain, ManagedVm, Seen, Wanted, shortened

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.model import NodeId

READY_US = 10 * SECOND
"""A target that does not obey the request within this time gets nothing."""


def under_way(vm: ManagedVm) -> bool:
    """Return True if the VM's owner is to let it go by live migration."""
    return vm.live > NOTHING and vm.node != NOBODY


# The owner


def departs(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if the VM is to migrate now: every later holder knows the request (M6 b), and it has not failed."""
    if vm.live == NOTHING or vm.live > ctx.replica.acknowledged:
        return False
    known = ctx.local.departures.get(vm.name)
    if known is None or known.live != vm.live:
        known = OutgoingMigration(vm.live, ctx.now, to=vm.to)
        ctx.local = ctx.local._replace(departures={**ctx.local.departures, vm.name: known})
    return not known.stayed


def waits(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if the target or the inventory is not ready yet. After READY_US the migration has failed."""
    if not is_ready(ctx, vm):
        why = f"node {vm.to} is unreachable, or does not follow the inventory"
    elif definitions.differs(ctx, vm):
        why = "the master has not stored its changed definition"
    else:
        return False
    if not may_wait(ctx, vm):
        stay(ctx, vm.name, why)
    return True


def may_wait(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if the migration was asked for less than READY_US ago."""
    known = ctx.local.departures.get(vm.name)
    return known is not None and not ctx.is_due(known.since + READY_US)


def is_ready(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """M6 (b): return True if the target obeys the request; so nothing of an earlier attempt is left there."""
    fact = ctx.facts.nodes.get(vm.to)
    return fact is not None and fact.heard and fact.vm_status.obeys >= vm.live


def stay(ctx: VmStepContext, name: str, why: str) -> None:
    """M6 (c): record that the migration has failed and why; it is not tried again for this request."""
    known = ctx.local.departures.get(name)
    if known is not None and not known.stayed:
        failed = known._replace(stayed=shortened(why) or "for an unknown reason", failed_at=ctx.now)
        ctx.local = ctx.local._replace(departures={**ctx.local.departures, name: failed})
        ctx.log(LogEvent.STAYED, name, detail=failed.stayed)


def stayed(ctx: VmStepContext, vm: ManagedVm) -> str:
    """Return why the VM stays, for the report to the holder; empty if its migration has not failed."""
    known = ctx.local.departures.get(vm.name)
    return known.stayed if known is not None and known.live == vm.live else ""


def has_left(vm: ManagedVm, domain: Domain | None) -> bool:
    """Return True if the VM is off here because it was migrated as requested."""
    return domain is not None and domain.left and vm.live > NOTHING


def is_stuck(vm: ManagedVm, domain: Domain | None) -> bool:
    """Return True if a migration has left the VM paused on its source. Only valid while it has no command under way."""
    return domain is not None and domain.arriving and vm.live > NOTHING


# The target


def expect(ctx: VmStepContext) -> None:
    """Note which VMs are to come before they come. A copy that is here already is an old one, or a stray (M8)."""
    asked = {
        one.name: one
        for one in ctx.inventory.vms.values()
        if one.to == ctx.instance.node and one.live > NOTHING and one.node != ctx.instance.node
    }
    expected = {name: live for name, live in ctx.local.expected.items() if name in asked and asked[name].live == live}
    for name, vm in asked.items():
        domain = (ctx.local.domains or {}).get(name)
        if domain is None or domain.seen is Seen.OFF or domain.arriving or strays.waits(ctx, domain):
            expected[name] = vm.live
    if expected != ctx.local.expected:
        ctx.local = ctx.local._replace(expected=expected)


def is_expected(ctx: VmStepContext, vm: ManagedVm, domain: Domain) -> bool:
    """Return True if the copy is to be resumed here, once its owner has reported that the VM has left."""
    asked = vm.live > NOTHING and vm.to == ctx.instance.node and ctx.local.expected.get(vm.name) == vm.live
    return asked and domain.seen is Seen.PAUSED and (vm.node != NOBODY or vm.seen is Seen.LEFT)


def is_leftover(ctx: VmStepContext, vm: ManagedVm, domain: Domain | None) -> bool:
    """Return True if this node's own VM was here before its grant: as a migration's paused copy, or only defined.

    That is so if this node has not reported on the VM since it became the owner: then neither corolistener nor an
    operator has paused it, and its definition may be older than the inventory's (M7).
    """
    if domain is None or domain.seen not in (Seen.PAUSED, Seen.OFF) or vm.name in ctx.local.remembered.paused:
        return False
    if domain.seen is Seen.PAUSED and not domain.arriving and dormant.is_protected(ctx, vm):
        return False  # M9 (b): it may be the only copy. It stays paused, like one that an operator has paused.
    is_defined_for_this_grant = ctx.local.defined.get(vm.name) == vm.grant
    return vm.seen_on != ctx.instance.node and not is_defined_for_this_grant


def arrived(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """M6 (d): return True if the leftover is the copy that the former owner has reported as left."""
    return vm.seen is Seen.LEFT or not ctx.instance.mutation_flags.leftover_is_destroyed


# The holder


def may_be_live(vm: ManagedVm, node: NodeId, *, migrates: bool, cold: bool) -> bool:
    """M6 (a): return True if a move can be live: the VM runs, as its owner has reported under this grant."""
    runs = (vm.seen, vm.seen_on) == (Seen.RUNNING, vm.node)
    return migrates and not cold and runs and node != vm.node and not vm.is_stopping


def is_in_doubt(vm: ManagedVm) -> bool:
    """Return True if the VM may be running, although its owner has not said so. A move would have to be cold."""
    if vm.node == NOBODY or vm.is_stopping or vm.seen is Seen.FAILED:
        return False
    is_unreported = vm.seen_on != vm.node and (vm.wanted is Wanted.RUNNING or vm.seen is Seen.LEFT)
    return vm.seen is Seen.UNKNOWN or is_unreported
