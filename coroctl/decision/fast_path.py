"""Fast path: if an event repeats what this node knows, record it, renew the lease, and skip the rest of the step.

In a cluster of n nodes, each node receives n - 1 heartbeats for each one that it sends, and nearly all of them repeat
their sender's previous state. Why the rest of such a step can be skipped safely:

- No information is lost: the peer, and with it what the peer echoes, is in the state.
- The conclusions of a step depend on what peers send, on who is heard, and on the time. The first two are unchanged.
  For the time there is a Tick. It was requested when less was known, so it comes too early rather than too late; and
  once it is due, only the step of an idle holder is cut short (see below).
- An echo may raise s. A holder is settled if no change of its role is in progress. Then only its lease depends on s,
  and `holder.renew` prolongs that at once. The same holds when the kernel has confirmed a renewal of the dead-man.
  Other holders, and candidates, always take the whole step: they wait for what others echo.

At worst, the effect is as if the event had come together with the next one, and datagrams may always come late.

A settled holder is idle if its last whole step has changed nothing. Another one would change nothing either, until an
event changes something or a rule's deadline comes. So an idle holder sends its heartbeats without whole steps, except
the last one before the earliest deadline. The end of the lease is such a deadline: a holder takes at least one whole
step within each lease. `holder.check_clock` runs in every step.

`test_fast_path` compares each such step of random schedules with the whole step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.events import DeadManCommitted, Heard, Tick
from coroctl.decision.heartbeat import holders_beat
from coroctl.decision.lease import holder
from coroctl.decision.lease_types import CLAIMS

if TYPE_CHECKING:
    from coroctl.decision.events import Event
    from coroctl.decision.state import State, StepContext
    from coroctl.model import NodeId


def can_take_fast_path(ctx: StepContext, before: State, event: Event) -> bool:
    """Return True if nothing but a renewal and a heartbeat can follow from the event that was just taken in."""
    match event:
        case Heard(heartbeat):
            claims = ctx.claim.lease_state in CLAIMS
            repeated = repeats(ctx, before, heartbeat.sender) and (not claims or holder.is_settled(ctx))
        case DeadManCommitted():
            repeated = holder.is_settled(ctx)
        case Tick():
            repeated = True
        case _:
            return False
    return (
        repeated
        and (ctx.now < before.wake or is_only_heartbeat_due(ctx))
        and not ctx.actions
        and ctx.voter_state is before.voter_state
        and ctx.claim is before.claim
        and ctx.instance is before.instance
        and ctx.disk is before.disk
    )


def was_taken(before: State, after: State) -> bool:
    """Return True if a step took the fast path: only a whole step makes a new `environment` (`eligibility.judge`)."""
    return after.environment is before.environment


def repeats(ctx: StepContext, before: State, sender: NodeId) -> bool:
    """Return True if the sender is heard as before and its advertised state is the same as before."""
    known, peer = before.peers.get(sender), ctx.peers.get(sender)
    if known is None or peer is None or not known.echoed or known.incarnation != peer.incarnation:
        return False
    heard = known.echoed >= ctx.now - ctx.files.settings.lease_us
    return heard and known.advertised is not None and known.advertised == peer.advertised


def is_only_heartbeat_due(ctx: StepContext) -> bool:
    """Return True if the heartbeat of an idle holder is due, and no rule has a deadline before the following one."""
    return ctx.heartbeat.due <= ctx.now < ctx.idle_until - holders_beat(ctx)


def is_idle(ctx: StepContext, before: State) -> bool:
    """Return True if the rules of a whole step have changed nothing for a settled holder, and wait for nothing.

    Alarms, requests, changes and a refused renewal request no Tick for their timeouts, so they need whole steps.
    The comparison ignores `majority_at`, `dead_man` and `wake`, which advance while the holder is idle, too.
    """
    waits = ctx.alarms or ctx.operations.pending_requests or ctx.operations.change or ctx.dead_man.refused_since
    if waits or ctx.actions or not holder.is_settled(ctx):
        return False
    environment = before.environment._replace(majority_at=ctx.environment.majority_at)
    return ctx.close() == before._replace(environment=environment, dead_man=ctx.dead_man, wake=ctx.wake)
