"""Say what follows for the nodes of Proxmox VE from its report and from corosync's membership. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.model import NodeStatus

if TYPE_CHECKING:
    from coroctl.model import ManagedNode, Manager, NodeId, Snapshot

_NEEDS_NO_LOCK: Final = ("disabled", "unmanaged")


def armed_nodes(manager: Manager) -> set[str]:
    """Return the nodes that hold an HA lock. Without quorum, they stop feeding their watchdog."""
    if ("disarmed", "") in manager.problems:
        return set()
    master = dict(manager.facts).get("HA master")
    hosts = {node for guest in manager.resources if guest.state not in _NEEDS_NO_LOCK for node in guest.nodes}
    return {
        node.name
        for node in manager.nodes
        if node.state in ("active", "no-lock")
        or node.name == master
        or (node.state in ("restart", "shutdown") and manager.resources)
        or (node.state == "maintenance" and node.name in hosts)  # It keeps its lock until the last guest has left.
    }


def about_to_reset(snapshot: Snapshot) -> list[NodeId]:
    """Return the nodes that are known to have an armed watchdog, and no quorum."""
    views = [snapshot.seen_by(view) for view in snapshot.views if view.availability is not None and not view.outdated]
    found: set[NodeId] = set()
    for view in (snapshot, *views):
        if view.quorate is False and view.manager is not None and view.manager.name == "Proxmox VE":
            armed = armed_nodes(view.manager)
            found.update(node.node for node in _members(view, view.manager) if node.name in armed)
    return sorted(found)


def dropouts(snapshot: Snapshot) -> dict[ManagedNode, str]:
    """Return the members of corosync that take no part in /etc/pve, each with its word in `Manager.absent`."""
    manager = snapshot.manager
    if manager is None or _is_of_an_earlier_membership(manager, snapshot):
        return {}
    absent = dict(manager.absent)
    return {node: absent[node.name] for node in _members(snapshot, manager) if node.name in absent}


def _members(snapshot: Snapshot, manager: Manager) -> list[ManagedNode]:
    joined = {node.nodeid for node in snapshot.nodes if node.status is NodeStatus.JOINED}
    return [node for node in manager.nodes if node.node in joined]


def _is_of_an_earlier_membership(manager: Manager, snapshot: Snapshot) -> bool:
    """/etc/pve is read less often than corosync, so for some seconds it lacks every node that has just joined."""
    return manager.ring is not None and snapshot.quorum is not None and manager.ring < snapshot.quorum.ring
