"""Random schedules with a replicated database: the seed's ordinary faults, plus replicas that lag or fail."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from coroctl.sim.clock import SECOND
from tests.schedules.random_schedule import LAST_BEGIN, by_time, draw_plain, span
from tests.simulator.fault_types import Fault, Kind

if TYPE_CHECKING:
    from tests.schedules.schedule import Schedule

BLOWS = (Kind.OFF, Kind.ISOLATE, Kind.FREEZE_ALL, Kind.KILL, Kind.SERVICE_ENDS, Kind.POSITION_FAILS, Kind.LAG)
OTHER_NODES = frozenset({"NODE_ADD", "NODE_REMOVE", "RESTORE"})


def draw_with_database(seed: int) -> Schedule:
    """Return the schedule of a seed. The nodes with a copy stay the same, and so does k."""
    drawn = draw_plain(seed)
    random = Random(f"database of {seed}")  # noqa: S311  (a schedule, not a secret)
    nodes = range(1, drawn.nodes + 1)
    faults = [one for one in drawn.faults if keeps_the_nodes(one)]
    for _ in range(random.randint(2, 5)):
        at = random.randint(6 * SECOND, LAST_BEGIN - 4 * SECOND)
        faults.append(Fault(at - 2 * SECOND, Kind.LAG, random.choice(nodes), span(random, at)))
        faults.append(Fault(at, Kind.POSITION_SLOW, random.choice(nodes), span(random, at), (random.randint(1, 2000),)))
        for _ in range(random.randint(1, 2)):
            faults.append(Fault(at, random.choice(BLOWS), random.choice(nodes), span(random, at)))
            at += random.randint(0, 3 * SECOND)
    replicas = random.choice((drawn.nodes, drawn.nodes, drawn.nodes - 1))
    return drawn._replace(faults=by_time(*faults), replicas=replicas, replica_sync=random.randint(1, replicas - 1))


def keeps_the_nodes(fault: Fault) -> bool:
    if fault.kind is Kind.ASK:
        return fault.extra[0] not in OTHER_NODES
    return not any(str(word).startswith(("add=", "remove=")) for word in fault.extra)
