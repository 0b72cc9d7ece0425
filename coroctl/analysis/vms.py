"""The managed VMs as corolistener lists them, and the state of each in one word."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, NamedTuple

from coroctl.catalogue.reasons import STORED_NAMES
from coroctl.model import NodeId, VmNotice


class LastMove(NamedTuple):
    """A VM was assigned to another node, or lost its node."""

    source: Annotated[NodeId | None, "from"]
    target: Annotated[NodeId | None, "to"]
    why: str
    at: Annotated[float, "time_s"]
    """Seconds since 1970."""

    def described(self, name: Callable[[NodeId], str]) -> str:
        """Return the nodes, by their `name`, and the reason."""
        ends = [f"{word} {name(node)}" for word, node in (("from", self.source), ("to", self.target)) if node]
        return f"{' '.join(ends)}: {STORED_NAMES.get(self.why, self.why)}"


class VmView(NamedTuple):
    name: str
    node: NodeId | None
    """The only node that may run the VM; None if no node may."""
    wanted: str
    """The state that corolistener keeps the VM in: ``running`` or ``off``."""
    seen: str
    """running, paused, off, failed, left or unknown."""
    seen_on: NodeId | None
    """The node that reported the state in `seen`."""
    memory_mib: int
    moving_to: NodeId | None
    failed_on: tuple[NodeId, ...]
    """The nodes that failed to start the VM since it last ran."""
    last_move: LastMove | None
    live: bool
    """Whether the VM is moving by live migration."""
    stayed: str | None
    """Why the VM's last live migration failed; None if it did not."""
    returns_to: NodeId | None = None
    """The node that the VM has left for a maintenance."""
    stopping: bool = False
    """Whether a stop was requested, and its node has not reported the VM as off yet."""
    stopped_with_all: bool = False
    """Whether ``vm stop --all`` has stopped the VM, so that ``vm start --all`` starts it."""
    lacking: tuple[NodeId, ...] = ()
    """The nodes that could not start the VM."""
    renamed_on: tuple[NodeId, ...] = ()
    """The nodes whose libvirt has the VM's UUID under another name."""

    @property
    def state(self) -> str:
        """The state in one word. If the VM's node has not reported it yet, that node is starting it."""
        if self.wanted == "off" and self.seen in ("off", "unknown"):
            return "off"
        if self.node is None:
            return "migrating" if self.seen == "left" else "waiting"
        if self.live or self.seen_on != self.node:
            return "migrating" if self.live else "starting"
        return "stopped" if self.seen in ("off", "left") else self.seen

    @property
    def memory(self) -> str:
        return f"{self.memory_mib} MiB" if self.memory_mib < 1024 else f"{self.memory_mib / 1024:.1f} GiB"


class VmList(NamedTuple):
    """All managed VMs, sorted by name."""

    vms: tuple[VmView, ...]
    known: bool
    """Whether there is an inventory, as new as the master's was when the master first heard of this daemon."""
    position: str = ""
    migrates: bool = False
    """Whether live migration is set up."""
    notices: tuple[VmNotice, ...] = ()
