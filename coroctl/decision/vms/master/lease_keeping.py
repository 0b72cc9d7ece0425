"""As holder: tell the lease core while a recovery is under way that the next holder would have to begin anew (I6).

Without a service that starts, the nodes take turns every few seconds (S6), which is less than a fence agent or a
watchdog needs. Each condition here ends by itself, so the turns are only delayed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.settings import SECOND
from coroctl.decision.vms import replication
from coroctl.decision.vms.actions import KeepLease
from coroctl.decision.vms.master import acknowledgement, dead_nodes
from coroctl.decision.vms.master.signs_of_life import signed_at
from coroctl.decision.vms.types import WaitsFor

if TYPE_CHECKING:
    from coroctl.decision.vms.state import VmStepContext
    from coroctl.model import NodeId

AFTER_FAILURE_US = 60 * SECOND
"""After a wait that was in vain, this node does not keep the lease for so long, whatever lease it holds by then."""
STORE_US = 15 * SECOND
"""The lease is kept at most this long for replicas that are slow. With full disks, that wait would never end."""


def note_recovery(ctx: VmStepContext) -> None:
    """Tell the lease core when keeping the lease becomes necessary, and when it no longer is."""
    vms = ctx.inventory.vms.values() if replication.leads(ctx) else ()
    awaits_replicas = any(acknowledgement.holds_up_start(ctx, vm) for vm in vms)
    _limit_wait_for_replicas(ctx, is_waiting=awaits_replicas)
    is_recovering = replication.leads(ctx) and (awaits_replicas or _is_recovering(ctx))
    is_needed = bool(ctx.master.confirming) or (is_recovering and ctx.is_due(ctx.master.keeps_lease_from))
    if is_needed != ctx.master.keeps_lease:
        ctx.master = ctx.master._replace(keeps_lease=is_needed)
        ctx.do(KeepLease(is_needed))


def let_turns_go_on(ctx: VmStepContext) -> None:
    """Keep the lease for no recovery for a while: a wait that is in vain would otherwise delay every turn."""
    ctx.master = ctx.master._replace(keeps_lease_from=ctx.now + AFTER_FAILURE_US)


def _limit_wait_for_replicas(ctx: VmStepContext, *, is_waiting: bool) -> None:
    """Note since when a start has waited for an acknowledgement, and stop keeping the lease after `STORE_US`."""
    is_timed = is_waiting and ctx.now >= ctx.master.keeps_lease_from
    since = (ctx.master.unacknowledged_since or ctx.now) if is_timed else 0
    if since != ctx.master.unacknowledged_since:
        ctx.master = ctx.master._replace(unacknowledged_since=since)
    if since and ctx.is_due(since + STORE_US):
        let_turns_go_on(ctx)


def _is_recovering(ctx: VmStepContext) -> bool:
    offline = dead_nodes.find_owners(ctx) - ctx.facts.members
    return bool(ctx.master.stranded) or any(_is_confirmed_soon(ctx, node) for node in offline)


def _is_confirmed_soon(ctx: VmStepContext, node: NodeId) -> bool:
    """Return True if the present wait for an offline owner ends in bounded time."""
    wait = ctx.fences.waits.get(node)
    if wait is None:
        # The node counts as lost after P, unless its daemon is heard, or keeps restarting.
        signs = ctx.fences.signs_of_life.get(node)
        return node not in replication.heard(ctx) and not (signs is not None and signs.born)
    if wait.waits_for is WaitsFor.WATCHDOG:
        # Each sign of life restarts the countdown.
        return signed_at(ctx, node) <= max(ctx.fences.lost[node], ctx.fences.since)
    return wait.waits_for is WaitsFor.AGENT
