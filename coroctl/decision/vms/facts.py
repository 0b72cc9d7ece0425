"""Facts about the lease and the other nodes, taken from the lease core's state for the VM core.

Only this module of the VM core reads that state. It decides nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.lease.former_holders import waited_for_here
from coroctl.decision.lease.quorum import is_in_grace, is_quorum_lost
from coroctl.decision.lease_types import NOBODY, LeaseId, LeaseState, MessageId
from coroctl.decision.state import StepContext
from coroctl.decision.vms.types import EMPTY, VmStatus
from coroctl.model import Role

if TYPE_CHECKING:
    from coroctl.decision.lease_types import AdvertisedState
    from coroctl.decision.settings import Fencing, Member
    from coroctl.decision.state import Peer, State
    from coroctl.model import NodeId


class NodeFact(NamedTuple):
    """What is known of another node from its last accepted heartbeat."""

    vm_status: VmStatus
    incarnation: int
    message_id: MessageId
    """The id of the node's newest datagram."""
    heard: bool
    """The node is heard mutually within L (L4): its last heartbeat echoes one of this incarnation of this node."""
    heard_at: int
    """When the node was last heard mutually."""
    listed: bool
    """corosync has the node among its members."""
    stopping: bool
    suspended: bool
    heard_until: int
    """When the node stops counting as heard, unless another heartbeat comes: L after what it has echoed."""
    echoed: int
    """The newest sequence of this incarnation that the node has processed (a clock reading); 0: none."""
    echo_and_hello: tuple[dict[NodeId, MessageId], dict[NodeId, MessageId]]
    """The nodes that the other node hears, by echo and hello."""


class Leader(NamedTuple):
    """The holder of the newest lease that this node has granted or heard of."""

    term: int
    node: NodeId


class Facts(NamedTuple):
    """Everything that the VM core knows of the lease. Times are of this node's clock, in microseconds."""

    leader: Leader | None
    lease_until: int
    """When this node's own lease ends; 0 if it holds none."""
    is_master: bool
    """This node holds the lease as master: from the beginning of its promotion until its demotion begins."""
    suspended: bool
    """This node is below quorum, suspended by an operator, or fenced by storage (D5)."""
    nodes: dict[NodeId, NodeFact]
    replicas: frozenset[NodeId]
    """The nodes that are configured with `replication: on`, and the witnesses."""
    weights: dict[NodeId, int]
    majority: int
    lease_us: int
    promise_us: int
    members: frozenset[NodeId]
    """The members of the cluster, as corosync lists them."""
    stopping: bool
    """This daemon is stopping."""
    has_resources: bool
    """The virtual IP, the service or the lock file may be on this node, also while they are being removed."""
    quorate: bool
    """This node has not lost quorum (`is_quorum_lost`), or still has a lease under which its service stops (L19)."""
    sent_at: int
    """When this node sent its newest heartbeat: the heartbeat's sequence number."""
    fencing: Fencing
    migrates: bool
    """Moves are live (`migration_uri` is set)."""
    recover_stopped: bool
    unreleased: frozenset[NodeId]
    """On a holder: the nodes for whose fencing the virtual IP waits (former_holders.py)."""
    resumed_by: int
    """The number of this incarnation, if a former one had claimed the lease that it holds (L15); else 0."""
    quorum_since: int = 0
    """When quorum last returned to this node: after an outage, or when a daemon that the majority needs was started."""
    service_stop_us: int = 0
    members_in_file: tuple[Member, ...] = ()
    takeover_waits: bool = False
    """`takeover_waits: fence` is in force, so `unreleased` is not only about a shared disk."""
    strangers: tuple[tuple[NodeId, MessageId], ...] = ()
    """For each node, the newest datagram of an incarnation that is not accepted yet."""
    out_of_service: bool = False
    """This node is suspended by an operator, or fenced by storage, whether or not it has quorum."""
    is_coordinator: bool = False
    """This node holds a valid lease, and is neither master nor a witness, nor without quorum."""
    has_old_members: bool = False
    """corosync is restarting here (L18), so nodes may have joined that `members` lacks."""

    @property
    def may_lead(self) -> bool:
        """I1: whether this node may open an epoch of the inventory, and fence. That does not depend on the service."""
        return self.is_master or self.is_coordinator

    def is_closed(self, node: NodeId) -> bool:
        """Return True if the node is in maintenance, and so gets no further VMs."""
        return any(one.node == node and one.maintenance and one.maintenance.is_closed for one in self.members_in_file)

    def is_witness(self, node: NodeId) -> bool:
        return any(one.node == node and one.witness for one in self.members_in_file)


def facts_of(state: State, now: int) -> Facts:
    """Return the facts that the lease core's state has now."""
    claim, settings = state.claim, state.files.settings
    lease_us = max(claim.lease_us, settings.lease_us)
    own = claim.lease_id if claim.lease_state is LeaseState.HOLDER else None
    until = claim.lease_until() if own is not None else 0
    # L19: such a holder only stops its service. It must fence nobody, as its corosync lists too few members.
    is_stopping_without_quorum = until > now and state.environment.quorum_lost_at > 0
    voters = state.files.voters
    nodes = {
        node: node_fact(peer, peer.advertised, now - lease_us, state, node)
        for node, peer in state.peers.items()
        if peer.advertised is not None
    }
    is_master = until > now and state.role_change.has_resources and not state.role_change.demoting
    is_witness = settings.is_witness(state.instance.node)
    return Facts(
        leader_of(state, nodes),
        until,
        is_master,
        state.environment.role is Role.SUSPENDED,
        nodes,
        settings.inventory_replicas,
        voters.weights,
        voters.majority,
        lease_us,
        max(claim.promise_us, settings.promise_us),
        state.environment.members,
        state.instance.stopping,
        state.role_change.has_resources or bool(state.role_change.cleaning),
        is_stopping_without_quorum or not is_quorum_lost(StepContext(state, now, 0)),
        state.heartbeat.sequence,
        settings.fencing,
        settings.migrates,
        settings.recover_stopped,
        waited_for_here(state),
        state.disk.durable.counter if claim.resumed else 0,
        max(state.environment.quorum_since, majority_since(state, nodes, now)),
        settings.service_stop_us,
        settings.members,
        state.disk.wanted.decided.takeover_waits,
        strangers=tuple((node, peer.stranger) for node, peer in state.peers.items() if peer.stranger),
        out_of_service=is_out_of_service(state, state.instance.node),
        is_coordinator=until > now and not (is_master or is_witness or is_stopping_without_quorum),
        has_old_members=is_in_grace(state.environment),
    )


def is_out_of_service(state: State, node: NodeId) -> bool:
    member = state.files.settings.member(node)
    return (member is not None and member.suspended) or node in state.disk.wanted.decided.fenced


def majority_since(state: State, nodes: dict[NodeId, NodeFact], now: int) -> int:
    """Return since when this node has known the daemons of a majority that it hears; `now` if it hears none.

    This notices a reboot that was too quick to count as an outage (`quorum.track_quorum`).
    """
    heard = [(state.peers[node].since, node) for node, fact in nodes.items() if fact.heard]
    weight = 0
    for since, node in sorted([(0, state.instance.node), *heard]):
        weight += state.files.voters.weights.get(node, 0)
        if weight >= state.files.voters.majority:
            return since
    return now


def node_fact(peer: Peer, advertised: AdvertisedState, floor: int, state: State, node: NodeId) -> NodeFact:
    return NodeFact(
        advertised.vm_status,
        peer.incarnation,
        MessageId(peer.incarnation, peer.sequence),
        bool(peer.echoed) and peer.echoed >= floor,
        peer.heard_at,
        node in state.environment.members,
        advertised.stopping,
        is_out_of_service(state, node),
        peer.echoed + state.files.settings.lease_us,
        peer.echoed,
        peer.echo_and_hello,
    )


def leader_of(state: State, nodes: dict[NodeId, NodeFact]) -> Leader | None:
    """I3: return the owner of the newest lease id among this node's vote, its own claim, and those that it hears.

    A lease that was given up does not count. Several nodes may have claimed one term, and at most one of them holds the
    lease: that one counts first. So a failed claim of this node does not keep it from following the holder.
    """
    known: list[LeaseId] = [
        lease_id for lease_id in (state.disk.wanted.vote, state.claim.lease_id) if lease_id is not None
    ]
    held = [state.claim.lease_id] if state.claim.lease_state is LeaseState.HOLDER else []
    for node in nodes:
        advertised = state.peers[node].advertised
        if nodes[node].heard and advertised is not None:
            known += [one for one in (advertised.lease_id, advertised.vote) if one is not None]
            held += [advertised.lease_id] if advertised.lease_state is LeaseState.HOLDER else []
    alive = [one for one in known if one in held or one != state.voter_state.given_up]
    newest = max(alive, key=lambda one: (one.term, one in held), default=None)
    return Leader(newest.term, newest.node) if newest is not None and newest.node != NOBODY else None


def concerned(state: State) -> bool:
    """Return True if any node has something to do with VMs. Otherwise the VM core is not called at all."""
    if any(member.replica for member in state.files.settings.members) or waited_for_here(state):
        return True
    return any(peer.advertised is not None and peer.advertised.vm_status != EMPTY for peer in state.peers.values())


def differs(before: State, after: State) -> bool:
    """Return True if a step of the lease core has changed a fact that the VM core uses, times aside."""
    if before.peers is not after.peers:
        for node, peer in after.peers.items():
            known = before.peers.get(node)
            if known is peer:
                continue
            if (
                known is None
                or known.incarnation != peer.incarnation
                or (
                    known.advertised is not peer.advertised
                    and vm_facts_in(known.advertised) != vm_facts_in(peer.advertised)
                )
            ):
                return True
            if peer.heard_at - known.heard_at > after.files.settings.lease_us:
                return True
    return (
        before.claim.lease_state is not after.claim.lease_state
        or bool(before.claim.sent_at) is not bool(after.claim.sent_at)
        or before.role_change.has_resources is not after.role_change.has_resources
        or before.role_change.demoting is not after.role_change.demoting
        or before.environment.role is not after.environment.role
        or before.environment.members != after.environment.members
        or before.environment.gone_at != after.environment.gone_at
        or before.environment.quorum_lost_at != after.environment.quorum_lost_at
        or before.files.settings is not after.files.settings
        or before.disk.wanted.decided.suspended != after.disk.wanted.decided.suspended
        or before.disk.wanted.vote != after.disk.wanted.vote
        or before.voter_state.given_up != after.voter_state.given_up
        or before.disk.wanted.former != after.disk.wanted.former
    )


def vm_facts_in(advertised: AdvertisedState | None) -> tuple[object, ...]:
    """Return the parts of a heartbeat that the VM core uses."""
    if advertised is None:
        return ()
    return advertised.vm_status, advertised.lease_state, advertised.lease_id, advertised.vote, advertised.stopping
