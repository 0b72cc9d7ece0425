"""Random schedules with fencing: those with VMs, plus agents that fail, lie and hang, watchdogs, and late thaws.

They are drawn apart from the seed's ordinary schedule, so that the ordinary schedules stay what they are.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from coroctl.decision.settings import Fencing
from coroctl.sim.clock import SECOND
from tests.schedules.random_schedule import LAST_BEGIN, draw_plain, span
from tests.schedules.schedule import ALL_OVER
from tests.schedules.vm_schedule import draw_with_vms
from tests.simulator.fault_types import Fault, Kind
from tests.simulator.power import AGENTS

if TYPE_CHECKING:
    from tests.schedules.schedule import Schedule

WATCHDOGS_S = (2, 5, 10)
BLOWS = (Kind.OFF, Kind.OFF, Kind.FREEZE_ALL, Kind.FREEZE_ALL, Kind.FREEZE, Kind.ISOLATE, Kind.SHUTDOWN, Kind.CUT)


def draw_fenced(seed: int) -> Schedule:
    """Return the schedule of a seed, with fencing."""
    drawn = draw_with_vms(seed)
    random = Random(f"fencing of {seed}")  # noqa: S311  (a schedule, not a secret)
    fencing = random.choice((Fencing.AGENT, Fencing.WATCHDOG, Fencing.NONE))
    # Half of the schedules have no other faults, or hardly any VM would be recovered before the end.
    alone = random.random() < 0.5
    faults = [one for one in drawn.faults if not alone or one.kind in (Kind.DEFINE_VM, Kind.ASK, Kind.COMMAND_FAILS)]
    for _ in range(random.randint(1, 3)):
        faults += blow(random, drawn.nodes)
    watchdog_s = random.choice(WATCHDOGS_S) if fencing is Fencing.WATCHDOG or random.random() < 0.2 else 0
    return drawn._replace(
        faults=tuple(sorted(faults, key=lambda one: (one.at, str(one)))), fencing=fencing, watchdog_s=watchdog_s
    )


def draw_without_service(seed: int) -> Schedule:
    """Return a schedule with fencing in which no node can serve for most of the time, and some disks are full."""
    drawn = draw_fenced(seed)
    random = Random(f"no service of {seed}")  # noqa: S311  (a schedule, not a secret)
    faults = [*drawn.faults]
    for node in range(1, drawn.nodes + 1):
        at = random.randint(7 * SECOND, 12 * SECOND)
        if random.random() < 0.5:
            faults.append(Fault(at, Kind.UPLINK, node, ALL_OVER - at))
        else:
            faults.append(Fault(at, Kind.BREAK, node, ALL_OVER - at, ("START_SERVICE",)))
            faults.append(Fault(at, Kind.SERVICE_ENDS, node))
        if random.random() < 0.3:
            at = random.randint(7 * SECOND, LAST_BEGIN)
            faults.append(Fault(at, Kind.DISK_FULL, node, random.randint(SECOND, ALL_OVER - at)))
    return drawn._replace(faults=tuple(sorted(faults, key=lambda fault: fault.at)), check_liveness=False)


def draw_halted(seed: int) -> Schedule:
    """Return a schedule in which hypervisors stop nodes, amid other faults; each takeover waits for the fence."""
    drawn = draw_plain(seed)
    random = Random(f"halts of {seed}")  # noqa: S311  (a schedule, not a secret)
    faults = [*drawn.faults]
    for _ in range(random.randint(1, 4)):
        at = random.randint(5 * SECOND, LAST_BEGIN)
        faults.append(Fault(at, Kind.HALT, random.randint(1, drawn.nodes), span(random, at)))
    return drawn._replace(
        faults=tuple(sorted(faults, key=lambda one: one.at)), fencing=Fencing.AGENT, takeover_waits=True
    )


def blow(random: Random, nodes: int) -> list[Fault]:
    """Make a node fail for so long that others may think it dead, often with an agent that does not work properly."""
    at, us, node = random.randint(15, 22) * SECOND, random.randint(8, 18) * SECOND, random.randint(1, nodes)
    kind = random.choice(BLOWS)
    extra = (random.choice([one for one in range(1, nodes + 1) if one != node]),) if kind is Kind.CUT else ()
    found = [Fault(at, kind, node, us, extra)]
    if random.random() < 0.6:
        found.append(Fault(at, Kind.AGENT, node, random.randint(1, 18) * SECOND, (random.choice(AGENTS),)))
    if random.random() < 0.5:
        found.append(Fault(at + random.randint(1, us // SECOND) * SECOND, Kind.ON, node))
    elif kind is Kind.OFF and random.random() < 0.5:
        # The operator confirms only the death of a node that is off.
        asked_at = at + random.randint(1, us // SECOND) * SECOND
        found.append(Fault(min(asked_at, at + us), Kind.ASK, random.randint(1, nodes), 0, ("CONFIRM_DEAD", node)))
    return found
