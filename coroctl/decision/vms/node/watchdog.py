"""This node's own watchdog, and what it tells the master of other nodes' watchdogs (D2 in master/dead_nodes.py)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import MS, SECOND
from coroctl.decision.vms.actions import DisarmWatchdog, LogEvent, VmCommand
from coroctl.decision.vms.state import WatchdogState
from coroctl.decision.vms.types import NOTHING, LastHeard, Seen, Wanted

if TYPE_CHECKING:
    from coroctl.decision.vms.facts import Facts
    from coroctl.decision.vms.state import VmState, VmStepContext

LOOK_US = 50 * MS
"""How often echoes are checked while a watchdog is to be disarmed."""


def own_last_heard(ctx: VmStepContext) -> tuple[LastHeard, ...]:
    """Return what nodes that this one does not hear now last sent, if they had heard of this incarnation (D2, M5)."""
    found = []
    for node, fact in sorted(ctx.facts.nodes.items()):
        if not fact.echoed or not (fact.vm_status.watchdog_us or fact.stopping):
            continue
        if fact.heard:
            ctx.wake_at(fact.heard_until + 1)
        else:
            found.append(LastHeard(node, fact.incarnation, fact.vm_status.watchdog_us, fact.stopping))
    return tuple(found)


def may_feed(vm_state: VmState, facts: Facts) -> bool:
    """D2: return True if the watchdog may be fed: the node is quorate, or holds nothing that another could be given.

    Opening the device feeds it, too.
    """
    local = vm_state.local
    unknown = local.domains is None and bool(local.remembered.managed)
    holds = (
        facts.has_resources
        or unknown
        or vm_state.vm_status.running > 0
        or (may_be_starting(vm_state) and vm_state.instance.mutation_flags.start_counts_for_watchdog)
        or may_have_unknown_vm(vm_state, facts)
    )
    quorate = facts.quorate and has_heard_majority(vm_state, facts)
    return quorate or not holds or not vm_state.instance.mutation_flags.feed_needs_quorum


def may_be_starting(vm_state: VmState) -> bool:
    """Return True if libvirt may yet start a VM here that is shown as off, on the word of any incarnation."""
    if any(command is VmCommand.START for _, command in vm_state.local.commands.values()):
        return True
    # A host that is shutting down has ended its guests, and should be powered off rather than reset.
    if vm_state.instance.leaving:
        return False
    inventory = vm_state.replica.inventory
    if inventory.position == NOTHING:
        return bool(vm_state.local.remembered.managed)
    return any(vm.wanted is Wanted.RUNNING or vm.is_stopping for vm in inventory.owned(vm_state.instance.node))


def may_have_unknown_vm(vm_state: VmState, facts: Facts) -> bool:
    """Return True if this node runs any guest, and has heard of operations that it lacks: one may be its adoption."""
    is_behind = any(fact.vm_status.head > vm_state.replica.inventory.position for fact in facts.nodes.values())
    domains = (vm_state.local.domains or {}).values()
    return is_behind and any(domain.seen is not Seen.OFF for domain in domains)


def has_heard_majority(vm_state: VmState, facts: Facts) -> bool:
    """Return True if this incarnation has ever heard a majority.

    A daemon counts as quorate for its first seconds even if it hears nobody. One that restarts in a loop would always.
    """
    heard = {vm_state.instance.node} | {node for node, fact in facts.nodes.items() if fact.heard_at or fact.stopping}
    return sum(facts.weights.get(node, 0) for node in heard) >= facts.majority


def follow(ctx: VmStepContext) -> None:
    """Disarm this node's watchdog once voters of majority weight know that it will be, or have announced their stop."""
    disarming_at = ctx.fences.watchdog.disarming_at
    if not disarming_at:
        return
    informed = {ctx.instance.node}
    informed |= {node for node, fact in ctx.facts.nodes.items() if fact.echoed > disarming_at or fact.stopping}
    weight = sum(ctx.facts.weights.get(node, 0) for node in informed)
    if weight >= ctx.facts.majority or not ctx.instance.mutation_flags.disarm_is_told:
        ctx.fences = ctx.fences._replace(watchdog=WatchdogState())
        ctx.do(DisarmWatchdog())
        ctx.log(LogEvent.WATCHDOG, detail="disarmed")
    else:
        ctx.wake_at(ctx.now + LOOK_US)


def armed(ctx: VmStepContext, timeout_us: int) -> None:
    """Record the timeout of this node's watchdog, in microseconds; 0: it is not armed."""
    ctx.fences = ctx.fences._replace(watchdog=WatchdogState(timeout_us))
    ctx.log(LogEvent.WATCHDOG, detail=f"armed, {timeout_us / SECOND:g} s" if timeout_us else "not armed")


def disarm(ctx: VmStepContext) -> None:
    """Announce from the next heartbeat on that the watchdog will be disarmed; earlier heartbeats do not count."""
    if ctx.fences.watchdog.timeout_us:
        disarming_at = max(ctx.facts.sent_at, ctx.now)
        ctx.fences = ctx.fences._replace(watchdog=WatchdogState(0, disarming_at))
