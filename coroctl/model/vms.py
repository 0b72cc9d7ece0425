"""What corolistener reports about VMs and their recovery."""

from typing import Annotated, NamedTuple

from coroctl.model.nodes import NodeId, Trouble

AFTER_THE_JOB = "try again when that has ended"
"""The reason for a failed live migration ends with these words if a job of the VM, such as a backup, is in its way."""


class Wait(NamedTuple):
    """A lost node whose VMs have not been recovered yet."""

    node: NodeId
    waits_for: str
    until: Annotated[float | None, "until_s"]
    """When the waiting ends, in seconds since 1970; None if that is not known."""
    why: str | None
    """Why the last attempt failed; None if none has failed."""
    by_hand: bool = False
    """Whether only an operator can end the wait, with ``coroctl confirm-dead``."""
    code: str = ""
    """`waits_for` as a code of catalogue/reasons.py; empty if the corolistener sends only the sentence."""


class Failure(NamedTuple):
    """A node that certainly ran no VM any more, so that its VMs were taken from it."""

    node: NodeId
    why: str
    """Why it is certain: the node was fenced, reset by its watchdog, shut down, or confirmed dead."""
    at: float
    """Seconds since 1970."""
    machines: int


class Paused(NamedTuple):
    """A suspended node on which VMs are paused, and how many."""

    node: NodeId
    machines: int
    names: tuple[str, ...] = ()
    """Only the first few VMs are named, so that the summary stays small."""


class Outage(NamedTuple):
    """The VMs that should run, and are in another state for longer than a start or a move explains."""

    state: str
    """The state is ``down``, ``paused`` or ``unknown``."""
    machines: int
    names: tuple[str, ...]
    """Only the first few VMs are named, so that the summary stays small."""


class VmNotice(NamedTuple):
    """What a node tells about a VM: a warning, or why the VM cannot be started."""

    machine: str
    node: NodeId
    text: str
    unplaced: bool = False
    """The VM should run, and no node could start it so far; `node` is the master."""
    retry_s: float | None = None
    """When the next start is tried, in seconds since 1970; None: as soon as a node can take the VM."""


class Stranded(NamedTuple):
    """A VM that no other node could start if its node failed."""

    node: NodeId
    machine: str


class VmSummary(NamedTuple):
    """A summary of what this node's corolistener reports about VMs."""

    managed: int
    recovery: tuple[Wait, ...]
    """What the recovery of each lost node waits for, as the master reports it."""
    failures: tuple[Failure, ...]
    """The latest failures, the oldest first."""
    troubles: Annotated[tuple[Trouble, ...], "alarms"]
    paused: tuple[Paused, ...] = ()
    notices: tuple[VmNotice, ...] = ()
    position: str = ""
    """The position of the inventory, which every change of a VM advances; empty if it is not reported."""
    stranded: tuple[Stranded, ...] = ()
    can_lose: int | None = None
    """How many nodes may fail before the VMs no longer fit into the memory; None without running VMs."""
    lacking: tuple[NodeId, ...] = ()
    """The nodes that lack something for a VM that should run, and is not their own."""
    should_run: int | None = None
    """The number of VMs that are wanted running; None if the daemon reports neither this nor the next two fields."""
    running: int = 0
    """How many of them are known to run."""
    outages: tuple[Outage, ...] = ()
    """Without the VMs in `paused`."""
    stopped_with_all: int = 0
    """The number of VMs that ``vm start --all`` would start."""


class UnmanagedVm(NamedTuple):
    """A VM that a node's libvirt has, and whose UUID is not in the inventory."""

    name: str
    node: NodeId
    uuid: str
    state: str
    """running, paused, off or unknown."""
    memory_mib: int


class Unmanaged(NamedTuple):
    """The unmanaged VMs of one host or of all, sorted by name."""

    vms: Annotated[tuple[UnmanagedVm, ...], "machines"]
    unknown: tuple[NodeId, ...] = ()
    """The hosts that have not reported theirs."""
    omitted: int = 0
    """This many further VMs are not listed, because each host reports a limited number."""
