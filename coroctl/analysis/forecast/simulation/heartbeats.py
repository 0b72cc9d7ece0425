"""A simulated node that spends no time on heartbeats that say nothing new.

A forecast covers a minute or more, in which 16 nodes would exchange 70,000 heartbeats. Here a node sends one only when
its advertised state changes. Before each step, it counts every node that it can reach as heard just now. Heartbeats
that arrive together are taken in by one step. tests/forecast compares the results with those of the full simulator.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import core
from coroctl.decision.events import Heard, Tick
from coroctl.decision.lease import holder, voter
from coroctl.decision.lease_types import CLAIMS
from coroctl.decision.state import StepContext
from coroctl.sim.clock import MS
from coroctl.sim.world.node import SimNode

if TYPE_CHECKING:
    from coroctl.decision.lease_types import AdvertisedState, Heartbeat, Identity
    from coroctl.decision.state import Peer
    from coroctl.model import NodeId
    from coroctl.sim.clock import Clock
    from coroctl.sim.world.cluster import Cluster
    from coroctl.sim.world.node import AnyEvent

ROUND_US = 4 * MS
"""Heartbeats arrive at multiples of this time."""
RENEWALS = 3
"""How often within a lease its holder renews it."""


class QuietNode(SimNode):
    def __init__(self, cluster: Cluster, node: NodeId, clock: Clock, loaded: Identity) -> None:
        super().__init__(cluster, node, clock, loaded)
        self.arriving: dict[NodeId, Heard] = {}
        self.refreshed_at: int | None = None
        """When the reachable nodes were last counted as heard; None while the nodes still get to know each other."""

    def receive(self, heard: Heard) -> None:
        """Have a heartbeat arrive in the next round, unless it cannot matter to this node."""
        if self.state is None or (self.refreshed_at is not None and not self.is_news(heard.heartbeat)):
            return
        if not self.arriving:
            timeline = self.cluster.timeline
            timeline.after(ROUND_US - timeline.now % ROUND_US, self.take_arriving)
        self.arriving[heard.heartbeat.sender] = heard

    def is_news(self, heartbeat: Heartbeat) -> bool:
        """Return whether the sender's state has changed. One voter has no use for the state of another's VMs."""
        assert self.state is not None
        peer, said = self.state.peers.get(heartbeat.sender), heartbeat.advertised
        if peer is None or peer.advertised is None or heartbeat.sender in self.arriving:
            return True
        if said.lease_state in CLAIMS or self.state.claim.lease_state in CLAIMS:
            return said != peer.advertised
        return said._replace(vm_status=peer.advertised.vm_status) != peer.advertised

    def take_arriving(self) -> None:
        arrived, self.arriving = self.arriving, {}
        self.refresh_if_due()
        if (before := self.state) is None:
            return
        ctx = self.context()
        holder.check_clock(ctx)
        for heard in arrived.values():
            core.absorb(ctx, heard)
        ctx.answers = False
        self.state, actions = core.conclude(ctx, before)
        self.pending.extend(actions)
        self.vm_core.after(before, self.state)
        self.work()

    def take(self, event: AnyEvent) -> None:
        self.refresh_if_due()
        super().take(event)

    def context(self) -> StepContext:
        assert self.state is not None
        return StepContext(self.state, self.clock.read(self.cluster.timeline.now), self.cluster.draw())

    def refresh_if_due(self) -> None:
        due = self.cluster.template.heartbeat_us // 2
        if self.refreshed_at is not None and self.cluster.timeline.now >= self.refreshed_at + due:
            self.refresh()

    def refresh(self) -> None:
        """Bring the state to where it would be after an exchange of heartbeats with all reachable nodes."""
        self.refreshed_at = self.cluster.timeline.now
        if self.state is None:
            return
        ctx = self.context()
        reached = {node: peer for node, peer in ctx.peers.items() if peer.echoed and self.reaches(node)}
        ctx.peers = ctx.peers | {node: _just_heard(ctx, peer) for node, peer in reached.items()}
        for peer in reached.values():
            if peer.advertised is not None and peer.advertised.lease_id is not None:
                voter.renew(ctx, peer.advertised)
        self.skip_beats(ctx, ctx.heartbeat.advertised)
        self.state = ctx.close()._replace(wake=0, idle_until=0)

    def skip_beats(self, ctx: StepContext, own: AdvertisedState | None) -> None:
        """Count a heartbeat as sent, and put off the next one. A stopping daemon counts its real ones."""
        claims, lease_us = ctx.claim.lease_state in CLAIMS, ctx.files.settings.lease_us
        due = ctx.heartbeat.due if ctx.instance.stopping else ctx.now + lease_us // (RENEWALS if claims else 1)
        ctx.heartbeat = ctx.heartbeat._replace(sequence=max(ctx.heartbeat.sequence, ctx.now), due=due)
        if claims and own is not None:
            voter.renew(ctx, own)
            if ctx.claim.sent_at:
                holder.advance(ctx)

    def reaches(self, node: NodeId) -> bool:
        return self.cluster.sim_nodes[node].state is not None and self.cluster.network.hears(self.node, node)

    def look_again(self) -> None:
        """Note the last heartbeats before a node or a link is lost, and have the core set its timer by them."""
        self.refresh()
        self.later(0, Tick())


def _just_heard(ctx: StepContext, peer: Peer) -> Peer:
    votes = peer.advertised is not None and peer.advertised.vote is not None
    with_vote = votes and peer.advertised is not None and peer.advertised.vote == ctx.claim.lease_id
    voted_at = ctx.now if with_vote else peer.echoed_with_vote
    return peer._replace(named=ctx.now, echoed=ctx.now, heard_at=ctx.now, echoed_with_vote=voted_at)
