"""Define every event that the core can receive. The daemon makes them, and reads the clock for each.

The clock is read *after* the reported thing has happened (a state was stored, a datagram arrived).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from coroctl.decision.actions import Step
    from coroctl.decision.lease_types import Ballot, Entry, Heartbeat, Identity, MessageId, ProbeResult, Reason
    from coroctl.decision.operator_requests import Answer, Request
    from coroctl.decision.replicas.types import DataPosition
    from coroctl.decision.settings import Settings
    from coroctl.decision.vms.types import VmStatus
    from coroctl.model import NodeId


class Tick(NamedTuple):
    """Time has passed: the moment that the last step's Wake asked for has come, or any other."""


class Heard(NamedTuple):
    """An authenticated heartbeat arrived."""

    heartbeat: Heartbeat


class Noticed(NamedTuple):
    """An authenticated datagram arrived in a format that lacks a part of its sender's state: only a sign of life."""

    sender: NodeId
    message_id: MessageId
    """Its sequence counts datagrams. That is less than the sender's clock, so naming it proves nothing fresh (L3)."""


class Membership(NamedTuple):
    """corosync reported its members, and whether they are quorate."""

    members: frozenset[NodeId]
    quorate: bool


class CorosyncGone(NamedTuple):
    """The connection to corosync is lost, until the next Membership."""


class Uplink(NamedTuple):
    """The carrier of the virtual IP's device, and whether ping_target answers (True if none is configured)."""

    carrier: bool
    ping: bool = True


class ServiceNetwork(NamedTuple):
    """This node has been cut off from the network of a virtual IP (S2), or reaches all such networks again."""

    cut_off: bool


class HostsSilent(NamedTuple):
    """No host has answered this node's pings for two rounds (S7), or one answers again."""

    silent: bool


class Probed(NamedTuple):
    """This host has probed the master, or has dropped its result. `targets` stands for the addresses and ports."""

    result: ProbeResult
    targets: object


class ClientsWatched(NamedTuple):
    """What the master has seen since the last such event. They come about once a second while `Reach.failing`."""

    served: bool
    restarting: bool


class ReadinessChanged(NamedTuple):
    """Whether this node has no warning that it would not serve. Until the first such event, it is not ready."""

    ready: bool


class Guard(NamedTuple):
    """The guard has started or stopped. Until the first such event, it counts as running."""

    runs: bool


class NodeChecked(NamedTuple):
    """The result of `node_check` on this node has changed: the reason that it gives, or None if the node passes."""

    reason: Reason | None


class Systemd(NamedTuple):
    """systemd has stopped answering, or answers again. Until the first such event, it counts as answering."""

    answers: bool


class SharedDisk(NamedTuple):
    """The service mounts a block device, or no longer does. Until the first such event, it counts as mounting none."""

    mounts: bool


class PositionRead(NamedTuple):
    """The copy accepts nothing from masters before `term`, and stands at `position`; None: there is no usable copy."""

    term: int
    position: DataPosition | None


class PositionFailed(NamedTuple):
    """The program has reported no position."""


class CaughtUp(NamedTuple):
    """This node's copy has caught up with the master of `term`; 0: it lags, or does not follow."""

    term: int


class Synchronous(NamedTuple):
    """Under the entry with this ballot, commits wait for k standbys, and k have all earlier commits (R11)."""

    ballot: Ballot


class Stored(NamedTuple):
    """fsync has returned for the Store with this number."""

    number: int


class StoreFailed(NamedTuple):
    """The Store with this number failed; what the disk has now is unknown."""

    number: int
    why: str


class DeadManCommitted(NamedTuple):
    """The transaction with this ticket succeeded: the dead-man's element lives until the requested moment."""

    ticket: int


class DeadManRefused(NamedTuple):
    """The ticket was not set, or had expired, or no time was left: nothing has changed in the kernel."""

    ticket: int


class Silenced(NamedTuple):
    """The node was fenced, or an operator confirms that it is dead."""

    node: NodeId


class RecoveryChanged(NamedTuple):
    """The VM core has begun or ended a recovery that a hand-over would interrupt (I6)."""

    is_under_way: bool


class ClosingPorts(NamedTuple):
    """The nodes for which an agent with `cuts = storage` is running, or waits for `closed_ports.may_close`."""

    nodes: frozenset[NodeId]


class ServiceLost(NamedTuple):
    """The master's service has ended, or does not answer."""

    why: str
    shutdown: bool = False
    """Whether the node is shutting down, so that systemd has stopped the service and would refuse to start it."""
    hung: bool = False
    """Whether it has failed `service_check_fall` checks in a row."""


class ServiceRestarted(NamedTuple):
    """Somebody else has restarted these units on the master, and the service answers again."""

    units: str


class Killed(NamedTuple):
    """A KILL_SERVICE has ended the service's processes. The units clean up, and the step ends after that."""


class MountBusy(NamedTuple):
    """The service is being stopped, and one of its mounts cannot be unmounted. The daemon goes on trying."""


class DiskStillUsable(NamedTuple):
    """A shared disk stays mounted although the service has stopped. At this moment it works, and no umount runs."""


class Done(NamedTuple):
    number: int
    step: Step


class Failed(NamedTuple):
    number: int
    step: Step
    why: str


class Late(NamedTuple):
    """A step was not begun: its `before` had passed when its turn came, or the core had given the step up."""

    number: int


class AddressGone(NamedTuple):
    """Another program removed a virtual IP."""

    which: str = ""
    """Only for the alarm."""


class DeadManGone(NamedTuple):
    """The dead-man's table was removed (flush ruleset)."""


class ConfigurationLoaded(NamedTuple):
    """corosync has loaded or reloaded a file, whoever put it there. `settings` has the file's values."""

    settings: Settings


class FileEdited(NamedTuple):
    """The edited file is written and linted, and has this identity."""

    number: int
    identity: Identity
    settings: Settings


class FileFetched(NamedTuple):
    """The file has arrived and matches its identity, but is not stored yet."""

    number: int
    identity: Identity


class FileStaged(NamedTuple):
    """The entry and its file are stored (fsync)."""

    number: int
    staged: Entry


class FileFailed(NamedTuple):
    """Editing, fetching, staging or loading a file failed."""

    number: int
    why: str


class Asked(NamedTuple):
    """An operator's request arrived at this node's control socket."""

    request: Request


class Relayed(NamedTuple):
    """Another node's daemon passed an operator's request on."""

    sender: NodeId
    request: Request


class Answered(NamedTuple):
    """The holder answered a request that this node had passed on."""

    answer: Answer


class VmCoreAnswered(NamedTuple):
    """The VM core answered a request that was passed to it."""

    origin: NodeId
    answer: Answer


class VmStatusChanged(NamedTuple):
    """The heartbeats must send `vm_status` as the state of this node's VMs from now on."""

    vm_status: VmStatus


class Stop(NamedTuple):
    """The daemon must stop cleanly."""


Event = (
    Tick
    | Heard
    | Noticed
    | Membership
    | CorosyncGone
    | Uplink
    | Guard
    | Systemd
    | NodeChecked
    | ServiceNetwork
    | HostsSilent
    | Probed
    | ClientsWatched
    | ReadinessChanged
    | SharedDisk
    | PositionRead
    | PositionFailed
    | CaughtUp
    | Synchronous
    | Stored
    | StoreFailed
    | DeadManCommitted
    | DeadManRefused
    | Killed
    | MountBusy
    | DiskStillUsable
    | Done
    | Failed
    | Late
    | ServiceLost
    | ServiceRestarted
    | Silenced
    | RecoveryChanged
    | ClosingPorts
    | AddressGone
    | DeadManGone
    | ConfigurationLoaded
    | FileEdited
    | FileFetched
    | FileStaged
    | FileFailed
    | Asked
    | Relayed
    | Answered
    | VmCoreAnswered
    | VmStatusChanged
    | Stop
)


class Input(NamedTuple):
    """An event, the clock when its processing began, and a random number (63 bits) for any rule that needs one."""

    now: int
    draw: int
    event: Event
