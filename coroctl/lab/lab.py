"""Starts and removes labs with the names of release 0.1, for users of `coroctl.lab.fixtures` (compatibility.md)."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from pathlib import Path

from coroctl.lab import lifecycle
from coroctl.lab.host.requirements import check_host
from coroctl.lab.lifecycle import down, gc, plans
from coroctl.lab.plan import Owner, Plan

__all__ = ["Wanted", "check_host", "down", "gc", "plans", "up"]


@dataclass(frozen=True, slots=True)
class Wanted:
    """What `up` is asked for."""

    name: str = "lab"
    nodes: int | None = None
    """None: as many as ``conf`` lists, else 3."""
    token_ms: int | None = None
    """None: corosync's default."""
    transport: str = "knet"
    networks: int = 1
    conf: Path | None = None
    listener: bool = False
    """corolistener runs on every node, with a small web server as its manager."""
    lease_ms: int | None = None
    heartbeat_ms: int | None = None
    machines: int = 0
    """Small virtual machines, spread over the nodes; every node then has a libvirtd."""
    fencing: str = ""
    """One of `fencing.KINDS`: corolistener's, and what it needs; empty: none."""


def up(wanted: Wanted, *, owner: Owner | None = None, timeout_s: float | None = None) -> Plan:
    """Create a lab, and wait until its cluster has formed. Raises LabError."""
    fields = asdict(wanted)
    fields["vms"] = fields.pop("machines")
    return lifecycle.up(lifecycle.Wanted(**fields), owner=owner, timeout_s=timeout_s)
