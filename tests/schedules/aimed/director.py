"""Watches a running cluster, injects faults, and writes each one down, so that the run can be played as a scenario."""

from __future__ import annotations

from bisect import insort
from random import Random
from typing import TYPE_CHECKING

from coroctl.sim.clock import MS, SECOND
from tests.schedules import faults, scenario
from tests.simulator.fault_types import Fault, Kind
from tests.simulator.health import master_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from coroctl.decision.mutation_flags import MutationFlags


class Director:
    """A scenario's command comes before all else that happens in its millisecond. So does a director's fault: the
    cluster always stands one microsecond before `now`.
    """

    def __init__(self, options: dict[str, str], mutation_flags: MutationFlags) -> None:
        self.options = options
        self.cluster = scenario.build(scenario.Script(options, (), 0), mutation_flags)
        self.cluster.keep_events = False
        self.settings = self.cluster.template
        self.nodes: list[int] = [one.node for one in self.settings.members]
        self.hosts: list[int] = [one.node for one in self.settings.members if not one.witness]
        self.copies: list[int] = [*self.settings.replicas]
        self.random = Random(0)  # noqa: S311  (a schedule, not a secret)
        self.master = self.hosts[0]
        """The node that served when `await_master` last found one."""
        self.now = 0
        self.rounds: list[int] = []
        self.begun: list[Fault] = []
        self.planned: list[Fault] = []

    def script(self) -> scenario.Script:
        return scenario.Script(self.options, tuple(self.begun), self.now)

    # Faults

    def do(self, kind: Kind, node: int = 0, us: int = 0, *extra: int | str, after: int = 0) -> None:
        """Plan a fault. Its times are rounded up to milliseconds, in which scenarios are written."""
        fault = Fault(self.now + whole_ms(after), kind, node, whole_ms(us), extra)
        insort(self.planned, fault, key=lambda one: one.at)

    def ask(self, verb: str, *words: int | str) -> None:
        """Have an operator send a request, mostly to the master."""
        self.do(Kind.ASK, self.master if self.chance(0.7) else self.random.choice(self.nodes), 0, verb, *words)

    # Time

    def wait(self, us: int) -> None:
        end, timeline = self.now + whole_ms(us), self.cluster.timeline
        while self.planned and self.planned[0].at < end:
            fault = self.planned.pop(0)
            timeline.run(fault.at - 1)
            timeline.now = fault.at
            self.begun.append(fault)
            faults.begin(self.cluster, fault)
        timeline.run(end - 1)
        self.now = end

    def until(self, found: Callable[[], int], limit_us: int, every_us: int = MS) -> int:
        """Let time pass until `found` returns something other than 0, and return that; 0 after `limit_us`."""
        end, heap = self.now + limit_us, self.cluster.timeline.heap
        while self.now < end:
            next_event = min(end, heap[0][0] if heap else end, self.planned[0].at if self.planned else end)
            self.wait(max(every_us, next_event + 1 - self.now))
            if result := found():
                return result
        return 0

    def await_master(self, limit_us: int, *, other_than: int = 0) -> bool:
        """Return whether a node serves within that time."""

        def serving() -> int:
            master = master_of(self.cluster)
            return master.node if master is not None and master.node != other_than else 0

        found = self.until(serving, limit_us, 20 * MS)
        self.master = found or self.master
        return bool(found)

    # Chance

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def seconds(self, least: float, most: float) -> int:
        return int(self.random.uniform(least, most) * SECOND)

    def outage(self) -> int:
        """Draw a duration that is mostly just long enough for another node to take over."""
        return self.settings.promise_us + (self.seconds(0, 0.5) if self.chance(0.9) else self.seconds(1, 6))

    def standby(self) -> int:
        """Draw a node that could be the next master."""
        return self.random.choice(self.others(self.hosts if self.cluster.database is None else self.copies))

    def others(self, nodes: Iterable[int]) -> list[int]:
        return [node for node in nodes if node != self.master]

    def some(self, nodes: list[int]) -> list[int]:
        """Draw one or more of the nodes, in any order."""
        return self.random.sample(nodes, self.random.randint(1, len(nodes)))


def whole_ms(us: int) -> int:
    return -(-us // MS) * MS
