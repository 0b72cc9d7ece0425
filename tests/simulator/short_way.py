"""Passes messages as objects, as forecasts do: for a search that copies clusters, and where cryptography is missing."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.sim.world.effects import perform
from tests.simulator.network import VERSION

if TYPE_CHECKING:
    from coroctl.decision.actions import Relay, Reply, Send
    from coroctl.decision.state import State
    from tests.simulator.node import Node


class ShortWay:
    """Takes the place of a `Wire`. Every field arrives, whatever protocol the node is limited to."""

    protocol = VERSION

    def __init__(self, sim_node: Node) -> None:
        self._sim_node = sim_node

    def follow(self, _state: State) -> None:
        """There are no addresses to configure."""

    def perform(self, action: Send | Relay | Reply) -> None:
        perform(self._sim_node, action)
