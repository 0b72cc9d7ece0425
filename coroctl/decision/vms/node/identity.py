"""Which of the hypervisor's VMs is a managed one (M12): the one with its UUID, whatever virsh has done to it.

This module notices renames, and `undefined_vms` removed definitions. `local_vms` gives the commands.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms import replication
from coroctl.decision.vms.node import remembered
from coroctl.decision.vms.types import REPORTS_MAX, UNKNOWN_COUNT, Alias, Notice, Seen

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.decision.vms.state import LocalVms, VmStepContext
    from coroctl.decision.vms.types import Domain, ManagedVm

MAY_RUN = frozenset({Seen.RUNNING, Seen.UNKNOWN})
SILENT_RIVAL = (
    "it is not started, because a node that is now unreachable was running its UUID under another name; only if that"
    " copy has stopped, start it with virsh"
)


def domain_of(ctx: VmStepContext, vm: ManagedVm) -> Domain | None:
    """Return the VM as the hypervisor shows it, under any name; None if it does not show it."""
    return find_domain(ctx.local.domains or {}, vm)


def known_as(ctx: VmStepContext, name: str) -> Domain | None:
    """Return the VM that this node remembers by that name. It need not be in the inventory."""
    return ctx.local.renamed.get(name) or (ctx.local.domains or {}).get(name)


def find_domain(domains: Mapping[str, Domain], vm: ManagedVm) -> Domain | None:
    """Return the one of these domains that has the VM's UUID; None if there is none."""
    named = domains.get(vm.name)
    if named is not None and named.uuid == vm.uuid:
        return named
    return next((domain for domain in domains.values() if domain.uuid == vm.uuid), None)


# Other names


def note_renamed(ctx: VmStepContext) -> None:
    """Record the managed VMs that are here under another name. During an outage of libvirt, the last record stands."""
    if ctx.local.domains is None:
        return
    uuids = remembered.uuids(ctx.local.remembered) | {name: vm.uuid for name, vm in ctx.inventory.vms.items()}
    unknown = {domain.uuid: domain for name, domain in ctx.local.domains.items() if uuids.get(name) != domain.uuid}
    renamed = {name: unknown[uuid] for name, uuid in uuids.items() if uuid in unknown}
    if renamed != ctx.local.renamed:
        ctx.local = ctx.local._replace(renamed=renamed)


def aliases(local: LocalVms) -> tuple[Alias, ...]:
    """Return the renamed VMs for a heartbeat. Those that run come first, because they keep others from starting."""
    found = [Alias(name, domain.seen) for name, domain in sorted(local.renamed.items())]
    return tuple(sorted(found, key=lambda alias: alias.seen not in MAY_RUN)[:REPORTS_MAX])


def note_rivals(ctx: VmStepContext) -> None:
    """Record for each own VM that is off the node that may run its UUID under another name.

    A node that falls silent keeps its VMs (M5), so the record lasts until that node withdraws it.
    """
    heard = replication.heard(ctx)
    # A daemon that has not listed its VMs yet withdraws nothing.
    informed = {node for node, fact in heard.items() if fact.vm_status.running != UNKNOWN_COUNT}
    rivals = {name: node for name, node in ctx.local.rivals.items() if node not in informed}
    for node, fact in heard.items():
        rivals |= {alias.name: node for alias in fact.vm_status.aliases if alias.seen in MAY_RUN}
    rivals = {name: node for name, node in rivals.items() if _is_own_and_off(ctx, name)}
    silent = tuple(sorted(name for name, node in rivals.items() if node not in heard))
    if (rivals, silent) != (ctx.local.rivals, ctx.local.silent_rivals):
        ctx.local = ctx.local._replace(rivals=rivals, silent_rivals=silent)


def _is_own_and_off(ctx: VmStepContext, name: str) -> bool:
    vm = ctx.inventory.vms.get(name)
    if vm is None or vm.node != ctx.instance.node:
        return False
    domain = domain_of(ctx, vm)
    return domain is None or domain.seen is Seen.OFF


def runs_elsewhere(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if another node has the VM's UUID under another name, and that copy may be running."""
    return vm.name in ctx.local.rivals and ctx.instance.mutation_flags.alias_is_not_started


def notices(local: LocalVms) -> list[Notice]:
    renamed = [Notice(name, _renamed_text(domain)) for name, domain in sorted(local.renamed.items())]
    return [*renamed, *(Notice(name, SILENT_RIVAL) for name in local.silent_rivals)]


def _renamed_text(domain: Domain) -> str:
    return (
        f"libvirt has its UUID under the name {domain.name}; to keep that name, run coroctl vm forget, and adopt it"
        " under the new name; otherwise rename it back, or undefine it"
    )
