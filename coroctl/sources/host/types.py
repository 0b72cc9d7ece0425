"""Define the data of a node's host, and ask a corolistener for it."""

from __future__ import annotations

from typing import NamedTuple

from coroctl.model import NodeId, Snapshot
from coroctl.sources.corolistener.client import Client, ProtocolError
from coroctl.typed_json import JsonError, read

SERVICES = ("corosync.service", "corolistener.service", "corolistener-guard.service")
"""The services of a node with corolistener."""
_MANAGERS = {
    "Pacemaker": ("pacemaker.service",),
    "Proxmox VE": ("pve-cluster.service", "pve-ha-crm.service", "pve-ha-lrm.service"),
}


class DiskUsage(NamedTuple):
    """The disk that holds a folder; sizes in bytes."""

    folder: str
    used: int
    total: int


class Traffic(NamedTuple):
    """The traffic of one network device in bytes per second; None until there are two measurements."""

    device: str
    received: float | None
    sent: float | None
    errors: int
    """Errors and drops in both directions since the device came up."""


class UnitState(NamedTuple):
    """A systemd unit. `state` is systemd's ActiveState, or "missing" if the unit is not installed."""

    unit: str
    state: str
    detail: str


class Host(NamedTuple):
    cpu: float | None
    """Usage of all processors in percent since the last reading; None at the first one."""
    load: float
    """The load average of the last minute."""
    cores: int
    memory_used: int
    """Bytes, without memory that can be freed."""
    memory_total: int
    swap_used: int
    disks: tuple[DiskUsage, ...]
    traffic: tuple[Traffic, ...]
    services: tuple[UnitState, ...]
    trouble: str
    """Why `services` is empty; empty if it is not."""
    uptime: float = 0.0
    """Seconds since the host booted."""
    boot_id: str = ""
    """Differs for each boot of the host or container; empty if it is not known."""


def units(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the systemd units that keep this node in its cluster."""
    if snapshot.is_for_corolistener:
        return (*SERVICES, snapshot.mastership.service if snapshot.mastership else "")
    device = ("corosync-qdevice.service",) if snapshot.qdevice else ()
    return ("corosync.service", *device, *(_MANAGERS[snapshot.manager.name] if snapshot.manager else ()))


def unit_states(shown: str) -> tuple[UnitState, ...]:
    """Return the units in the output of ``systemctl show``."""
    return tuple(_service(block) for block in shown.strip().split("\n\n") if block)


def _service(block: str) -> UnitState:
    keys = dict(line.partition("=")[::2] for line in block.splitlines())
    missing = keys.get("LoadState") == "not-found"
    return UnitState(
        keys.get("Id", ""), "missing" if missing else keys.get("ActiveState", ""), keys.get("SubState", "")
    )


def host_of(node: NodeId, client: Client) -> Host:
    """Ask the node's corolistener for its host. Blocks. Raises CoroctlError with the reason if it is not available."""
    answer = client.host(node)
    try:
        return read(Host, answer)
    except JsonError:
        raise ProtocolError("corolistener sent host data in a format that this coroctl does not support") from None
