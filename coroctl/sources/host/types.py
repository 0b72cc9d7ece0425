"""Define the data of a node's host, and ask a corolistener for it."""

from __future__ import annotations

from typing import NamedTuple

from coroctl.control.client import Client, ProtocolError
from coroctl.model import NodeId
from coroctl.typed_json import JsonError, read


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


def host_of(node: NodeId, client: Client) -> Host:
    """Ask the node's corolistener for its host. Blocks. Raises CoroctlError with the reason if it is not available."""
    answer = client.host(node)
    try:
        return read(Host, answer)
    except JsonError:
        raise ProtocolError("corolistener sent host data in a format that this coroctl does not support") from None
