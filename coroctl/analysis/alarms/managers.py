"""Find the alarms of Pacemaker and Proxmox VE: about the cluster manager itself, its nodes and its resources. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.alarms.alarm import Finding, found
from coroctl.catalogue.alarms import ROWS
from coroctl.catalogue.alarms.managers import why
from coroctl.model import NodeStatus

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.model import ManagedResource, Manager, Snapshot

_KINDS: Final = {"Pacemaker": "pacemaker", "Proxmox VE": "proxmox"}
_CONSEQUENCES: Final = {
    "dependency": "/dependent",
    "capacity": "/capacity",
    "quorum": "/quorum",
    "ticket": "/ticket",
    "fencing": "/fencing",
    "no-fence-device": "/no-device",
}
"""The cases of a stopped resource that have advice of their own, by cause."""


def manager(snapshot: Snapshot) -> Iterator[Finding]:
    """Yield what the cluster manager reports, or that it cannot be read."""
    yield from (found("blind.manager", reason=gap.reason) for gap in snapshot.gaps if gap.what == "manager")
    if (reported := snapshot.manager) is None or (kind := _KINDS.get(reported.name)) is None:
        return
    online = {node.nodeid for node in snapshot.nodes if node.status is NodeStatus.JOINED}
    for one in reported.nodes:
        # Without fencing, Pacemaker calls a node offline on which only corosync runs.
        state = "pending" if (kind, one.state) == ("pacemaker", "offline") and one.node in online else one.state
        if f"{kind}.{state}" in ROWS:
            yield found(f"{kind}.{state}", one.node, name=one.name)
    for other in reported.other_nodes:
        if f"{kind}.{other.state}" in ROWS:
            yield found(f"{kind}.{other.state}", name=other.name)
    yield from _problems(kind, reported, snapshot)
    for resource in reported.resources:
        if resource.is_down and resource.cause not in ("error", "no-master"):  # Those two are among the problems.
            yield _resource(kind, resource)


def _problems(kind: str, reported: Manager, snapshot: Snapshot) -> Iterator[Finding]:
    for which, about in reported.problems:
        key = f"{kind}.{which}"
        if key == "pacemaker.stopped" and snapshot.is_for_corolistener:
            key += "/replaced"
        elif key == "pacemaker.no-fence-device" and not any(one.cause == which for one in reported.resources):
            key += "/idle"
        elif key == "pacemaker.no-dc" and ("state", "starting") in reported.facts:
            key += "/starting"
        elif key == "proxmox.no-master" and not about:
            key += "/none"
        elif key == "pacemaker.silent":
            yield found("blind.manager", reason="crm_mon did not respond")
        elif key == "pacemaker.unreadable":
            yield found("blind.manager", reason=f"Pacemaker is not running, and {about} is not readable")
        # Without quorum /etc/pve must be read-only.
        if key in ROWS and not (which == "read-only" and snapshot.quorate is False):
            yield found(key, name=about)


def _resource(kind: str, resource: ManagedResource) -> Finding:
    fields: dict[str, object] = {"name": resource.name, "why": why(resource.cause, resource.detail)}
    key = f"{kind}.resource-stopped{_CONSEQUENCES.get(resource.cause, '')}"
    if key == "pacemaker.resource-stopped":
        if resource.cause == "failure":
            fields["because"] = found("pacemaker.failed-action", name=resource.detail)
            key += "/failure"
        elif resource.cause in ("banned", "probe"):
            fields["parent"] = resource.parent
            key += f"/{resource.cause}"
        if resource.kind == "fence-device":
            key = "pacemaker.fence-device-stopped"
        elif resource.state != "stopped":
            key = "pacemaker.not-promoted" if resource.state == "unpromoted" else "pacemaker.resource-failed"
    return found(key if key in ROWS else f"{kind}.resource-stopped", None, **fields)
