"""Report the state of this daemon to operators as one JSON object, made from the core's state and the daemon's facts.

The functions are pure. Times are durations, or wall clock where the key's description says so.
"""

from __future__ import annotations

from typing import Any

from coroctl.catalogue import reasons
from coroctl.decision.actions import Alarm
from coroctl.decision.lease import peers
from coroctl.decision.lease.eligibility import quorate
from coroctl.decision.lease_types import CANNOT_VOTE, NOBODY, Identity, eligibility_of
from coroctl.decision.state import State, StepContext
from coroctl.model import Cause, NodeId, NodeStatus
from coroctl.status import fenced_nodes
from coroctl.status.facts import Facts, Names
from coroctl.status.node_roles import Holder, holder_of, role, why_not_master

SCHEMA = 1
"""Increased when a key changes its meaning or is removed."""
Json = dict[str, Any]


def status(state: State, now: int, facts: Facts) -> Json:
    """Return the whole report, with plain JSON values only. `now` is the daemon's clock in microseconds."""
    ctx = StepContext(state, now, 0)
    peers.find_heard(ctx)
    holder = holder_of(ctx)
    nodes = [_node(ctx, facts, node, holder) for node in _known(ctx, facts)]
    return {
        "schema": SCHEMA,
        "program": facts.program,
        "started": facts.started,
        "node": state.instance.node,
        "incarnation": state.instance.incarnation,
        "cluster_name": facts.cluster_name,
        "term": state.voter_state.term,
        "corosync": _corosync(ctx, facts),
        "mastership": _mastership(ctx, facts, holder),
        "safety": _safety(ctx, facts),
        "configuration": _configuration(ctx, facts),
        "nodes": nodes,
        "machines": facts.vms,
        "alarms": _alarms(state, facts),
        "transitions": [transition._asdict() for transition in facts.past.transitions],
        "change": _change(ctx),
        "requests": [
            {"id": request.id, "verb": request.edit.verb.value, "node": request.edit.node}
            for request, _ in state.operations.pending_requests
        ],
        "health": {
            "stalls": facts.stalls,
            "longest_stall_ms": facts.longest_stall_us // 1000,
            "dropped": dict(facts.dropped),
        },
    }


def visible(state: State) -> tuple[object, ...]:
    """Return a value that differs whenever the report differs in more than ages. It is cheap enough for every step."""
    environment, claim, role_change, files = state.environment, state.claim, state.role_change, state.files
    return (
        (
            environment.members,
            environment.quorate,
            environment.gone_at,
            environment.role,
            environment.reason,
            environment.paused,
        ),
        (
            claim.lease_state,
            claim.lease_id,
            role_change.steps,
            role_change.serving,
            bool(role_change.cleaning),
            state.instance.stopping,
        ),
        (files.settings.identity, files.staged, state.disk.wanted.decided),
        (state.operations.change, state.operations.pending_requests, state.voter_state.term, state.alarms),
        tuple((node, peer.incarnation, peer.advertised) for node, peer in state.peers.items()),
    )


def _known(ctx: StepContext, facts: Facts) -> list[NodeId]:
    """Return every node of the loaded list, every present or former member, and this node."""
    configured = {member.node for member in ctx.files.settings.members}
    return sorted(configured | ctx.environment.members | facts.past.seen | {ctx.instance.node})


def _node(ctx: StepContext, facts: Facts, node: NodeId, holder: Holder | None) -> Json:
    own = node == ctx.instance.node
    advertised = ctx.heard.get(node)
    member = ctx.files.settings.member(node)
    names = facts.names.get(node, Names())
    acts_as = role(ctx, facts.past, node)
    identity = ctx.files.settings.identity if own else advertised.identity if advertised else None
    contact = facts.past.contacts.get(node)
    reason = ctx.environment.reason if own else advertised.reason if advertised else None
    lease_state = ctx.claim.lease_state if own else advertised.lease_state if advertised else None
    told = () if own or advertised is None else facts.alarms.get(node, ())
    other_key = node in facts.with_another_key and not own and advertised is None
    cause = Cause("other-key") if other_key else why_not_master(ctx, facts.past, node, holder)
    return {
        "nodeid": node,
        "name": names.name,
        "addresses": list(names.addresses),
        "status": _status(ctx, facts, node).value,
        "role": acts_as.value if acts_as else None,
        "office": lease_state.value if lease_state else None,
        "reason": reasons.sentence(*cause, {one: known.name for one, known in facts.names.items()}) if cause else "",
        "cause": {"code": cause.code, "fields": dict(cause.fields)} if cause else None,
        "barred": reason.value if reason else None,
        "may_be": eligibility_of(reason).name.lower() if own or advertised else None,
        "can_vote": (own or advertised is not None) and reason not in CANNOT_VOTE,
        "prio": member.prio if member else None,
        "votes": member.votes if member else None,
        "suspended": member.suspended if member else None,
        "heard": own or advertised is not None,
        "heard_ms": 0 if own else (ctx.now - contact.at) // 1000 if contact else None,
        "configuration": _identity(identity),
        "current": identity == ctx.decided.identity if identity else None,
        "staged": _identity(advertised.staged.identity) if advertised and advertised.staged else None,
        "stopping": ctx.instance.stopping if own else advertised.stopping if advertised else None,
        "watchdog_ms": advertised.vm_status.watchdog_us // 1000 if advertised else None,
        "skew_ms": facts.skew_ms.get(node),
        "key": facts.key_fingerprints.get(node, "") if own or advertised else "",
        "hears": _hears(ctx, facts, node),
        "alarms": [_alarm(code, detail) for code, detail in told if code != fenced_nodes.CODE],
        "fenced_at": None if own or advertised else _fenced_at(ctx, facts, node),
        "load": facts.loads[node]._asdict() if node in facts.loads else None,
    }


def _fenced_at(ctx: StepContext, facts: Facts, node: NodeId) -> int | None:
    """Return when the node was fenced, by this daemon or one that it hears, if it has been off since."""
    told = fenced_nodes.from_alarms(alarm for peer in ctx.heard for alarm in facts.alarms.get(peer, ()))
    return facts.fenced.get(node, told.get(node))


def _hears(ctx: StepContext, facts: Facts, node: NodeId) -> list[Json] | None:
    """Return which nodes `node` hears; None if this node has not heard `node` for a lease, so that this is unknown."""
    lease = ctx.files.settings.lease_us
    silent = facts.reachability.get(ctx.instance.node, {}).get(node)
    row = facts.reachability.get(node)
    if row is None or (node != ctx.instance.node and (silent is None or silent > lease)):
        return None
    listed = {member.node for member in ctx.files.settings.members}
    return [{"node": peer, "ms": row[peer] // 1000} for peer in sorted(row) if peer in listed]


def _status(ctx: StepContext, facts: Facts, node: NodeId) -> NodeStatus:
    if ctx.environment.gone_at:
        return NodeStatus.UNKNOWN
    if node in ctx.environment.members:
        return NodeStatus.JOINED
    return facts.statuses.get(node) or (NodeStatus.LEFT if node in facts.past.seen else NodeStatus.ABSENT)


def _corosync(ctx: StepContext, facts: Facts) -> Json:
    lost = bool(ctx.environment.gone_at)
    return {
        "connected": not lost,
        "lost_ms": (ctx.now - ctx.environment.gone_at) // 1000 if lost else None,
        "quorate": quorate(ctx),
        "members": sorted(ctx.environment.members),
        "transport": facts.transport,
        "votes": facts.votes._asdict() if facts.votes and not lost else None,
    }


def _mastership(ctx: StepContext, facts: Facts, holder: Holder | None) -> Json:
    """Report the lease, the address, and since when the master serves, or nobody does.

    For another node's lease, `remaining_ms` is an upper bound.
    """
    service = facts.past.service
    serving = holder is not None and holder.serving
    since = None if serving else facts.past.unserved_at
    if serving and service is not None and holder is not None and service.lease_id == holder.lease_id:
        since = service.at
    return {
        "master": holder.node if holder and serving else None,
        "since": since,
        "address": facts.address,
        "device": facts.device,
        "service": facts.service,
        "lease": None
        if holder is None
        else {
            "holder": holder.node,
            "term": holder.lease_id.term,
            "age_ms": holder.age_us // 1000,
            "remaining_ms": max(holder.lease_us - holder.age_us, 0) // 1000,
            "lease_ms": holder.lease_us // 1000,
        },
        "would": ctx.heartbeat.advertised.pre_vote
        if ctx.heartbeat.advertised and ctx.heartbeat.advertised.pre_vote != NOBODY
        else None,
        "paused": ctx.environment.paused,
    }


def _safety(ctx: StepContext, facts: Facts) -> Json:
    """Report what protects the cluster if this process freezes."""
    left = ctx.dead_man.until - ctx.now
    return {
        "dead_man": facts.dead_man.value,
        "dead_man_ms": max(left, 0) // 1000 if ctx.dead_man.until else None,
        "guard": facts.guard,
        "warnings": [one.text for one in facts.warnings],
        "warning_codes": [one.code for one in facts.warnings],
    }


def _configuration(ctx: StepContext, facts: Facts) -> Json:
    files, own, decided = ctx.files, ctx.files.loaded, ctx.decided
    conflict = own.identity.version == decided.identity.version and own.identity != decided.identity
    return {
        "file": facts.file,
        "loaded": _identity(own.identity),
        "current": _identity(decided.identity),
        "staged": _identity(files.staged.identity) if files.staged else None,
        "conflict": _identity(own.identity) if conflict else None,
        "lists": 1 if own.votes == decided.votes else 2,
        "failback": files.settings.failback,
    }


def _alarm(code: str, detail: str) -> Json:
    """Describe an alarm or a warning. The detail is the whole text of a warning, and of a later release's alarm."""
    known = Alarm.__members__.get(code)
    if known is None:
        return {"code": code, "alarm": detail or code, "detail": ""}
    return {"code": code, "alarm": known.value, "detail": detail}


def _alarms(state: State, facts: Facts) -> list[Json]:
    rows = []
    for alarm in sorted(state.alarms, key=lambda alarm: alarm.name):
        since, detail = facts.past.alarms.get(alarm, (None, ""))
        rows.append({"since": since, **_alarm(alarm.name, detail)})
    return rows


def _change(ctx: StepContext) -> Json | None:
    change = ctx.operations.change
    if change is None:
        return None
    return {
        "verb": change.edit.verb.value,
        "node": change.edit.node,
        "value": change.edit.value,
        "request": change.edit.request,
        "for_ms": (ctx.now - change.since) // 1000,
        "proposed": _identity(change.proposal.entry.identity) if change.proposal else None,
        "committed": bool(change.proposal and change.proposal.entry.ballot <= ctx.decided.ballot),
        "withdrawing": bool(change.why),
    }


def _identity(identity: Identity | None) -> Json | None:
    return {"version": identity.version, "digest": identity.digest} if identity else None
