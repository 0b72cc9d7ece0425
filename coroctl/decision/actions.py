"""Define every action that the core asks the daemon to carry out. Actions are data, and their order matters.

Ordering rules (as etcd raft's Ready has them):

1. The daemon carries out the actions of one step one after the other, in the order of the list. It begins no action of
   a later step before all actions of the earlier step have been begun. Actions that take long (Store, RunStep, files)
   are *begun* in order and end whenever they end, each with its event.
2. Before **each** action the daemon reads the clock and drops the action if its `before` has passed (L5): a process
   that was frozen between two actions must not go on as if nothing had happened. (0: no limit.) A RunStep with a
   `before` is also dropped if the core has given the step up by the time that its turn comes (`cleanup.is_awaited`).
3. Store actions are written one at a time, and Stored means that fsync has returned. A Send may leave before a Store of
   the same list has ended: the core never puts into a Send what is not stored yet.
4. RenewDeadMan has three parts, in this order, on the one thread that makes all calls about the dead-man in the order
   of the requests: the ticket is set, and the kernel has confirmed it; the clock is read; one transaction deletes the
   ticket and sets the element's timeout to what is left until `until`. The daemon retries none of them.
5. RunStep(SILENCE_ADDRESS) is Done only when the kernel has confirmed that the element and all tickets are gone.
6. WriteRun writes to tmpfs and needs no fsync. Its guard_until arms the guard: a process other than the daemon (which
   may be frozen) kills the daemon and the service and removes the address if guard_until passes by 100 ms without being
   renewed. (0: no guard.)
7. Wake replaces the former wake-up.
8. Every operation that was begun ends in exactly one event, in bounded time, unless the daemon dies: a StageFile that
   never ended would keep this node from voting.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

if TYPE_CHECKING:
    from coroctl.decision.lease_types import (
        Entry,
        Heartbeat,
        Identity,
        LeaseId,
        LeaseLoss,
        PersistentState,
        Reason,
        RuntimeState,
    )
    from coroctl.decision.operator_requests import Answer, Edit, Request
    from coroctl.model import NodeId

    Detail: TypeAlias = "LeaseId | Identity | Step | Reason | LeaseLoss | NodeId | str | int | None"


class Step(Enum):
    """A step of a promotion, a demotion or a clean-up on this node. It ends in Done or Failed."""

    ADD_ADDRESS = "add address"
    """The address is announced from then on. Each commit of the dead-man also renews the address's lifetime."""
    LOCK = "create the lock file"
    BRING_INVENTORY = "bring the inventory up"
    """Done at once if an earlier promotion has brought it up (`.lock.vmmgr.relocated` is there)."""
    START_SERVICE = "start the manager"
    """The unit compares the clock with `before` once more as it starts (ExecCondition). Failed after service_start_s.
    """
    CHECK_PORTS = "check the ports"
    """Failed if not all ports answer within service_start_s."""
    QUEUE_RECOVERY = "queue recovery, mark as relocated"
    STOP_SERVICE = "stop the manager"
    KILL_SERVICE = "kill the manager"
    """Send SIGKILL to the service's control groups, within service_kill_ms; this also ends a start or stop under way.
    The units' clean-up follows (see Killed). Without a `before` it includes the unmount; a restart keeps the mounts."""
    SILENCE_ADDRESS = "disarm"
    REMOVE_ADDRESS = "remove address"
    UNLOCK = "remove the lock files"
    RESTORE_DEAD_MAN = "put the dead-man's table back"
    PAUSE_VMS = "pause the machines"
    RESUME_VMS = "resume the machines"
    """Only VMs that this node's daemon has paused, also in a former run. Every run that is not suspended asks once."""
    EXIT = "exit"


STEPS_ABOUT_VMS = frozenset({Step.BRING_INVENTORY, Step.QUEUE_RECOVERY, Step.PAUSE_VMS, Step.RESUME_VMS})


class LogEvent(Enum):
    """An event that gets a line in the log."""

    INCARNATION = "incarnation"
    GRANTED = "granted"
    CLAIMED = "claimed"
    CLAIM_FAILED = "claim-failed"
    LEASE = "lease"
    RENEWED_AFTER_RESTART = "renewed-after-restart"
    LEASE_LOST = "lease-lost"
    GIVEN_UP = "given-up"
    STEP = "step"
    STEP_FAILED = "step-failed"
    SERVICE_BACK = "service-back"
    GATE_RESTORED = "gate-restored"
    MASTER = "master"
    COORDINATOR = "coordinator"
    SLAVE = "slave"
    SUSPENDED = "suspended"
    HAND_OVER = "hand-over"
    TAKEN_BACK = "taken-back"
    CONFIGURATION = "configuration"
    PROPOSED = "proposed"
    STAGED = "staged"
    COMMITTED = "committed"
    WITHDRAWN = "withdrawn"
    VOTES = "votes"
    STORAGE_FENCED = "storage-fenced"
    READMITTED = "readmitted"
    NEWEST_DATA = "newest-data"
    DATA_ABANDONED = "data-abandoned"
    UNREACHABLE = "master-unreachable"
    SERVICE_RESTARTED = "service-restarted"
    UNREACHABLE_OVER = "master-unreachable-over"


class Alarm(Enum):
    """A problem that needs an operator. The name is its code; catalogue/alarms/daemon.py has its sentence."""

    OLDER_STATE = auto()
    TWINS = auto()
    STATE_LOST = auto()
    CONFLICT = auto()
    MINORITY = auto()
    MAD_TERM = auto()
    STORE = auto()
    ADDRESS_GONE = auto()
    GATE_GONE = auto()
    PROMOTION = auto()
    TAKEOVER = auto()
    SERVICE = auto()
    NOT_ENDED = auto()
    NOT_STAGED = auto()
    POSITIONS = auto()
    NOT_ACCEPTED = auto()
    WAS_UNREACHABLE = auto()
    HAS_FAILED = auto()


class Send(NamedTuple):
    """Send the heartbeat to every configured node on every link, except to those in `left_out`."""

    heartbeat: Heartbeat
    whole: frozenset[NodeId]
    """The nodes that get all echoes and hellos. The others get `Heartbeat.only_for` them."""
    left_out: frozenset[NodeId]


class Store(NamedTuple):
    """Write the persistent state and fsync it. Ends in Stored or StoreFailed."""

    number: int
    record: PersistentState


class WriteRun(NamedTuple):
    """Write the state in /run, and arm the guard with its guard_until."""

    run: RuntimeState


class RenewDeadMan(NamedTuple):
    """Allow traffic from the virtual IP until exactly `until` (L6). Ends in DeadManCommitted or DeadManRefused."""

    ticket: int
    until: int
    """s + L; also the action's `before`."""


class RunStep(NamedTuple):
    """Carry out a step. Ends in Done, Failed, or Late."""

    number: int
    step: Step
    before: int = 0


class ReadPosition(NamedTuple):
    """Run `replica_position position TERM`. Ends in PositionRead or PositionFailed."""

    term: int


class EditFile(NamedTuple):
    """Edit the loaded file, raise its version, lint it, and keep the result. Ends in FileEdited or FileFailed."""

    number: int
    edit: Edit
    base: Identity
    above: int = 0
    """The new version is higher than this one, and than the version of `base`."""


class FetchFile(NamedTuple):
    """Request a file from a node and check it, without storing it. Ends in FileFetched or FileFailed."""

    number: int
    identity: Identity
    source: NodeId
    whatever_own: bool = False
    """True if a hand-edited file here is no obstacle: an operator wants it replaced, or it will not be replaced."""


class StageFile(NamedTuple):
    """Store the entry, and its file beside the loaded one (unless it is that one). Ends in FileStaged or FileFailed."""

    number: int
    staged: Entry


class LoadFile(NamedTuple):
    """Rename a staged or fetched file into place and reload corosync. Ends in ConfigurationLoaded or FileFailed."""

    number: int
    identity: Identity


class Relay(NamedTuple):
    """Pass a request on to the holder's daemon."""

    to: NodeId
    request: Request


class ForwardToVms(NamedTuple):
    """Pass a request to this holder's VM core. Ends in VmCoreAnswered; a request passed twice takes effect once."""

    request: Request


class Reply(NamedTuple):
    """Answer a request: to the operator if the request was made at this node, else to the daemon where it was made."""

    to: NodeId
    answer: Answer


class Log(NamedTuple):
    """Write one line to the log."""

    event: LogEvent
    term: int
    detail: Detail = None
    took_us: int = 0


class RaiseAlarm(NamedTuple):
    """Raise an alarm. The core raises it once, until the problem is over."""

    alarm: Alarm
    detail: str = ""


class Wake(NamedTuple):
    """Send a Tick at time `at` of this node's clock."""

    at: int


Action = (
    Send
    | Store
    | WriteRun
    | RenewDeadMan
    | RunStep
    | ReadPosition
    | EditFile
    | FetchFile
    | StageFile
    | LoadFile
    | Relay
    | ForwardToVms
    | Reply
    | Log
    | RaiseAlarm
    | Wake
)
