"""Define the question and the answer of a forecast, for every kind of cluster and every front end.

Each field is a key of ``what-if --json``. Times are seconds after the event, and None if they are not known.
"""

from enum import Enum
from typing import NamedTuple

from coroctl.catalogue.forecast import Note
from coroctl.changes import ChangeKind
from coroctl.decision.settings import Member
from coroctl.model import NodeId

MEASURED_WITHIN_S = 30 * 86_400.0
"""A forecast uses the durations that the nodes have recorded in this time."""


class Change(NamedTuple):
    """An operator's change of the configuration."""

    kind: ChangeKind
    node: NodeId
    value: int = 0
    """The priority, for `priority` and `node add`."""
    members: tuple[Member, ...] = ()
    """The nodelist afterwards, for a change that replaces the whole file."""
    failback: bool | None = None
    """Likewise; None if it stays as it is."""


class Question(NamedTuple):
    """The failures and stops that a forecast assumes, all at the same moment."""

    lost: tuple[NodeId, ...] = ()
    """The nodes that fail without warning, as in a power failure."""
    stopped: tuple[NodeId, ...] = ()
    """The nodes that are shut down cleanly."""
    link: int | None = None
    """The number of a link that fails."""
    link_on: tuple[NodeId, ...] = ()
    """The nodes on which `link` fails; empty if it fails on all."""
    change: Change | None = None
    qnetd_on: NodeId | None = None
    """A node on which the quorum device's server was found, although corosync.conf does not show that."""

    @property
    def gone(self) -> frozenset[NodeId]:
        return frozenset((*self.lost, *self.stopped))

    @property
    def suspended(self) -> tuple[NodeId, ...]:
        """The node that is suspended. It keeps its votes; Pacemaker or Proxmox VE moves its resources away."""
        return (self.change.node,) if self.change and self.change.kind is ChangeKind.SUSPEND else ()

    @property
    def resumed(self) -> tuple[NodeId, ...]:
        return (self.change.node,) if self.change and self.change.kind is ChangeKind.RESUME else ()


class Outcome(Enum):
    """The forecast in one word. The later ones are worse."""

    UNAFFECTED = "unaffected"
    """Nothing stops or moves."""
    RECOVERS = "recovers"
    """Something is interrupted, and all of it runs again without an operator."""
    UNKNOWN = "unknown"
    """`unknowns` has the reasons."""
    DEGRADED = "degraded"
    """The cluster works, but a VM or a resource stays down, or commits block."""
    DOWN = "down"
    """Quorum is lost, or no node serves."""


class Votes(NamedTuple):
    """corosync's votes afterwards, in the partition that has quorum, or else in the largest one."""

    members: tuple[NodeId, ...]
    """The nodes in that partition."""
    present: int
    """The votes that it has."""
    needed: int
    """The votes that quorum needs."""
    expected: int
    """The votes that corosync expects."""
    quorate: bool
    """Whether it has quorum."""


class Service(NamedTuple):
    """Which node has corolistener's virtual IP and service."""

    before: NodeId | None
    """The master before the event."""
    after: NodeId | None
    """The master afterwards; None if no node serves."""
    downtime_s: float | None = 0.0
    """How long no node answers for the virtual IP; None if no node serves afterwards."""
    ready_s: float | None = 0.0
    """When the service runs on `after`; None if no node serves afterwards."""
    begins_s: float = 0.0
    """When `before` stops serving. A failback, for example, waits first."""
    why: Note | None = None
    """Why no node serves afterwards."""
    eligible: tuple[NodeId, ...] = ()
    """The nodes that could be master afterwards."""

    @property
    def unserved_s(self) -> float | None:
        """The downtime that clients feel, which is the one to show: the virtual IP answers before the service does."""
        if self.ready_s is None:
            return self.downtime_s
        return max(self.downtime_s or 0, self.ready_s - self.begins_s)


class Move(NamedTuple):
    """A VM, or a resource of Pacemaker, that stops or moves.

    Those that are not affected have no `Move`.
    """

    name: str
    """Its name."""
    source: NodeId | None
    """Where it runs now."""
    target: NodeId | None
    """Where it runs afterwards; None if it does not run, or if that is not known."""
    after_s: float | None = None
    """When it has been started on `target`."""
    why: Note | None = None
    """Why there is no `target`."""
    kind: str = "vm"
    """``vm`` or ``resource``."""
    memory_mib: int = 0
    """The size of the memory of a VM that corolistener manages; otherwise 0."""
    live: bool = False
    """Whether it migrates without being stopped."""


class ManualMove(NamedTuple):
    """A guest of Proxmox VE that a drain leaves on its node, and the command with which an operator can move it."""

    name: str
    """The guest's name."""
    source: NodeId
    """The node on which the command is run."""
    target: NodeId | None
    """The node to which it can move."""
    command: str
    """The command; empty if there is no `target`."""
    why: Note | None
    """Why there is no `target`; otherwise what may go wrong, if anything."""


class Memory(NamedTuple):
    """The memory that a remaining node has for more VMs."""

    node: NodeId
    """The node's ID."""
    free_mib: int
    """The memory that is available now."""
    free_after_mib: int
    """The memory that is available afterwards."""


class NextFailure(NamedTuple):
    """What the loss of one more node would do."""

    fatal: tuple[NodeId, ...]
    """The nodes whose loss would stop the cluster; empty if it would survive that of any one."""
    why: Note | None = None
    """Why it would stop, for the first of these nodes."""


class Forecast(NamedTuple):
    """The predicted consequences of failures or stops."""

    question: Question
    """What was asked."""
    outcome: Outcome
    """The result in one word."""
    votes: Votes | None = None
    """corosync's votes afterwards; None if they are not known."""
    service: Service | None = None
    """What happens to the service; None on a cluster without corolistener, or if it is not known."""
    moves: tuple[Move, ...] = ()
    """The VMs and resources that stop or move."""
    memory: tuple[Memory, ...] = ()
    """The memory of each remaining node that has a hypervisor; empty without corolistener."""
    next_failure: NextFailure | None = None
    """What one more failure would do; None if the cluster is down already, or if it is not known."""
    effects: tuple[Note, ...] = ()
    """What else happens, such as that a node is fenced."""
    assumptions: tuple[Note, ...] = ()
    """What the forecast takes for granted."""
    unknowns: tuple[Note, ...] = ()
    """What the forecast would need to know, and does not."""
    manual_moves: tuple[ManualMove, ...] = ()
    """The guests of Proxmox VE that a maintenance of the stopped or suspended nodes would leave behind."""
