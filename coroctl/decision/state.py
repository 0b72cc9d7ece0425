"""Define the state of one node as frozen groups, and StepContext, in which a step replaces some of them.

This module has no rules. A State is never changed: a StepContext starts from one State, and `close` makes the next.
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.actions import Action
from coroctl.decision.lease_types import (
    NOBODY,
    AdvertisedState,
    Entry,
    Identity,
    LeaseId,
    LeaseState,
    MessageId,
    PersistentState,
    ProbeResult,
    Proposal,
    Reason,
)
from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from coroctl.decision.replicas.types import ReplicaState
from coroctl.decision.step_context import StepContextBase
from coroctl.decision.vms.types import EMPTY as NO_VMS
from coroctl.decision.vms.types import VmStatus
from coroctl.model import NodeId, Role

if TYPE_CHECKING:
    from coroctl.decision.actions import Alarm, Step
    from coroctl.decision.operator_requests import Answer, Edit, Request
    from coroctl.decision.settings import Settings, Voters


class DaemonInstance(NamedTuple):
    """This run of the daemon."""

    node: NodeId
    boot: int
    incarnation: int
    mutation_flags: MutationFlags = NO_MUTATION
    counter_stored: bool = False
    """True once the incarnation's counter is stored. The node sends nothing before."""
    grants_from: int = 0
    """The time from which on this node may vote (L9)."""
    holdoff_until: int = 0
    stopping: bool = False
    beats_left: int = 3
    """After a clean release: how many heartbeats the daemon still sends before it exits (L14)."""


class Environment(NamedTuple):
    """What corosync and the host report, and what follows from it for this node's role."""

    members: frozenset[NodeId] = frozenset()
    quorate: bool = False
    """What corosync reports, or what it reported before it ended, for as long as the grace lasts (L18)."""
    gone_at: int = 0
    """When the connection to corosync was lost; 0 once a report of the next corosync has been accepted (L18)."""
    withheld_members: frozenset[NodeId] = frozenset()
    """The members that a restarted corosync has reported without quorum. They count only if the grace ends (L18)."""
    carrier: bool = True
    ping: bool = True
    cut_off: bool = False
    guard_runs: bool = True
    systemd_answers: bool = True
    shared_disk: bool = False
    majority_at: int = 0
    """When this node last heard a majority."""
    quorum_since: int = 0
    """When quorum last returned after an outage (`quorum.track_quorum`); 0: this daemon has never had it."""
    quorum_lost_at: int = 0
    """Since when this node has no quorum; 0 while it has."""
    paused: bool | None = None
    """True if this run of the daemon paused the node's VMs. None: it did not, but a former run may have."""
    role: Role = Role.SLAVE
    reason: Reason | None = Reason.STARTING
    able_since: int = 0
    """Since when no reason has barred this node from the lease; 0 while one does."""
    coordinates: bool = False
    """True if this node holds the lease without the address."""
    leapt_at: int = 0
    """When a node last sent a term that no cluster can have reached."""
    unfit: Reason | None = None
    """The reason that bars this node from the address. It is also known while another reason bars the lease."""
    check: Reason | None = None
    """The reason that `node_check` gives; None if the node passes it, or if there is no such check."""
    recovers_vms: bool = False
    """True while the VM core has a recovery under way that a hand-over would interrupt (I6)."""


class Probes(NamedTuple):
    """What any host keeps for the rules in probes.py. A time is 0 while its condition does not hold."""

    result: ProbeResult = ProbeResult()
    reached: object = None
    """The targets of the last probe that has succeeded, which ended at `reached_at`."""
    reached_at: int = 0
    silent_since: int = 0
    """Since when no host answers this one's pings."""
    target_lost_at: int = 0
    ready: bool | None = None
    """Whether this node expects to serve if it is promoted; None until the daemon has said."""
    tried: bool = False


class LastResort(NamedTuple):
    """Why this node is the last resort, and since when (S6)."""

    reason: Reason | None = None
    since: int = 0


class Reach(NamedTuple):
    """What a master concludes from the probes. It ends with the role."""

    failing: int = 0
    """How many hosts fail. While any does, the daemon watches the clients."""
    restarting: bool = False
    doubted_since: int = 0
    """Since when the hosts agree, and neither a client nor a restart speaks against them (S4)."""
    unreachable: bool = False
    worked_at: int = 0
    """When a probe or a client was last known to be served."""
    drops_pings: bool = False
    unproven_since: int = 0
    """Since when nothing confirms `drops_pings`, although a standby could take over (S7)."""
    asked_at: int = 0


class PreviousInstance(NamedTuple):
    """An incarnation of a peer that was replaced by another one."""

    incarnation: int
    sent_at: int
    """When this node had sent its newest heartbeat, at the time of the replacement."""
    established: bool
    """True if heard for longer than a promise, while no other incarnation of its node was (duplicate_nodeids.py)."""


class Peer(NamedTuple):
    """Another node, as its heartbeats show it.

    `named`, `echoed` and `echoed_with_vote` are sequence numbers of this node's own heartbeats: each is also the time
    at which that heartbeat was sent (lease_types.Heartbeat.sequence).
    """

    incarnation: int
    sequence: int
    named: int = 0
    """The newest sequence number of this node that the peer's incarnation ever named, by echo or hello (L3)."""
    echoed: int = 0
    """The newest sequence number of this node that the peer's incarnation has processed (L4)."""
    echoed_with_vote: int = 0
    """Like `echoed`, but only from heartbeats that also had a vote for this node's lease (L5)."""
    advertised: AdvertisedState | None = None
    """None until the peer's first datagram was accepted."""
    stranger: MessageId | None = None
    """The newest datagram of an incarnation that is not accepted (L3)."""
    heard_at: int = 0
    """When this node and the peer last heard each other (L4)."""
    since: int = 0
    """Since when this incarnation is heard; until it is established (duplicate_nodeids.py), since when it alone is."""
    former: PreviousInstance | None = None
    rival: int = 0
    """An incarnation of the same node ID that is alive beside this one (duplicate_nodeids.py)."""
    alive_at: int = 0
    """While there is a rival: when a datagram of this incarnation last arrived (`rival_at`: one of the rival)."""
    rival_at: int = 0
    neither: bool = False
    """True if neither of the two incarnations is heard while both live."""
    echo_and_hello: tuple[dict[NodeId, MessageId], dict[NodeId, MessageId]] = ({}, {})
    """Echo and hello of the peer's newest heartbeat. They show whom the peer hears."""


class Disk(NamedTuple):
    """The persistent state: `wanted` is to be stored, `durable` is on disk, `storing` is being written."""

    wanted: PersistentState = PersistentState()
    durable: PersistentState = PersistentState()
    storing: PersistentState | None = None
    number: int = 0
    retry_at: int = 0
    stored_at: int = 0
    """When a store last succeeded."""


class VoterState(NamedTuple):
    promise_until: int = 0
    promise_us: int = 0
    freed: bool = False
    """True if exactly the lease that this node voted for is known to be given up (L7)."""
    given_up: LeaseId | None = None
    """The newest given-up lease that this node knows of, of any node. Heartbeats pass it on (L2)."""
    term: int = 0
    """The highest term that this node has seen, its own or another node's."""


class HandOver(NamedTuple):
    """The last hand-over, after which the next one to the same node is put off (L13)."""

    to: NodeId = NOBODY
    pause_us: int = 0
    pause_until: int = 0


class LeaseHolderState(NamedTuple):
    """The state of this node as a candidate or holder."""

    lease_state: LeaseState = LeaseState.VOTER
    lease_id: LeaseId | None = None
    since: int = 0
    until: int = 0
    """When a candidate gives its claim up, or a restarted holder its lease if no echo has come (L15)."""
    lease_us: int = 0
    promise_us: int = 0
    sent_at: int = 0
    """s: the newest send time that a majority has echoed (L5); 0 before the first echo."""
    backoff_until: int = 0
    failures: int = 0
    handed_until: int = 0
    """After a hand-over, this node is not eligible until this time (L13)."""
    handed_to: NodeId = NOBODY
    clean: bool = False
    """True if the service is certain to have stopped by the time that the hand-over is announced."""
    former_has_stopped: bool = False
    """True if the former holder has stopped its service and handed the role to this node, which need not wait then."""
    service_from: int = 0
    """The service must not be started before this time."""
    better: NodeId = NOBODY
    better_since: int = 0
    last_hand_over: HandOver = HandOver()
    forced: NodeId = NOBODY
    """The node that an operator promotes."""
    resumed: bool = False
    """True if this lease was claimed by a former run of the daemon (L15)."""

    def lease_until(self) -> int:
        """Return s + L, the end of the lease; 0 if no majority has echoed yet."""
        return self.sent_at + self.lease_us if self.sent_at else 0


class DeadMan(NamedTuple):
    """The dead-man's element in the kernel, as far as the kernel has confirmed it."""

    ticket: int = 0
    asked_at: int = 0
    """When the renewal in flight was requested; 0 if none is in flight."""
    asked_until: int = 0
    """The s + L that the renewal in flight asks for."""
    until: int = 0
    """s + L of the last confirmed commit; 0 once the address was silenced."""
    refused_since: int = 0
    """When the kernel first refused a renewal after the last commit; 0 if it has not."""


class RoleChange(NamedTuple):
    """The promotion or demotion that is being carried out: see promotion.py."""

    steps: tuple[Step, ...] = ()
    """The steps that are left, beginning with the one under way."""
    number: int = 0
    """The number of the step under way; 0 if that step has not been begun."""
    begun: int = 0
    started: int = 0
    demoting: bool = False
    """True if the steps are those of a planned demotion."""
    serving: bool = False
    starts: int = 0
    """How often the service was started in this promotion, or since the service was last lost."""
    single_start: bool = False
    """True if this promotion is expected to fail, so that further starts would only prolong the outage."""
    restarts: tuple[int, ...] = ()
    """When the service was lately restarted because it had ended, or did not answer."""
    failures: int = 0
    """How many promotions have failed in a row."""
    failed_at: int = 0
    """When the wait after the last failure began (`last_resort.waits_after_failure`); 0 if there is none."""
    cleaning: tuple[tuple[Step, int], ...] = ()
    """Clean-up steps under way, with their numbers. Nothing is promoted or released until all have succeeded."""
    cleaning_at: int = 0
    killed: bool = False
    """True once the KILL_SERVICE in `cleaning` has ended the processes, and only waits for the units' clean-up."""
    has_resources: bool = False
    """True if the address, the service or the lock file may be on this node."""
    guard_until: int = 0
    """The `guard_until` of a lease that was lost, while its clean-up is under way (lease_types.RuntimeState)."""
    release: bool = False
    """True if the lease is given up after the planned demotion; otherwise this node keeps it as coordinator."""
    owes_mark: bool = False
    """True if the demotion began while only this node had the newest commits (R10)."""
    had_service: bool = False
    """True if a file that was replaced since the promotion had a service, which may still run."""
    had_address: bool = False
    """True if such a file had a virtual IP, which may still be configured."""


class Adoption(NamedTuple):
    """An operator's request that this node replaces its own file by the cluster's (config/adopt.py)."""

    request: str
    identity: Identity
    source: NodeId


class LoadFailure(NamedTuple):
    """A file that corosync could not load."""

    identity: Identity
    wait_us: int
    until: int
    """The file is not loaded again before this time: `wait_us` after the last attempt."""


class Files(NamedTuple):
    """The loaded configuration, who votes, and what is staged beside the loaded file."""

    settings: Settings
    loaded: Entry
    """What the loaded file says: `settings.entry`."""
    loaded_at: int
    voters: Voters
    """The voters by the decided entry (`PersistentState.decided`), whatever the loaded file says."""
    staged: Entry | None = None
    number: int = 0
    """The number of the file operation in flight; 0 if none is."""
    fetching: Identity | None = None
    fetched: Identity | None = None
    staging: Entry | None = None
    loading: Identity | None = None
    retry_at: int = 0
    load_failure: LoadFailure | None = None
    adopting: Adoption | None = None


class Change(NamedTuple):
    """The one change of the configuration that the holder is making: see config/rollout.py."""

    edit: Edit
    origin: NodeId
    number: int
    """The number of the change's EditFile action."""
    since: int
    proposal: Proposal | None = None
    after: Settings | None = None
    """What the edited file says. None: the holder proposes of its own accord, and no operator waits for an answer."""
    why: str = ""
    """Why the change is being withdrawn; empty if it is not."""
    unaware: frozenset[NodeId] | None = None
    """Of an entry that may have been decided already (C4): the voters that had accepted no undecided one. Else None."""


class Operations(NamedTuple):
    """The holder's changes, and the operators' requests that are under way."""

    change: Change | None = None
    lease_answers: tuple[Answer, ...] = ()
    """The answers given under this lease: a request that arrives twice takes effect once."""
    ballot_count: int = 0
    settled: bool = False
    """True once whatever former holders may have had decided is known and taken care of (see config/rollout.py)."""
    priority_raised: bool = False
    """True once this node's priority has been raised since the promotion, or need not be."""
    closing: frozenset[NodeId] = frozenset()
    """The nodes whose storage ports this daemon is closing (D5)."""
    fenced: frozenset[NodeId] = frozenset()
    """All that were in `closing` under this lease, and have not been resumed since."""
    raise_at: int = 0
    """When the holder may again attempt a change of its own accord."""
    outranked_at: int = 0
    """Since when a minority has loaded a file with a higher version than the cluster's; 0 if none has."""
    pending_requests: tuple[tuple[Request, int], ...] = ()
    """Requests that operators made at this node, each with the time until which it waits for the holder's answer."""
    operator_answers: tuple[Answer, ...] = ()
    """The last answers to operators who asked at this node."""


class HeartbeatState(NamedTuple):
    sequence: int = 0
    """When this node sent its newest heartbeat (lease_types.Heartbeat.sequence)."""
    due: int = 0
    advertised: AdvertisedState | None = None


class State(NamedTuple):
    instance: DaemonInstance
    files: Files
    disk: Disk
    environment: Environment = Environment()
    peers: dict[NodeId, Peer] = {}  # noqa: RUF012  (never changed: a StepContext replaces it)
    voter_state: VoterState = VoterState()
    claim: LeaseHolderState = LeaseHolderState()
    dead_man: DeadMan = DeadMan()
    role_change: RoleChange = RoleChange()
    operations: Operations = Operations()
    heartbeat: HeartbeatState = HeartbeatState()
    vm_status: VmStatus = NO_VMS
    """The state of this node's VMs, for the heartbeats. The VM core provides it; this core reads only its epoch."""
    replica: ReplicaState = ReplicaState()
    probes: Probes = Probes()
    reach: Reach = Reach()
    last_resort: LastResort = LastResort()
    alarms: frozenset[Alarm] = frozenset()
    numbers: int = 0
    """The last number given to an operation."""
    idle_until: int = 0
    """The earliest deadline of any rule, if this node is an idle holder (fast_path.py); else 0."""
    wake: int = 0
    """The time at which the core wants a Tick."""


_groups_of = attrgetter(*State._fields)


class StepContext(StepContextBase[Action]):
    """One step in progress: the groups of a State, replaced as the rules say, and the actions so far."""

    def __init__(self, state: State, now: int, draw: int) -> None:
        (
            self.instance,
            self.files,
            self.disk,
            self.environment,
            self.peers,
            self.voter_state,
            self.claim,
            self.dead_man,
            self.role_change,
            self.operations,
            self.heartbeat,
            self.vm_status,
            self.replica,
            self.probes,
            self.reach,
            self.last_resort,
            self.alarms,
            numbers,
            self.idle_until,
            _,
        ) = state
        super().__init__(now, numbers)
        self.draw = draw
        self.answers = False
        self.heard: dict[NodeId, AdvertisedState] = {}

    @property
    def decided(self) -> Entry:
        """The newest entry that this node knows to be decided."""
        return self.disk.wanted.decided

    def close(self) -> State:
        """Return the state after the step."""
        return State._make(_groups_of(self))
