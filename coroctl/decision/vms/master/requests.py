"""As holder: operators' requests about VMs, owners' reports, and the steps that the lease core asks for.

Every request gets one answer (I4): refused before its operation is made, ok when that is acknowledged, else unknown.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import operator_requests
from coroctl.decision.actions import Step
from coroctl.decision.lease_types import NOBODY
from coroctl.decision.operator_requests import ChangeKind, Verdict
from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import Answer, LogEvent, StepDone, StepFailed
from coroctl.decision.vms.master import acknowledgement, adoption, dead_nodes, forgetting, wanted_state
from coroctl.decision.vms.master.acknowledgement import PATIENCE_US
from coroctl.decision.vms.node import identity, live_migration, local_vms, reports, undefined_vms, watchdog
from coroctl.decision.vms.state import Inquiry, Waiting
from coroctl.decision.vms.types import (
    EMPTY,
    NOTHING,
    REPORTS_MAX,
    Granted,
    ManagedVm,
    MoveRequested,
    Position,
    Seen,
    VmStatus,
)

if TYPE_CHECKING:
    from coroctl.decision.vms.events import VmRequest
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.model import NodeId

STEP_US = 30 * SECOND
"""A promotion does not wait longer for its inventory."""
PAUSE_US = 10 * SECOND
REMEMBERED = 256
NOT_STORING = "that node does not store the VM inventory; its disk may be full"
CLOSED = "that node is in maintenance"
"""Only new moves are refused: one that is under way may have its only copy there."""


# Requests


def requested(ctx: VmStepContext, request: VmRequest) -> None:
    """Take in an operator's request. One that is known already has no second effect."""
    master = ctx.master
    under_way = [
        *(waiting.request for waiting in master.waiting),
        *(inquiry.request for inquiry in master.reading),
        *(forgetting.request for forgetting in master.forgetting),
        *master.confirming,
        *(unopened for unopened, _ in master.unopened),
    ]
    if any(other.id == request.id for other in under_way):
        return
    known = next((answer for answer in master.answered if answer.id == request.id), None)
    if known is not None:
        ctx.do(Answer(request.origin, known))
        return
    if not ctx.facts.may_lead:
        refuse(ctx, request, "there is no master")
    elif master.opened or (request.verb is ChangeKind.CONFIRM_DEAD and request.node in ctx.facts.unreleased):
        begin(ctx, request)
    else:
        ctx.master = master._replace(unopened=(*master.unopened, (request, ctx.now)))


def refuse(ctx: VmStepContext, request: VmRequest, why: str) -> None:
    """Answer a request as refused: nothing was changed."""
    end(ctx, request, Verdict.REFUSED, why)


def end(ctx: VmStepContext, request: VmRequest, verdict: Verdict, why: str = "") -> None:
    """Give a request its one answer."""
    answer = operator_requests.Answer(request.id, verdict, why)
    ctx.master = ctx.master._replace(answered=(*ctx.master.answered, answer)[-REMEMBERED:])
    ctx.do(Answer(request.origin, answer))


def begin(ctx: VmStepContext, request: VmRequest) -> None:
    """Refuse a request, or make its operation."""
    known = ctx.inventory.vms.get(request.name)
    if request.verb is ChangeKind.CONFIRM_DEAD:
        dead_nodes.confirm(ctx, request)
    elif request.verb is ChangeKind.VM_ADOPT:
        adoption.begin_adoption(ctx, request, known)
    elif request.is_for_all and request.verb is ChangeKind.VM_STOP:
        wanted_state.stop_all(ctx, request)
    elif request.is_for_all:
        wanted_state.start_all(ctx, request)
    elif known is None:
        refuse(ctx, request, "no such VM is managed")
    elif request.verb is ChangeKind.VM_FORGET:
        forgetting.begin(ctx, request)
    elif request.verb is ChangeKind.VM_MOVE:
        move(ctx, request, known)
    elif request.verb is ChangeKind.VM_STOP:
        wanted_state.stop(ctx, request, known)
    elif request.verb is ChangeKind.VM_START:
        wanted_state.start(ctx, request, known)
    else:
        refuse(ctx, request, "the master does not support this request")


def wait(ctx: VmStepContext, request: VmRequest, position: Position, remark: str = "") -> None:
    """Keep a request until its operation is acknowledged."""
    ctx.master = ctx.master._replace(waiting=(*ctx.master.waiting, Waiting(request, position, ctx.now, remark)))


def inquire(ctx: VmStepContext, request: VmRequest) -> int:
    """Keep a request while other nodes are asked. Return the number for that action."""
    number = ctx.number()
    ctx.master = ctx.master._replace(reading=(*ctx.master.reading, Inquiry(number, request)))
    return number


def move(ctx: VmStepContext, request: VmRequest, vm: ManagedVm) -> None:
    """Ask the VM's owner to give it up for the target; a VM without an owner is then granted to the target."""
    if cancels_move(vm, request.node):
        wait(ctx, request, replication.make(ctx, MoveRequested(vm.name, NOBODY), request.actor))
        return
    why = CLOSED if ctx.facts.is_closed(request.node) else unfit(ctx, request.node, vm)
    why = why or immovable(vm, vm_status_of(ctx, vm.node), may_be_cold=request.cold or not ctx.facts.migrates)
    if why:
        refuse(ctx, request, why)
    else:
        live = live_migration.may_be_live(vm, request.node, migrates=ctx.facts.migrates, cold=request.cold)
        wait(ctx, request, replication.make(ctx, MoveRequested(vm.name, request.node, live), request.actor))


def cancels_move(vm: ManagedVm, node: NodeId) -> bool:
    """Return True if a move to that node, the VM's own, withdraws a cold move. A live one always ends by itself."""
    return vm.node == node and vm.to != NOBODY and vm.live == NOTHING


def immovable(vm: ManagedVm, owner_status: VmStatus | None, *, may_be_cold: bool) -> str:
    """Return why the VM cannot leave its owner now, whatever the target; empty if it can."""
    if owner_status is not None and has_alias(owner_status, vm):
        return "it has another name in libvirt, so its definition would not move with it"
    if (code := undefined_vms.reported_code(owner_status, vm)) == undefined_vms.REPLACED_CODE:
        return "it was replaced by a VM with the same name; first adopt that one"
    if code:
        return "it was undefined with virsh; first forget it, or define it again with coroctl vm start"
    if live_migration.is_in_doubt(vm) and not may_be_cold:
        return "its node has not reported whether it runs; try again, or use --cold to stop and start it"
    return ""


def has_alias(vm_status: VmStatus, vm: ManagedVm) -> bool:
    """M12: return True if the node with this status has the VM's UUID under another name."""
    return any(alias.name == vm.name for alias in vm_status.aliases)


def unfit(ctx: VmStepContext, node: NodeId, vm: ManagedVm) -> str:
    """Return why a node cannot be given a VM; empty if it can."""
    fact = ctx.facts.nodes.get(node)
    suspended = ctx.facts.suspended if node == ctx.instance.node else fact is not None and fact.suspended
    if why := misfit(vm, node, vm_status_of(ctx, node), ctx.master.opened, suspended=suspended):
        return why
    is_late = acknowledgement.is_left_behind(ctx, node) and not has_arrived(vm, node)
    return NOT_STORING if is_late else ""


def has_arrived(vm: ManagedVm, node: NodeId) -> bool:
    """Return True if a live migration has brought the VM's memory to that node, where it waits for its grant."""
    return vm.seen is Seen.LEFT and node == vm.to


def misfit(vm: ManagedVm, node: NodeId, vm_status: VmStatus | None, epoch: int, *, suspended: bool) -> str:
    """Return why a node with that VM status cannot be given a VM; empty if it can. `epoch`: the epoch in force."""
    if live_migration.under_way(vm):
        return f"a live migration takes it to node {vm.to}"
    if vm.node == node:
        return "it is already on that node"
    if vm_status is None:
        return "that node is unreachable from the master"
    if vm_status.free_mib < 0:
        return "that node has no hypervisor"
    if suspended:
        return "that node is suspended"
    # The VM would go down with that node, and a clean shutdown is not recovered.
    if vm_status.leaving:
        return "that node is shutting down"
    if has_alias(vm_status, vm):
        return "that node has its UUID under another name"
    # The copy has its memory already. It must not be lost because another VM is still arriving there (M6 d).
    if has_arrived(vm, node):
        return ""
    if vm_status.obeys.epoch != epoch or may_have_leftover(vm, node, vm_status):
        return "that node has not caught up with the inventory"
    return "" if vm_status.free_mib >= vm.memory_mib else "that node does not have enough free memory"


def may_have_leftover(vm: ManagedVm, node: NodeId, vm_status: VmStatus) -> bool:
    """M7: return True if a former owner may still have the VM's definition, and would take it for the current one."""
    return vm.node == NOBODY and vm.seen_on == node and vm_status.obeys < vm.grant


def vm_status_of(ctx: VmStepContext, node: NodeId) -> VmStatus | None:
    """Return the present VM status of a node; None if the node is not heard."""
    if node == ctx.instance.node:
        return own_vm_status(ctx)
    fact = ctx.facts.nodes.get(node)
    return fact.vm_status if fact is not None and fact.heard else None


def taken(ctx: VmStepContext, number: int) -> Inquiry | None:
    """Remove and return the request whose inquiry has that number; None if there is none."""
    reading = ctx.master.reading
    found = next((one for one in reading if one.number == number), None)
    if found is not None:
        ctx.master = ctx.master._replace(reading=tuple(one for one in reading if one is not found))
    return found


def follow_up(ctx: VmStepContext) -> None:
    """Begin requests that waited for the epoch; answer those that are acknowledged, or cannot be."""
    requests = ctx.master.unopened
    if requests and ctx.master.opened:
        ctx.master = ctx.master._replace(unopened=())
        for request, _ in requests:
            begin(ctx, request)
    else:
        drop_unopened(ctx)
    answer_waiting(ctx)


def drop_unopened(ctx: VmStepContext) -> None:
    """Refuse requests if the epoch was not opened in time, or this node may no longer lead. Nothing was changed."""
    kept = []
    for request, since in ctx.master.unopened:
        if ctx.facts.may_lead and ctx.now < since + PATIENCE_US:
            ctx.wake_at(since + PATIENCE_US)
            kept.append((request, since))
        else:
            refuse(ctx, request, replication.why_not(ctx) or "the newest replica has not been copied yet")
    if len(kept) < len(ctx.master.unopened):
        ctx.master = ctx.master._replace(unopened=tuple(kept))


def answer_waiting(ctx: VmStepContext) -> None:
    """I4: answer the requests whose operation is acknowledged, or whose time is over."""
    kept = []
    for waiting in ctx.master.waiting:
        if not replication.leads(ctx):
            end_unknown(ctx, waiting, "the master's lease ended before enough replicas had stored it")
        elif ctx.replica.acknowledged >= waiting.position and not find_unaware(ctx, waiting):
            end(ctx, waiting.request, Verdict.OK, waiting.remark)
        elif ctx.now >= waiting.since + PATIENCE_US:
            nodes = ", ".join(map(str, acknowledgement.find_behind(ctx, waiting.position))) or "none is reachable"
            end_unknown(ctx, waiting, f"not stored yet by the replicas of these nodes: {nodes}")
        else:
            ctx.wake_at(waiting.since + PATIENCE_US)
            kept.append(waiting)
    if len(kept) < len(ctx.master.waiting):
        ctx.master = ctx.master._replace(waiting=tuple(kept))


def find_unaware(ctx: VmStepContext, waiting: Waiting) -> list[NodeId]:
    """I4: return the late replicas that must know of the change before the answer is "ok", because they act on it."""
    behind = acknowledgement.find_behind(ctx, waiting.position)
    if waiting.request.verb is ChangeKind.VM_ADOPT:
        # Until it has stored the adoption, that node may neither pause the VM (M4) nor count it for its watchdog (D2).
        return [node for node in behind if node == waiting.request.node]
    if waiting.request.verb is ChangeKind.VM_FORGET:
        # A node that has not applied this would restart its VM, or destroy a copy that the operator starts (M3).
        heard = replication.heard(ctx)
        return [node for node in behind if node in heard and heard[node].vm_status.obeys < waiting.position]
    return []


def end_unknown(ctx: VmStepContext, waiting: Waiting, why: str) -> None:
    end(ctx, waiting.request, Verdict.UNKNOWN, f"{why}; {waiting.remark}" if waiting.remark else why)


def grant(ctx: VmStepContext, vm: ManagedVm, node: NodeId, why: str) -> None:
    """M2: make a node the owner of a VM that no node owns. The new owner starts it once this is acknowledged."""
    replication.make(ctx, Granted(vm.name, node, why))
    ctx.log(LogEvent.GRANTED, vm.name, node, why)


# Steps of the lease core


def step_asked(ctx: VmStepContext, number: int, step: Step) -> None:
    """Begin a step that the lease core asks for. It ends when it is done, or takes too long."""
    ctx.master = ctx.master._replace(steps=(*ctx.master.steps, (number, step, ctx.now)))


def follow_steps(ctx: VmStepContext) -> None:
    """Report to the lease core which steps are done, and which took too long."""
    kept = []
    for number, step, since in ctx.master.steps:
        limit = since + (PAUSE_US if step is Step.PAUSE_VMS else STEP_US)
        why = undone(ctx, step)
        if not why:
            ctx.do(StepDone(number, step))
        elif ctx.now >= limit:
            ctx.do(StepFailed(number, step, why))
        else:
            ctx.wake_at(limit)
            kept.append((number, step, since))
    if len(kept) < len(ctx.master.steps):
        ctx.master = ctx.master._replace(steps=tuple(kept))


def undone(ctx: VmStepContext, step: Step) -> str:
    """Return what is missing for a step; empty if the step is done."""
    match step:
        case Step.BRING_INVENTORY:
            return unready(ctx)
        case Step.PAUSE_VMS if ctx.facts.suspended:
            left = local_vms.to_pause(ctx)
            return f"still running: {', '.join(vm.name for vm in left)}" if left else ""
        case _:
            return ""


def unready(ctx: VmStepContext) -> str:
    """Return why the inventory is not in place here; empty if it is, or if the cluster never had one."""
    if ctx.master.opened:
        missing = replication.keeps(ctx) and ctx.replica.stored.epoch < ctx.master.opened
        return "the inventory is not stored yet" if missing else ""
    if ctx.inventory.position == NOTHING and replication.best(ctx) == NOBODY and not ctx.master.unopened:
        return ""
    return replication.why_not(ctx) or "the newest replica has not been copied yet"


# The VM status in the heartbeats


def own_vm_status(ctx: VmStepContext) -> VmStatus:
    """Return this node's VM status for the heartbeats, composed from the present state."""
    leads = replication.leads(ctx)
    said = watchdog.own_last_heard(ctx)
    watchdog_us = ctx.fences.watchdog.timeout_us
    nothing = ctx.local.domains is None and ctx.inventory.position == NOTHING
    if not replication.keeps(ctx) and not leads and nothing and not said and not watchdog_us:
        return EMPTY
    own_reports = reports.reports(ctx)
    return VmStatus(
        replication.advertised_position(ctx),
        ctx.inventory.position if leads else NOTHING,
        ctx.replica.acknowledged if leads else NOTHING,
        local_vms.obeys(ctx),
        reports.processes(ctx),
        bool(ctx.local.remembered.paused),
        # A witness takes no VMs, even if it has libvirt.
        -1 if ctx.facts.is_witness(ctx.instance.node) else ctx.local.free_mib,
        own_reports,
        watchdog_us,
        ctx.instance.leaving and not ctx.local.commands,
        said,
        tuple(wait for _, wait in sorted(ctx.fences.waits.items())),
        reports.first_notices(ctx, REPORTS_MAX - len(own_reports)),
        ctx.local.lacks,
        identity.aliases(ctx.local),
    )
