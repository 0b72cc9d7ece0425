"""Compare two snapshots, and describe what has happened between them. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from typing import NamedTuple

from coroctl.model import Availability, Link, Node, NodeStatus, Role, Snapshot, Wait, label, named

GAPS = frozenset({"roles", "corolistener"})
"""What is missing in a snapshot if corolistener does not answer."""


class Level(Enum):
    INFO = "info"
    GOOD = "good"
    WARNING = "warning"
    BAD = "bad"


class Change(NamedTuple):
    """One event, described in a short sentence."""

    level: Level
    text: str
    recorded: bool = False
    """Whether corolisteners record this, too (see `history.values.Happening`)."""
    alarm: bool = False
    """Whether an alarm in `coroctl.alarms` says the same."""


def changes(before: Snapshot | None, after: Snapshot) -> list[Change]:
    """Return the events between two snapshots, the most important kind first; for a first snapshot, its problems."""
    if before is None:
        return list(_first(after))
    found = [*_availability(before, after), *_mastership(before, after)]
    if Availability.ANSWERED in (before.availability, after.availability):
        members = [*_quorum(before, after), *_nodes(before, after)]
        found += [change._replace(recorded=True) for change in members]
        found += [change for node in after.nodes for change in _links(before.node(node.nodeid), node)]
        found += _configuration(before, after)
    return [*found, *_vms(before, after)]


def _first(snapshot: Snapshot) -> Iterator[Change]:
    if snapshot.availability is not Availability.ANSWERED:
        yield Change(Level.BAD, snapshot.reason)
        return
    yield Change(Level.INFO, f"watching {snapshot.cluster_name or 'the cluster'} through {snapshot.source.value}")
    if not snapshot.quorate:
        yield Change(Level.BAD, "not quorate")
    for node in snapshot.nodes:
        if node.status is not NodeStatus.JOINED:
            status = "lost" if node.status is NodeStatus.LEFT else node.status.value
            yield Change(Level.WARNING, f"{label(node)} is {status}", recorded=True)
    if snapshot.mastership is not None:
        yield from (Change(Level.BAD, f"ALARM: {trouble.text}", alarm=True) for trouble in snapshot.mastership.alarms)
    if snapshot.vm_summary is not None:
        yield from (_waits(snapshot, wait) for wait in snapshot.vm_summary.recovery)


def _availability(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    if before.availability is after.availability:
        return
    if after.availability is Availability.ANSWERED:
        yield Change(Level.GOOD, f"corosync answers again (it was {before.availability.value})")
    else:
        yield Change(Level.BAD, after.reason)


def _quorum(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    if before.quorate != after.quorate and after.quorate is not None:
        votes = f": {after.quorum.present} of {after.quorum.expected} votes" if after.quorum else ""
        lost = "QUORUM LOST" if before.quorate else "not quorate"
        yield Change(Level.GOOD, f"quorate{votes}") if after.quorate else Change(Level.BAD, f"{lost}{votes}")
    old, new = before.quorum, after.quorum
    if old and new and old.ring_id != new.ring_id and new.ring_id:
        yield Change(Level.INFO, f"new ring {new.ring_id}")
    if old and new and old.expected != new.expected:
        yield Change(Level.WARNING, f"expected votes {old.expected} -> {new.expected}")


def _nodes(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    known = {node.nodeid: node for node in before.nodes}
    roles_known = any(node.role for node in before.nodes)
    for node in after.nodes:
        old = known.pop(node.nodeid, None)
        if old is None:
            yield Change(Level.INFO, f"{label(node)} is new in the configuration: {node.status.value}")
        else:
            yield from _node(old, node, roles_known=roles_known)
    for node in known.values():
        yield Change(Level.INFO, f"{label(node)} is no longer in the configuration")


def _node(old: Node, new: Node, *, roles_known: bool) -> Iterator[Change]:
    """Yield the changes of one node. If no role was known before, a role that is known now is no change."""
    if old.status is not new.status and NodeStatus.UNKNOWN not in (old.status, new.status):
        level = Level.GOOD if new.status is NodeStatus.JOINED else Level.WARNING
        yield Change(level, f"{label(new)} {'has ' if new.status is NodeStatus.LEFT else ''}{new.status.value}")
    if old.role is not new.role and new.role is not None and roles_known:
        level = Level.WARNING if new.role is Role.SUSPENDED else Level.INFO
        now = "stands by" if new.role is Role.SLAVE else f"is {new.role.value}"
        yield Change(level, f"{label(new)} {now} now")
    if old.prio != new.prio:
        yield Change(Level.INFO, f"{label(new)} has priority {_number(new.prio)} (it was {_number(old.prio)})")
    if old.config_version is not None and new.config_version not in (None, old.config_version):
        yield Change(Level.INFO, f"{label(new)} has loaded configuration {new.config_version}")


def _links(old: Node | None, new: Node) -> Iterator[Change]:
    """Yield link changes of a node that stayed in the cluster: if a node leaves, its links say nothing new."""
    if old is None or not old.status is new.status is NodeStatus.JOINED:
        return
    before: dict[int, Link] = {link.number: link for link in old.links}
    for link in new.links:
        was = before.get(link.number)
        if was and was.connected != link.connected:
            state = Change(Level.GOOD, "is up") if link.connected else Change(Level.BAD, "is DOWN")
            yield Change(state.level, f"link {link.number} to {label(new)} {state.text}")


def _mastership(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    """Yield changes of what only corolistener reports. If it stops reporting, that is a single event."""
    old, new = before.mastership, after.mastership
    if new is None:
        if old is not None:
            lost = (gap.reason for gap in after.gaps if gap.what in GAPS)
            yield from (Change(Level.BAD, reason) for reason in lost)
        return
    if old is None and any(gap.what in GAPS for gap in before.gaps):  # else it was not asked yet, or has just started
        yield Change(Level.GOOD, "corolistener answers")
    alarms, warnings = (old.alarms, old.warnings) if old else ((), ())
    begun = [one for one in new.alarms if one not in alarms]
    yield from (Change(Level.BAD, f"ALARM: {one.text}", recorded=True, alarm=True) for one in begun)
    yield from (Change(Level.GOOD, f"over: {one.text}", alarm=True) for one in alarms if one not in new.alarms)
    for one in new.warnings:
        if one not in warnings:
            yield Change(Level.WARNING, one.text, recorded=one.code == "UNREACHABLE", alarm=True)


def _vms(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    """Yield nodes that were found dead, and changes in what the recovery of lost nodes' VMs waits for."""
    old, new = before.vm_summary, after.vm_summary
    if new is None:
        return
    failures, waits = (old.failures, old.recovery) if old else (new.failures, ())
    fresh = [one for one in new.failures if one not in failures]
    for failure in fresh:
        text = f"{named(after, failure.node)} has failed: {failure.why}; {failure.machines} VM"
        yield Change(Level.BAD, f"{text}{'' if failure.machines == 1 else 's'} to be started elsewhere")
    known = {(wait.node, wait.waits_for, wait.why) for wait in waits}
    yield from (_waits(after, one) for one in new.recovery if (one.node, one.waits_for, one.why) not in known)
    left = {one.node for one in new.recovery} | {one.node for one in fresh}
    for node in dict.fromkeys(one.node for one in waits if one.node not in left):
        yield Change(Level.GOOD, f"the VMs of {named(after, node)} no longer wait for recovery")


def _waits(snapshot: Snapshot, wait: Wait) -> Change:
    why = f" ({wait.why})" if wait.why else ""
    return Change(Level.WARNING, f"VMs of {named(snapshot, wait.node)} wait for {wait.waits_for}{why}")


def _configuration(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    old, new = before.configuration, after.configuration
    if old and new and new.version is not None and (old.version, old.sha256) != (new.version, new.sha256):
        yield Change(Level.INFO, f"{new.file} is version {new.version} now ({new.sha256[:12]})")


def _number(value: int | None) -> str:
    return "none" if value is None else str(value)
