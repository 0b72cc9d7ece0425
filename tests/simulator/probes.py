"""Simulates the hosts' probes, the master's look at its clients, and the filters that disturb both.

They run only from the command `probes` on, because their heartbeats would slow down all other schedules.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.events import ClientsWatched, Probed, ReadinessChanged
from coroctl.decision.lease_types import ProbeOutcome, ProbeResult
from coroctl.sim.clock import MS, SECOND

if TYPE_CHECKING:
    from coroctl.decision.lease_types import LeaseId
    from coroctl.decision.state import State
    from tests.simulator.cluster import Cluster
    from tests.simulator.node import Node

TURN_US, AGAIN_US, CONNECT_US, EVERY_US = 250 * MS, 2 * SECOND, 3 * SECOND, 20 * SECOND


class Probes:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.troubles: list[tuple[int, int | str]] = []
        """Each is a node, and a word of the command `clients` (tests/schedules/faults.py)."""
        self.runs = False
        self._aims: dict[int, tuple[int, LeaseId | None]] = {}
        self._asked: dict[int, int] = {}
        self._due: dict[int, int] = {}

    def start(self) -> None:
        if not self.runs:
            self.runs = True
            self._turn()

    def _has(self, node: int, *words: int | str) -> bool:
        return any((node, word) in self.troubles for word in words)

    def _answers(self, master: Node) -> bool:
        speaks = master.service_runs and master.kernel.speaks(self.cluster.timeline.now)
        return speaks and not self._has(master.node, "filtered", "restarting")

    def _turn(self) -> None:
        self.cluster.timeline.after(TURN_US, self._turn)
        for node, one in self.cluster.sim_nodes.items():
            if (state := one.state) is None or one.frozen or one.all_frozen or state.files.settings.is_witness(node):
                continue
            self._probe(one, state)
            is_ready = not self._has(node, "not-ready")
            if state.probes.ready is not is_ready:
                one.deliver(ReadinessChanged(is_ready))
            if state.reach.failing:
                is_served = self._answers(one) and not self._has(node, "idle")
                one.deliver(ClientsWatched(is_served, self._has(node, "restarting") or not one.service_runs))

    def _probe(self, host: Node, state: State) -> None:
        now, lease_id = self.cluster.timeline.now, state.disk.wanted.vote
        peer = state.peers.get(lease_id.node) if lease_id else None
        if peer is None or peer.advertised is None or not peer.advertised.serving:
            lease_id = None
        if self._aims.get(host.node) != (host.incarnation, lease_id):
            self._aims[host.node], self._due[host.node] = (host.incarnation, lease_id), now + AGAIN_US
            host.deliver(Probed(ProbeResult() if lease_id else ProbeResult(ProbeOutcome.ABSTAINS), ()))
        if lease_id is None or peer is None or peer.advertised is None:
            return
        if now >= self._due[host.node] or peer.advertised.probes.asked_at != self._asked.get(host.node, 0):
            works = self._answers(self.cluster.sim_nodes[lease_id.node]) and not self._has(lease_id.node, host.node)
            self._asked[host.node] = peer.advertised.probes.asked_at
            self._due[host.node] = now + (EVERY_US if works else CONNECT_US + AGAIN_US)
            result = ProbeResult(ProbeOutcome.SERVED if works else ProbeOutcome.FAILED, lease_id, peer.sequence)
            host.later(MS if works else CONNECT_US, Probed(result, ()))
