"""The simulated clusters on the wall of the demo."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.demo.cluster import SimulatedCluster
from coroctl.model import NodeId

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import IO

    from coroctl.sources.feed import Update

OFFLINE: Final = {"prod-eu": (2, 3), "prod-us": (3,), "prod-asia": ()}
"""The name of each cluster, and its nodes that have no power."""


def clusters(new_log: Callable[[], IO[str]]) -> dict[str, SimulatedCluster]:
    """Return the clusters by name. The last one has the faults of the usual demo, one after the other."""
    steady = {name: SteadyCluster(new_log(), name, offline) for name, offline in OFFLINE.items()}
    return {**steady, "staging": SimulatedCluster(new_log())}


class SteadyCluster(SimulatedCluster):
    """A simulated cluster that stays in one state until the user acts on it."""

    def __init__(self, log: IO[str], name: str, offline: Iterable[int]) -> None:
        super().__init__(log)
        self._name = name
        self._is_told, self._night = False, ()
        self._offline = [NodeId(node) for node in offline]

    def start(self, publish: Callable[[Update], object]) -> None:
        def pass_on(update: Update) -> None:
            with self._lock:
                while self._offline:  # only now, when the cluster has formed
                    self._cluster.sim_nodes[self._offline.pop()].power_off()
            publish(update._replace(snapshot=update.snapshot._replace(cluster_name=self._name)))

        super().start(pass_on)
