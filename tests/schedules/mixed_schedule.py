"""Random schedules that mix all features: each is drawn independently of the others, and so are their faults.

A schedule in which operators have changed the nodes or the copies ends as they would end it: they install the first
file again. Then a master is expected, unless copies of the data were destroyed.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from coroctl.decision.settings import Fencing
from coroctl.sim.clock import MS, SECOND
from tests.schedules import fence_schedule, random_schedule, vm_schedule
from tests.schedules.random_schedule import LAST_BEGIN, by_time, span
from tests.schedules.schedule import ALL_OVER, Schedule
from tests.simulator.fault_types import Fault, Kind

if TYPE_CHECKING:
    from collections.abc import Callable

    Story = Callable[[Random, Schedule, int], list[Fault]]

TIMES = ((2000, 500), (1000, 200), (1000, 200), (800, 200), (500, 100), (200, 50))
"""Pairs of lease_ms and heartbeat_ms."""
BLOWS = (Kind.OFF, Kind.OFF, Kind.ISOLATE, Kind.FREEZE_ALL, Kind.FREEZE, Kind.KILL, Kind.UPLINK)
EDITS = frozenset({Kind.BY_HAND, Kind.BY_HAND_EVERYWHERE, Kind.FIRST_FILE, Kind.COPY})
OTHER_NODES = frozenset({"NODE_ADD", "NODE_REMOVE", "RESTORE"})


def draw_mixed(seed: int) -> Schedule:
    """Return the schedule of a seed."""
    random = Random(f"mixture of {seed}")  # noqa: S311  (a schedule, not a secret)
    drawn = features(random, seed)
    stories = [story for story, applies in STORIES if applies(drawn)]
    faults = [fault for _ in range(random.randint(0, 4)) for fault in random_schedule.one(random, drawn.nodes)]
    at = random.randint(6 * SECOND, 12 * SECOND)
    for _ in range(random.randint(2, 7)):
        faults += random.choice(stories)(random, drawn, at)
        at = min(at + random.choice((300 * MS, 2 * SECOND, 8 * SECOND)) * random.randint(1, 10) // 10, LAST_BEGIN)
    if drawn.vms:
        faults += [fault for node in hosts(drawn) for fault in vm_schedule.define_vms(random, node)]
        faults += [vm_schedule.command(random, drawn.nodes) for _ in range(random.randint(0, 10))]
        faults += [vm_schedule.own_fault(random, drawn.nodes) for _ in range(random.randint(0, 2))]
    if drawn.migrates:
        faults += [vm_schedule.migration_fault(random, drawn.nodes) for _ in range(random.randint(0, 2))]
    faults = [one._replace(us=min(one.us, ALL_OVER - one.at)) for one in faults if one.at < ALL_OVER]
    faults = [one for one in faults if one.kind not in (Kind.OFF, Kind.ISOLATE) or one.us]
    return drawn._replace(
        faults=by_time(*faults),
        first_file_again=any(map(changes_the_nodes, faults)),
        check_liveness=all(one.kind is not Kind.DATA_LOST for one in faults),
    )


def features(random: Random, seed: int) -> Schedule:
    """Draw a cluster without faults."""
    nodes, witness = random.choice(((3, True), (3, True), (3, True), (3, False), (4, False), (5, False), (5, True)))
    database, vms = random.random() < 0.75, random.random() < 0.3
    replicas = random.randint(max(2, nodes // 2 + 1 - witness), nodes - witness) if database or vms else 0
    fencing = random.choice(tuple(Fencing))
    drawn = Schedule(seed, nodes, *random.choice(TIMES), (), witness=witness, replicas=replicas, vms=vms)
    return drawn._replace(
        replica_sync=random.randint(1, replicas - 1) if database else None,
        failback=random.random() < 0.3,
        fencing=fencing,
        watchdog_s=random.choice(fence_schedule.WATCHDOGS_S) if fencing is Fencing.WATCHDOG else 0,
        takeover_waits=fencing is Fencing.AGENT and random.random() < 0.4,
        shared_disk=tuple(hosts(drawn)) if random.random() < 0.35 else (),
        migrates=vms and random.random() < 0.5,
        service_first=random.random() < 0.2,
    )


def hosts(drawn: Schedule) -> range:
    return range(2 if drawn.witness else 1, drawn.nodes + 1)


def copies(drawn: Schedule) -> range:
    return range(drawn.nodes - drawn.replicas + 1, drawn.nodes + 1)


def anywhere(random: Random, drawn: Schedule) -> int:
    return random.randint(1, drawn.nodes)


def changes_the_nodes(fault: Fault) -> bool:
    if fault.kind in (Kind.BY_HAND, Kind.BY_HAND_EVERYWHERE):
        return not fault.extra[1].startswith(("prio=", "times="))
    return fault.kind is Kind.ASK and fault.extra[0] in OTHER_NODES


def seconds(random: Random, least: float, most: float) -> int:
    return int(random.uniform(least, most) * SECOND)


# Any cluster


def blow(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Hit a host, for so long that another one may take over."""
    return [Fault(at, random.choice(BLOWS), random.choice(hosts(drawn)), seconds(random, 0.5, 12))]


def failing_check(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    return [Fault(at, Kind.CHECK, random.choice(hosts(drawn)), seconds(random, 0.5, 12))]


def slow_disks(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    slow = random.sample(range(1, drawn.nodes + 1), random.randint(1, drawn.nodes))
    return [Fault(at, Kind.DISK_SLOW, node, seconds(random, 1, 10), (random.choice((50, 300, 1200)),)) for node in slow]


def lost_proposal(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Move the role for a moment, and cut off a host when it proposes an entry."""
    one, other = random.sample(hosts(drawn), 2)
    trap = Fault(at, Kind.ISOLATE_PROPOSER, other, seconds(random, 3, 12))
    return [trap, Fault(at, Kind.UPLINK, one, seconds(random, 0.5, 2))]


def edit(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Edit or replace the file on one node, or on all."""
    node = random.choice(hosts(drawn))
    words = [f"prio={node}:{random.randint(1, 99)}", f"times={'%d:%d' % random.choice(TIMES)}", f"remove={node}"]  # noqa: UP031
    if drawn.replica_sync is not None:
        words += [f"stale={node}"] if drawn.replicas == 2 else [f"sync={random.randint(1, drawn.replicas - 1)}"]
    if not drawn.vms:  # The simulated inventory stays on the same nodes.
        words += [f"copy={node}:{random.randint(0, 1)}", f"witness={node}"]
    raised, where = random.choice((0, 1, 1, 1, 3)), random.choice((0, 0, anywhere(random, drawn)))
    if random.random() < 0.4:
        return [Fault(at, Kind.FIRST_FILE, where, 0, (raised,))]
    return [Fault(at, Kind.BY_HAND if where else Kind.BY_HAND_EVERYWHERE, where, 0, (raised, random.choice(words)))]


def change_of_nodes(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Ask at two nodes, of which one may be down, to remove a node, to add one, or to restore a former file."""
    words = random.choice(
        (
            ("NODE_REMOVE", random.choice(hosts(drawn))),
            ("NODE_ADD", drawn.nodes + 1, random.randint(1, 100)),
            ("RESTORE", 0, random.randint(1, 4)),
        )
    )
    return [Fault(at + number * 300 * MS, Kind.ASK, anywhere(random, drawn), 0, words) for number in range(2)]


def switchover(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    return [
        Fault(at, Kind.ASK, anywhere(random, drawn), 0, ("PRIORITY", random.choice(hosts(drawn)), 100 + at // SECOND))
    ]


# Fencing and the shared disk


def frozen_with_disk(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Keep a host from unmounting, and have operators change the nodelist while it is waited for."""
    node, lasts = random.choice(hosts(drawn)), seconds(random, 4, 14)
    found = [
        Fault(at, Kind.MOUNT_BUSY, node, lasts),
        Fault(at, random.choice((Kind.FREEZE_ALL, Kind.ISOLATE)), node, lasts),
    ]
    return found + random.choice((edit, change_of_nodes))(random, drawn, at + seconds(random, 1, 6))


def restore_without_master(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Remove a host, add it as the preferred one, freeze it, and restore one of the files from before."""
    node, asked = random.sample(hosts(drawn), 2)
    return [
        Fault(at, Kind.ASK, asked, 0, ("NODE_REMOVE", node)),
        Fault(at + SECOND, Kind.ASK, asked, 0, ("NODE_ADD", node, 500)),
        Fault(at + seconds(random, 6, 9), Kind.FREEZE_ALL, node, 14 * SECOND),
        Fault(at + seconds(random, 12, 16), Kind.ASK, asked, 0, ("RESTORE", 0, random.randint(2, 3))),
    ]


def halt(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    return [Fault(at, Kind.HALT, anywhere(random, drawn), span(random, at))]


def fence(random: Random, drawn: Schedule, _: int) -> list[Fault]:
    return fence_schedule.blow(random, drawn.nodes)


# The database


def replica_trouble(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    kind = random.choice((Kind.LAG, Kind.LAG, Kind.RECOPY, Kind.POSITION_FAILS, Kind.POSITION_SLOW))
    extra = (random.randint(1, 2000),) if kind is Kind.POSITION_SLOW else ()
    return [Fault(at, kind, random.choice(copies(drawn)), seconds(random, 1, 14), extra)]


def destroyed_copy(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Replace a host's disk, perhaps while another copy is unusable. Some operators then give data up."""
    node, other = random.sample(copies(drawn), 2)
    found = [Fault(at, Kind.OFF, node, seconds(random, 1, 4)), Fault(at + MS, Kind.DATA_LOST, node)]
    found += [Fault(at - 200 * MS, Kind.RECOPY, other, seconds(random, 2, 10))] if random.random() < 0.5 else []
    return found + (accepted_loss(random, drawn, at + seconds(random, 2, 9)) if random.random() < 0.3 else [])


def accepted_loss(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    return [Fault(at, Kind.ASK, anywhere(random, drawn), 0, ("ACCEPT_DATA_LOSS", random.choice(copies(drawn))))]


def single_copy(random: Random, drawn: Schedule, at: int) -> list[Fault]:
    """Hit one of two hosts, go on with the other, let something else happen, and hit that one, too."""
    (one, other), lasts = random.sample(copies(drawn), 2), seconds(random, 3, 12)
    found = [Fault(at, random.choice((Kind.OFF, Kind.ISOLATE, Kind.LAG, Kind.LAG)), one, lasts)]
    found += [Fault(at + seconds(random, 0, 5), Kind.ASK, other, 0, ("SINGLE_COPY", other)) for _ in range(3)]
    between = random.choice((edit, edit, lost_proposal, failing_check, change_of_nodes))
    found += between(random, drawn, at + lasts - seconds(random, 0, 3))
    return [*found, Fault(at + lasts + seconds(random, -1, 3), random.choice(BLOWS), other, seconds(random, 3, 14))]


def has_database(drawn: Schedule) -> bool:
    return drawn.replica_sync is not None


def has_two_copies(drawn: Schedule) -> bool:
    return has_database(drawn) and drawn.replicas == 2


STORIES: tuple[tuple[Story, Callable[[Schedule], bool]], ...] = (
    *(
        (story, bool)
        for story in (blow, blow, failing_check, slow_disks, lost_proposal, edit, change_of_nodes, switchover)
    ),
    (frozen_with_disk, lambda drawn: bool(drawn.shared_disk)),
    (restore_without_master, lambda drawn: bool(drawn.shared_disk)),
    (halt, lambda drawn: drawn.takeover_waits),
    (fence, lambda drawn: drawn.fencing is not Fencing.NONE),
    *((story, has_database) for story in (replica_trouble, replica_trouble, destroyed_copy, accepted_loss)),
    *((single_copy, has_two_copies),) * 4,
)
