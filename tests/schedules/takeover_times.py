"""Measures how long the address is silent: after the master's death, and in a planned hand-over, with many seeds."""

from __future__ import annotations

from statistics import median
from typing import NamedTuple

from coroctl.decision.operator_requests import ChangeKind
from coroctl.model import NodeId
from coroctl.sim.clock import MS, SECOND
from tests.schedules.progress import Reached, unreported
from tests.schedules.schedule import Schedule, settings_of
from tests.simulator import Cluster


def holder(cluster: Cluster) -> NodeId:
    """Return the master's node ID."""
    found = cluster.holder()
    assert found is not None
    return found.node


class Spread(NamedTuple):
    """The distribution of the times of many runs, in milliseconds."""

    name: str
    runs: int
    least: float
    median: float
    p95: float
    most: float

    def __str__(self) -> str:
        return (
            f"{self.name:48}{self.runs:5} runs  min {self.least:7.1f}  median {self.median:7.1f}"
            f"  p95 {self.p95:7.1f}  max {self.most:7.1f} ms"
        )


def spread(name: str, times: list[int]) -> Spread:
    """Return the distribution of times, which are given in microseconds."""
    shown = sorted(time / MS for time in times)
    return Spread(name, len(shown), shown[0], median(shown), shown[int(0.95 * (len(shown) - 1))], shown[-1])


def serving(seed: int, lease_ms: int, heartbeat_ms: int) -> Cluster:
    """Return a cluster of three nodes that has had a master for a while. How long differs from seed to seed."""
    cluster = Cluster(seed, 3, settings_of(Schedule(seed, 3, lease_ms, heartbeat_ms, ())))
    cluster.start()
    cluster.run(8 * SECOND + int(cluster.random.random() * SECOND))
    return cluster


def silence(cluster: Cluster, after: int) -> int:
    """Return how long the address is silent, the first time after the moment `after`."""
    lines = [line for line in cluster.events if line.moment >= after and line.text.startswith("the address")]
    silent = next(line.moment for line in lines if line.text == "the address is silent")
    return next(line.moment for line in lines if line.text == "the address answers") - silent


def killed(seed: int, lease_ms: int, heartbeat_ms: int) -> int:
    """Return the time from the master's power-off until the next master's address answers."""
    cluster = serving(seed, lease_ms, heartbeat_ms)
    moment = cluster.timeline.now
    cluster.sim_nodes[holder(cluster)].power_off()
    cluster.run(10 * SECOND)
    answers = (line.moment for line in cluster.events if line.moment > moment and line.text == "the address answers")
    return next(answers) - moment


def handed_over(seed: int, lease_ms: int, heartbeat_ms: int) -> int:
    """Return how long the address is silent when an operator promotes another node."""
    cluster = serving(seed, lease_ms, heartbeat_ms)
    moment = cluster.timeline.now
    first = holder(cluster)
    cluster.ask(first, ChangeKind.PROMOTE, NodeId(first % 3 + 1))
    cluster.run(10 * SECOND)
    return silence(cluster, moment)


def distributions(runs: int = 100, reached: Reached = unreported) -> list[Spread]:
    """Return the three distributions of takeover times."""
    found = []
    for name, measure, lease_ms, heartbeat_ms in (
        ("master killed, defaults (lease 2000)", killed, 2000, 200),
        ("master killed, lease 500 heartbeat 100", killed, 500, 100),
        ("planned hand-over, address silent", handed_over, 2000, 200),
    ):
        times = []
        for seed in range(runs):
            reached(f"{name}, run {seed + 1} of {runs}")
            times.append(measure(seed, lease_ms, heartbeat_ms))
        found.append(spread(name, times))
    return found
