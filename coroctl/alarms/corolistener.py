"""Alarms about corolistener: where it is missing, who could take over, and the alarms that it raised itself. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from coroctl.alarms import clients
from coroctl.alarms.alarm import Alarm, Kind, Severity, nobody_serves, which
from coroctl.model import Mastership, Node, NodeId, NodeStatus, Role, Snapshot, Trouble, label, named

SKEW_MS: Final = 1000
"""If wall clocks differ by more than this, logs are hard to compare."""

_STAYS: Final = "the alarm ends when that node serves again, or when you restart its corolistener"
ADVICE: Final = {
    "OLDER_STATE": "two hosts may have one nodeid, or an old disk was restored: see the log",
    "TWINS": "stop one of the two, and give it another nodeid",
    "STATE_LOST": "it votes once it has heard enough others; unless the node is new, look at its disk (/var/lib)",
    "CONFLICT": (
        "coroctl conf adopt takes the cluster's file; to keep this one, raise its version, and load it on most nodes"
    ),
    "MINORITY": "have most nodes load it, or take the cluster's file: coroctl conf adopt",
    "MAD_TERM": "there: stop corolistener, remove its state from /var/lib/corolistener, and start it again",
    "STORE": "look at the disk of /var/lib/corolistener: full, read-only or broken",
    "ADDRESS_GONE": "find who removed it: another cluster manager, a network service",
    "GATE_GONE": "find who flushes nftables (systemctl reload nftables does); it was put back",
    "TAKEOVER": "if the former master surely has no power, and no agent fences it: coroctl confirm-dead NODE",
    "SERVICE": f"see journalctl -u {{unit}}, and try service_check if there is one; {_STAYS}",
    "PROMOTION": f"journalctl -u corolistener and the service's unit say which step; {_STAYS}",
    "NOT_ENDED": "see whether systemd or a process hangs; if it stays so, reset that node: then another one takes over",
    "NOT_STAGED": "look at that node's disk and at its corolistener; it takes the file later by itself",
}
"""Advice by the code of the daemon's alarm (coroctl.decision.actions.Alarm). {unit} is the unit that has failed."""
_TAKEOVER: Final = "TAKEOVER"
_NOT_ENDED: Final = "NOT_ENDED"
_STILL_MOUNTED: Final = "STILL_MOUNTED"
_UNIT: Final = re.compile(r"[\w:.@\\-]+\.(service|mount|socket)\b")
_LOOK: Final = "journalctl -u corolistener says more"

_WARNINGS: Final = {
    "NO_DEAD_MAN": (
        Kind.DEAD_MAN,
        "make nftables usable (kernel module nf_tables, package libnftables1), then restart corolistener",
    ),
    "NO_GUARD": (Kind.GUARD, "systemctl start corolistener-guard, and look why it was not running"),
    "NO_SYSTEMD": (
        Kind.LISTENER,
        "look at PID 1 with top; if it is busy, find who floods /run/systemd/notify; if it hangs, reset the node",
    ),
    "SERVICE_CHECK": (
        Kind.LISTENER,
        "remove the cause (only root may be able to change a program); until then only unit and ports are watched",
    ),
    "BAD_UNIT": (
        Kind.FAILOVER,
        "install or correct the unit, then systemctl daemon-reload; coroctl conf lint checks it",
    ),
    "NODE_CHECK": (Kind.FAILOVER, "fix what the check tests; until it passes, the node cannot become master"),
    "STANDBY_SERVICE": (Kind.FAILOVER, "check the unit's journal; corolistener keeps restarting it"),
    "UNGUARDED": (Kind.GUARD, "change that on every node; until then the service can run on two nodes at once"),
    "STARTS_AT_BOOT": (Kind.GUARD, "change that before the node's next boot, then systemctl daemon-reload"),
    "STILL_MOUNTED": (Kind.FAILOVER, "end what still uses the disk (fuser -vm MOUNTPOINT), such as a shell in it"),
    "FORMER_SERVICE": (Kind.CONFIGURATION, "move the role to put the new service into use: coroctl promote NODE"),
    "ADDRESS_CONFLICT": (Kind.SERVICE, "find the host with that MAC address, and remove the cluster address there"),
    clients.UNREACHABLE: (Kind.SERVICE, clients.ADVICE),
    "FENCE_AGENT": (Kind.LISTENER, "correct fence_conf, then run coroctl fence test"),
    "WATCHDOG": (Kind.LISTENER, "free the device or set another watchdog_device, then restart corolistener"),
    "NETWORK": (
        Kind.LISTENER,
        "look at the link's address, at the names in corosync.conf, and at who has the port (ss -tuap)",
    ),
}
"""Kind and advice by the code of the daemon's warning. Its text is in coroctl/daemon/, beside the code.

Every warning needs a row; without one, other nodes show it as critical.
"""


def missing_here(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield an alarm if this node's daemon is silent. If no node has a priority, none is expected to run."""
    gap = next((gap for gap in snapshot.gaps if gap.what in ("roles", "corolistener")), None)
    if snapshot.mastership is None and gap is not None and (snapshot.is_for_corolistener or gap.what == "corolistener"):
        todo = "systemctl status corolistener; without it this node can neither vote for a master nor be one"
        yield Alarm(Severity.WARNING, Kind.DAEMON, gap.reason, todo, snapshot.local)


def presence(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield other nodes' silent daemons, and differing clocks, if this node's daemon reports them."""
    if snapshot.mastership is None:
        return
    for node in snapshot.nodes:
        if node.status is NodeStatus.JOINED and node.nodeid != snapshot.local and node.role is None:
            text = f"{label(node)}: {node.reason}" if node.reason else f"the corolistener of {label(node)} is not heard"
            todo = "there: systemctl status corolistener, coroctl keygen --show (the key), its UDP port and nftables"
            yield Alarm(Severity.WARNING, Kind.DAEMON, text, todo, node.nodeid)
        if node.skew_ms is not None and abs(node.skew_ms) >= SKEW_MS:
            way = "ahead of" if node.skew_ms > 0 else "behind"
            text = f"the clock of {label(node)} is {abs(node.skew_ms) / 1000:.1f} s {way} this node's"
            yield Alarm(Severity.WARNING, Kind.CLOCK, text, "chronyc tracking, or timedatectl, on both", node.nodeid)


def mastership(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield alarms about the lease, the master and possible successors, and those that the daemons raised."""
    mastership = snapshot.mastership
    if mastership is None:
        if snapshot.quorate and snapshot.master is None and any(node.role for node in snapshot.nodes):
            todo = "corolistener -l shows what it knows; look at its log on each node"
            yield Alarm(
                Severity.CRITICAL, Kind.MASTER, "nobody serves: corolistener lists no master", todo, which="none"
            )
        return
    yield from clients.unserved(snapshot, mastership)
    yield from _own_words(snapshot, mastership)
    yield from _lease(snapshot, mastership)
    if snapshot.quorate:
        yield from _master(snapshot, mastership)
        yield from _suspended(snapshot)
        yield from _failover(snapshot, mastership)
        yield from _voters(snapshot)


def _waited_for(snapshot: Snapshot, mastership: Mastership) -> tuple[NodeId, ...]:
    """Return the former masters that a takeover waits for (takeover_waits, or a shared disk)."""
    known = (*mastership.alarms, *(trouble for node in snapshot.nodes for trouble in node.alarms))
    found = next((one.text for one in known if one.code == _TAKEOVER), "")
    return tuple(NodeId(int(word)) for word in found.rpartition(":")[2].split() if word.isdecimal())


def _own_words(snapshot: Snapshot, mastership: Mastership) -> Iterator[Alarm]:
    """Yield the daemons' own alarms and warnings, but neither a waiting takeover nor a failed probe."""
    for trouble in mastership.alarms:
        if trouble.code != _TAKEOVER:
            yield _reported(snapshot, snapshot.local, trouble, Severity.CRITICAL)
    for trouble in mastership.warnings:
        if trouble.code != clients.UNREACHABLE:
            yield _reported(snapshot, snapshot.local, trouble, Severity.WARNING)
    yield from of_other_nodes(snapshot)


def of_other_nodes(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield the alarms and warnings that came with heartbeats, each as severe as it is on its own node."""
    for node in snapshot.nodes:
        for trouble in node.alarms:
            if trouble.code not in (_TAKEOVER, clients.UNREACHABLE):
                severity = Severity.WARNING if trouble.code in _WARNINGS else Severity.CRITICAL
                yield _reported(snapshot, node.nodeid, trouble, severity)


def _reported(snapshot: Snapshot, node: NodeId | None, trouble: Trouble, severity: Severity) -> Alarm:
    """Return a daemon's alarm or warning. Its text names the node, so that it reads the same on every node."""
    kind, todo = _WARNINGS.get(trouble.code, (Kind.LISTENER, ADVICE.get(trouble.code, _LOOK)))
    named_unit = _UNIT.search(trouble.text)
    units = named_unit[0] if named_unit else (snapshot.mastership and snapshot.mastership.service) or "UNIT"
    todo = todo.format(unit=units.replace(" ", " -u "))
    text = trouble.text if node is None else f"{named(snapshot, node)}: {trouble.text}"
    return Alarm(severity, kind, text, todo if node == snapshot.local else f"there: {todo}", node, which(trouble.code))


def _lease(snapshot: Snapshot, mastership: Mastership) -> Iterator[Alarm]:
    lease = mastership.lease
    if lease is not None and lease.age_ms > lease.lease_ms // 2:
        holder = named(snapshot, lease.holder)
        text = f"the lease of {holder} was last renewed {lease.age_ms} ms ago, it lasts {lease.lease_ms} ms"
        todo = f"look at the network between the nodes and at the load of {holder}"
        yield Alarm(Severity.WARNING, Kind.LEASE, text, todo, lease.holder)


def _master(snapshot: Snapshot, mastership: Mastership) -> Iterator[Alarm]:
    """Yield an alarm if no node serves as master although there is quorum."""
    if mastership.master is not None:
        return
    holder = snapshot.node(mastership.lease.holder) if mastership.lease else None
    nobody = nobody_serves(snapshot)
    if waited_for := _waited_for(snapshot, mastership):
        former = " and ".join(named(snapshot, node) for node in waited_for)
        text = f"{nobody}: the next master waits until {former} has confirmed its stop, or is fenced"
        todo = (
            f"if {former} surely has no power: coroctl confirm-dead {named(snapshot, waited_for[0])};"
            " if it is up, see why it cannot stop or unmount"
        )
        yield Alarm(Severity.CRITICAL, Kind.MASTER, text, todo, which="takeover-waits", former_masters=waited_for)
    elif holder is None:
        why = "; ".join(f"{label(node)}: {node.reason}" for node in snapshot.nodes if node.reason) or "no node says why"
        todo = "wait for an election if a node has just failed; else see why none of them may"
        if not snapshot.would_know_master:
            todo = "run coroctl status on another node, which may know a master; then remove the listed causes"
        yield Alarm(Severity.CRITICAL, Kind.MASTER, f"{nobody}: {why}", todo, which="none")
    elif mounted := clients.trouble(snapshot, mastership, holder, _STILL_MOUNTED):
        text = f"{nobody}: {label(holder)} has stopped the service, but {mounted}"
        todo = f"on {label(holder)}: {_WARNINGS[_STILL_MOUNTED][1]}"
        yield Alarm(Severity.CRITICAL, Kind.MASTER, text, todo, holder.nodeid, "not-ended")
    elif clients.trouble(snapshot, mastership, holder, _NOT_ENDED):
        text = f"{nobody}: no node may start the service until {label(holder)} has confirmed its end"
        todo = f"on {label(holder)}: {ADVICE[_NOT_ENDED]}"
        yield Alarm(Severity.CRITICAL, Kind.MASTER, text, todo, holder.nodeid, "not-ended")
    elif holder.eligible is False:
        yield _none_may(snapshot, nobody, holder)
    else:
        text = f"{nobody}: {label(holder)} takes over, and is not ready yet ({holder.reason})"
        todo = f"on {label(holder)}: systemctl status {mastership.service or 'the service'}, and coroctl events"
        yield Alarm(Severity.CRITICAL, Kind.SERVICE, text, todo, holder.nodeid)


def _none_may(snapshot: Snapshot, nobody: str, holder: Node) -> Alarm:
    """Return the alarm for a lease whose holder may not serve. If nodes are suspended, it says which to resume."""
    joined = [node for node in snapshot.nodes if node.status is NodeStatus.JOINED]
    suspended = [node for node in joined if node.role is Role.SUSPENDED]
    why = f"{label(holder)} may not ({holder.reason})" if len(suspended) < len(joined) else "all nodes are suspended"
    best = max(suspended, key=lambda node: (node.prio or 0, -node.nodeid), default=holder)
    todo = "mend that, or let another node serve: coroctl priority NODE N"
    action = ""
    if suspended:
        todo, action = f"resume {label(best)}", "resume"
    return Alarm(Severity.CRITICAL, Kind.MASTER, f"{nobody}: {why}", todo, best.nodeid, "none-may", action)


def _suspended(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield an alarm for each suspended node, so that nobody forgets it. If nobody serves, `_master` names them."""
    for node in snapshot.nodes:
        if node.role is Role.SUSPENDED and snapshot.master is not None:
            text = f"{label(node)} is suspended: it cannot take over"
            todo = f"when its maintenance is over, resume {label(node)}"
            yield Alarm(Severity.WARNING, Kind.NODE, text, todo, node.nodeid, "suspended", "resume")


def _failover(snapshot: Snapshot, mastership: Mastership) -> Iterator[Alarm]:
    """Yield an alarm if no node could take over if the master failed now."""
    voters = [node for node in snapshot.nodes if node.votes != 0]
    if len(voters) == 2:
        text = "with two voters nothing fails over: whoever is left has no majority"
        yield Alarm(
            Severity.WARNING, Kind.FAILOVER, text, "add a third node with prio 0, as witness", which="two-voters"
        )
    elif _needs_device(snapshot, voters):
        text = "the joined nodes have no majority without the quorum device, which has no say in a lease"
        yield Alarm(
            Severity.WARNING,
            Kind.FAILOVER,
            text,
            "bring nodes back, or add one with prio 0, as witness",
            which="device",
        )
    others = [node for node in snapshot.nodes if node.nodeid != mastership.master]
    if mastership.master is not None and others and not any(node.eligible for node in others):
        why = "; ".join(f"{label(node)}: {_bar(node)}" for node in others)
        text = f"no other node could be master now ({why})"
        todo = "remove one of these causes; for a suspended node or priority 0: coroctl resume, coroctl priority"
        yield Alarm(Severity.WARNING, Kind.FAILOVER, text, todo, which="no-successor")


def _voters(snapshot: Snapshot) -> Iterator[Alarm]:
    """Yield other nodes that run but cannot vote, unless they have raised an alarm themselves."""
    for node in snapshot.nodes:
        silent = node.nodeid != snapshot.local and all(trouble.code in _WARNINGS for trouble in node.alarms)
        if node.role is not None and node.can_vote is False and silent:
            text = f"{label(node)} cannot vote for a master, nor be one: {node.reason}"
            todo = "there: is the file system of /var/lib/corolistener read-only or broken? journalctl -u corolistener"
            yield Alarm(Severity.CRITICAL, Kind.FAILOVER, text, todo, node.nodeid, "no-vote")


def _needs_device(snapshot: Snapshot, voters: list[Node]) -> bool:
    if snapshot.qdevice is None:
        return False
    weights = {node.nodeid: 1 if node.votes is None else node.votes for node in voters}
    joined = sum(weights[node.nodeid] for node in voters if node.status is NodeStatus.JOINED)
    return joined < sum(weights.values()) // 2 + 1


def _bar(node: Node) -> str:
    return node.reason or ("it is not known" if node.eligible is None else "not eligible")
