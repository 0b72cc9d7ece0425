"""As holder: adopt a VM (M9), also in the place of a managed one that was rebuilt under its name (M12 d)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import LogEvent, ReadDomain
from coroctl.decision.vms.master import acknowledgement, forgetting, other_copies, requests
from coroctl.decision.vms.node import undefined_vms
from coroctl.decision.vms.types import Adopted, ManagedVm, Seen, Stop, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.events import DomainRead, VmRequest
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import VmStatus
    from coroctl.model import NodeId

NAME_IS_TAKEN = "a different VM of that name is already managed"


def begin_adoption(ctx: VmStepContext, request: VmRequest, known: ManagedVm | None) -> None:
    """Ask the node that has the VM for its definition, and the other nodes whether they have a process of it."""
    is_elsewhere = known is not None and known.node not in (request.node, NOBODY)
    if known is not None and is_elsewhere and not may_replace(known, request.node, _owner_status(ctx, known)):
        requests.refuse(ctx, request, f"a VM of that name is managed, and node {known.node} has it")
    elif requests.vm_status_of(ctx, request.node) is None:
        requests.refuse(ctx, request, "that node is unreachable from the master")
    elif acknowledgement.is_left_behind(ctx, request.node):
        requests.refuse(ctx, request, requests.NOT_STORING)
    else:
        others = other_copies.nodes_to_ask(ctx.facts, ctx.instance.node, request.node)
        ctx.do(ReadDomain(requests.inquire(ctx, request), request.node, request.name, others))


def may_replace(known: ManagedVm, node: NodeId, owner_status: VmStatus | None) -> bool:
    """M12 (d): return True if a VM with that one's name and another UUID, found on `node`, may take its place.

    The managed VM must be gone from its owner. Otherwise a mere namesake would end the protection of a live guest.
    """
    if owner_status is None:
        return False
    if undefined_vms.reported_code(owner_status, known):
        return True
    # A host has one VM of each name, so its own can only have been renamed or removed.
    return undefined_vms.has_had(node, known) and known.node == node and not requests.has_alias(owner_status, known)


def _owner_status(ctx: VmStepContext, vm: ManagedVm) -> VmStatus | None:
    return requests.vm_status_of(ctx, vm.node)


def take_reading(ctx: VmStepContext, event: DomainRead) -> None:
    """Adopt the VM whose definition has been read, in the state that it is in."""
    inquiry = requests.taken(ctx, event.number)
    if inquiry is None:
        return
    request = inquiry.request
    known = ctx.inventory.vms.get(request.name)
    same = known if known is not None and known.uuid == event.domain.uuid else None
    if not replication.leads(ctx):
        requests.refuse(ctx, request, "the master has changed")
    elif why := _find_conflict(ctx, request.node, known, event) or _find_risk(ctx, request.node, same, event):
        requests.refuse(ctx, request, why)
    elif known is same:
        _store_adoption(ctx, request, make_row(same, request.node, event))
    else:
        forgetting.begin(ctx, request, successor=make_row(None, request.node, event))


def _find_conflict(ctx: VmStepContext, node: NodeId, known: ManagedVm | None, found: DomainRead) -> str:
    """Return why the managed VM of that name stands in the way of the adoption; empty if it does not."""
    if known is None:
        return ""
    if known.uuid == found.domain.uuid:
        return "" if known.node == node else NAME_IS_TAKEN
    return "" if may_replace(known, node, _owner_status(ctx, known)) else NAME_IS_TAKEN


def _find_risk(ctx: VmStepContext, node: NodeId, known: ManagedVm | None, found: DomainRead) -> str:
    """M9 (a): return why an adoption on that node could cost a guest on another one; empty if it could not."""
    if former_name := other_copies.other_name(ctx.inventory, found.domain):
        return f"its UUID is already managed as {former_name}; forget that first"
    if not other_copies.are_at_risk(known) or not ctx.instance.mutation_flags.adoption_asks_other_nodes:
        return ""
    return other_copies.objection(other_copies.from_answers(ctx.facts, node, found))


def make_row(known: ManagedVm | None, node: NodeId, found: DomainRead) -> ManagedVm:
    """Return the inventory's row for a VM that has been read. A repeated adoption withdraws no stop request."""
    domain = found.domain
    vm = known or ManagedVm(domain.name, domain.uuid, found.xml, node, Wanted.OFF, domain.seen, node)
    vm = vm._replace(xml=found.xml, memory_mib=found.memory_mib)
    if vm.is_stopping:
        return vm
    if domain.seen is not Seen.OFF:
        return vm._replace(wanted=Wanted.RUNNING, stop=Stop.NONE)
    # A VM that was wanted running does not become dormant again.
    return vm._replace(wanted=Wanted.OFF, stop=Stop.DONE) if vm.wanted is Wanted.RUNNING else vm


def replace_vm(ctx: VmStepContext, request: VmRequest, former: ManagedVm, successor: ManagedVm, remark: str) -> None:
    """Adopt a VM in the place of another, whose definition is in a file by now (M11). `remark` says where."""
    if former.uuid == successor.uuid or not may_replace(former, successor.node, _owner_status(ctx, former)):
        requests.refuse(ctx, request, "the managed VM of that name has changed meanwhile")
        return
    ctx.log(LogEvent.FORGOTTEN, former.name, former.node, remark)
    _store_adoption(ctx, request, successor, f"it replaces the VM with UUID {former.uuid}; {remark}")


def _store_adoption(ctx: VmStepContext, request: VmRequest, vm: ManagedVm, remark: str = "") -> None:
    requests.wait(ctx, request, replication.make(ctx, Adopted(vm), request.actor), remark)
    ctx.log(LogEvent.ADOPTED, request.name, request.node)


def refuse_unread(ctx: VmStepContext, number: int, why: str) -> None:
    """Refuse an adoption: the VM is not there, or its node did not answer."""
    inquiry = requests.taken(ctx, number)
    if inquiry is not None:
        requests.refuse(ctx, inquiry.request, why)
