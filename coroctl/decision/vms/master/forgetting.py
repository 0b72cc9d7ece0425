"""As holder: forget a VM without losing its definition (M11).

The definition is written to a file first. A VM that no node has defined is then stopped, so that `placement` grants it
to a node, which defines it. Only that hand-back may fail or time out; the file may not.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.operator_requests import Verdict
from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import KeepDefinition, LogEvent
from coroctl.decision.vms.master import adoption, requests, wanted_state
from coroctl.decision.vms.node.undefined_vms import has_had, is_said_undefined
from coroctl.decision.vms.state import Forgetting
from coroctl.decision.vms.types import NOT_DEFINED, NOTHING, Forgotten, Seen, Stop, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.events import DefinitionKept, VmRequest
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.decision.vms.types import ManagedVm

HAND_BACK_US = 10 * SECOND
"""With the wait for the acknowledgement, this stays below the 20 s that the requesting node waits for an answer."""


def is_defined_on_owner(vm: ManagedVm) -> bool:
    """Return True if the owner has reported on the VM, which it does only once its libvirt has it."""
    if vm.is_stopping and vm.seen is Seen.OFF:
        return False  # That state may be from an earlier period of ownership: the next report ends the stop.
    return vm.node != NOBODY and has_had(vm.node, vm)


def begin(ctx: VmStepContext, request: VmRequest, successor: ManagedVm | None = None) -> None:
    forgetting = Forgetting(request, ctx.now, successor=successor)
    ctx.master = ctx.master._replace(forgetting=(*ctx.master.forgetting, forgetting))
    follow(ctx)


def follow(ctx: VmStepContext) -> None:
    """Take the next step of each request. This comes before placement, which would try to start the VM again."""
    if ctx.master.forgetting:
        going_on = [next_step(ctx, forgetting) for forgetting in ctx.master.forgetting]
        ctx.master = ctx.master._replace(forgetting=tuple(filter(None, going_on)))


def next_step(ctx: VmStepContext, forgetting: Forgetting) -> Forgetting | None:
    """Return the request as it goes on; None if it is answered, or only waits for its acknowledgement."""
    vm = ctx.inventory.vms.get(forgetting.request.name)
    if not replication.leads(ctx):
        abandon(ctx, forgetting, "the master has changed")
    elif vm is None:
        abandon(ctx, forgetting, "no such VM is managed")
    elif vm.live > NOTHING or vm.seen is Seen.LEFT:
        # A copy arrives paused, and no node would resume a forgotten VM.
        abandon(ctx, forgetting, f"a live migration takes it to node {vm.to or vm.node}")
    elif forgetting.writing:
        return forgetting
    elif forgetting.xml != vm.xml and ctx.instance.mutation_flags.kept_before_forgotten:
        number = ctx.number()
        ctx.do(KeepDefinition(number, vm))
        return forgetting._replace(writing=number, xml=vm.xml)
    elif forgetting.successor is not None:
        remark = f"the former definition is saved in {forgetting.path} on node {ctx.instance.node}"
        adoption.replace_vm(ctx, forgetting.request, vm, forgetting.successor, remark)
    elif may_yet_be_defined(ctx, vm) and not ctx.is_due(forgetting.since + HAND_BACK_US):
        return hand_back(ctx, forgetting, vm)
    else:
        finish(ctx, forgetting, vm)
    return None


def may_yet_be_defined(ctx: VmStepContext, vm: ManagedVm) -> bool:
    """Return True if waiting can help. An unreachable owner keeps its grant (M2), and reports nothing."""
    return not is_defined_on_owner(vm) and (vm.node == NOBODY or requests.vm_status_of(ctx, vm.node) is not None)


def hand_back(ctx: VmStepContext, forgetting: Forgetting, vm: ManagedVm) -> Forgetting:
    """Have the next owner define the VM, instead of starting it. A start that is under way may still succeed."""
    if vm.node != NOBODY or vm.wanted is Wanted.OFF:
        return forgetting
    wanted_state.want_off(ctx, vm, Stop.REQUESTED, forgetting.request.actor)
    return forgetting._replace(has_stopped=True)


def finish(ctx: VmStepContext, forgetting: Forgetting, vm: ManagedVm) -> None:
    remark = f"its definition is saved in {forgetting.path} on node {ctx.instance.node}"
    owner = requests.vm_status_of(ctx, vm.node)
    if not is_defined_on_owner(vm) or is_said_undefined(owner, vm):
        remark = f"{NOT_DEFINED}; {remark}"
    elif forgetting.has_stopped:
        remark = f"it is defined on node {vm.node}, and off; {remark}"
    ctx.log(LogEvent.FORGOTTEN, vm.name, vm.node, remark)
    position = replication.make(ctx, Forgotten(vm.name), forgetting.request.actor)
    requests.wait(ctx, forgetting.request, position, remark)


def abandon(ctx: VmStepContext, forgetting: Forgetting, why: str) -> None:
    if forgetting.has_stopped:
        requests.end(ctx, forgetting.request, Verdict.UNKNOWN, f"it was stopped, but not forgotten: {why}")
    else:
        requests.refuse(ctx, forgetting.request, why)


def kept(ctx: VmStepContext, event: DefinitionKept) -> None:
    """Record that a definition is in its file."""
    updated = (
        forgetting._replace(writing=0, path=event.path) if forgetting.writing == event.number else forgetting
        for forgetting in ctx.master.forgetting
    )
    ctx.master = ctx.master._replace(forgetting=tuple(updated))


def not_kept(ctx: VmStepContext, number: int, why: str) -> None:
    """End the request for which the action with that number has failed, if there is one."""
    for forgetting in ctx.master.forgetting:
        if forgetting.writing == number:
            abandon(ctx, forgetting, f"node {ctx.instance.node} cannot save its definition: {why}")
            rest = tuple(other for other in ctx.master.forgetting if other is not forgetting)
            ctx.master = ctx.master._replace(forgetting=rest)
