"""Draws random schedules, each from a seed: which faults a cluster suffers, and when.

Half of the freezes and kills are aimed at a point between two actions. This module knows nothing of how a schedule is
run.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from coroctl.sim.clock import MS, SECOND
from tests.schedules.schedule import ALL_OVER, Schedule
from tests.simulator.fault_types import Fault, Kind
from tests.simulator.health import LASTING
from tests.simulator.network import VERSIONS

if TYPE_CHECKING:
    from collections.abc import Callable

LAST_BEGIN = 36 * SECOND

TIMES = ((2000, 200), (2000, 500), (1000, 200), (500, 100), (4000, 500))
"""Pairs of lease_ms and heartbeat_ms."""


def draw(seed: int) -> Schedule:
    """Return the schedule of a seed."""
    drawn = draw_plain(seed)
    random = Random(f"for good in {seed}")  # noqa: S311
    return with_rarities(drawn._replace(lasting=lasting(random, drawn.nodes)))


def draw_plain(seed: int) -> Schedule:
    """Return the schedule of a seed without rare faults, and with everything repaired in the end."""
    random = Random(seed)  # noqa: S311  (a schedule, not a secret)
    nodes = random.choice((3, 3, 3, 4, 5))
    lease_ms, heartbeat_ms = random.choice(TIMES)
    faults = by_time(*(fault for _ in range(random.randint(3, 12)) for fault in one(random, nodes)))
    return Schedule(seed, nodes, lease_ms, heartbeat_ms, faults, failback=random.random() < 0.2)


def lasting(random: Random, nodes: int) -> tuple[tuple[int, str], ...]:
    """Draw the nodes that are not repaired in the end, and their faults: often none, else up to half of the nodes."""
    if random.random() < 0.4:
        return ()
    chosen = random.sample(range(1, nodes + 1), random.randint(1, nodes // 2))
    names = random.choices(LASTING, (8, 3, 2, 1, 1), k=len(chosen))
    return tuple(zip(chosen, names, strict=True))


def with_rarities(drawn: Schedule) -> Schedule:
    """Add a rare fault to a few schedules, drawn separately: what is promised with it rules out some other faults."""
    random = Random(f"rarities of {drawn.seed}")  # noqa: S311
    at, node = random.randint(1 * SECOND, LAST_BEGIN), random.randint(1, drawn.nodes)
    match random.randrange(20):
        case 0:
            flushed = Fault(at, Kind.FLUSH, node)
            frozen = Fault(at - random.randint(0, SECOND), Kind.FREEZE_ALL, node, span(random, at))
            return drawn._replace(faults=by_time(*drawn.faults, flushed, frozen))
        case 1:
            # Keep only faults that leave all nodes connected: otherwise a clone is a voter too many.
            copy = Fault(at, Kind.CLONE, node, ALL_OVER - at, random.choice(((), ("old",))))
            kept = (fault for fault in drawn.faults if fault.kind in WITH_CLONE)
            return drawn._replace(faults=by_time(*kept, copy))
        case 2:
            kept = (fault for fault in drawn.faults if fault.kind not in FREEZES)
            return drawn._replace(faults=tuple(kept), nftables=False)
        case number if number in RARITIES:
            return drawn._replace(faults=by_time(*drawn.faults, *RARITIES[number](random, at, node, drawn.nodes)))
        case _:
            return drawn


def by_time(*faults: Fault) -> tuple[Fault, ...]:
    """Return the faults in the order of their moments."""
    return tuple(sorted(faults, key=lambda one: one.at))


FREEZES = frozenset({Kind.FREEZE, Kind.FREEZE_WITHIN, Kind.FREEZE_ALL, Kind.FREEZE_ALL_WITHIN})
WITH_CLONE = frozenset(
    {
        Kind.OFF,
        Kind.KILL,
        Kind.KILL_WITHIN,
        Kind.COROSYNC_RESTART,
        Kind.COROSYNC_FREEZE,
        Kind.DISK_FULL,
        Kind.DISK_SLOW,
        Kind.BREAK,
        Kind.UPLINK,
        Kind.ADDRESS_GONE,
        Kind.ASK,
        Kind.STOP,
    }
)


def one(random: Random, nodes: int) -> list[Fault]:
    """Draw one fault, or several that make sense only together."""
    maker = random.choices(MAKERS, WEIGHTS)[0]
    at = random.randint(1 * SECOND, LAST_BEGIN)
    if random.random() < 0.35:
        # Faults that are close to each other hit the cluster while it still reacts to the first.
        at = random.choice((6, 12, 18, 24)) * SECOND + random.randint(0, 3 * SECOND)
    return maker(random, at, random.randint(1, nodes), nodes)


def span(random: Random, at: int, longest: int = 10 * SECOND) -> int:
    """Draw a duration. Short ones are as likely as long ones."""
    return min(random.choice((300 * MS, SECOND, 3 * SECOND, longest)) * random.randint(1, 10) // 10, ALL_OVER - at)


def other(random: Random, node: int, nodes: int) -> int:
    """Draw another node."""
    return (node - 1 + random.randint(1, nodes - 1)) % nodes + 1


def plain(kind: Kind, longest: int = 10 * SECOND) -> Callable[[Random, int, int, int], list[Fault]]:
    """Return a function that draws a fault with a duration and nothing else."""

    def make(random: Random, at: int, node: int, _: int) -> list[Fault]:
        return [Fault(at, kind, node, span(random, at, longest))]

    return make


def corosync_restarts(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Restart or kill one corosync, keep one away for longer than the grace, or restart all within a second."""
    way = random.choice(("restart", "kill", "stop", "all"))
    if way == "all":
        moments = {other: at + random.randrange(SECOND) for other in range(1, nodes + 1)}
        return [Fault(moment, Kind.COROSYNC_RESTART, other, 2 * SECOND) for other, moment in moments.items()]
    us = span(random, at, 20 * SECOND if way == "stop" else 2 * SECOND)
    return [Fault(at, Kind.COROSYNC_RESTART, node, us, ("kill",) if way == "kill" else ())]


def within(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Stop a process between two actions."""
    kind = random.choice((Kind.FREEZE_WITHIN, Kind.FREEZE_ALL_WITHIN, Kind.KILL_WITHIN, Kind.OFF_WITHIN))
    point = random.choice(("commit", "commit", "ticket", "step", "store", "send", "stage", "load", "any"))
    us = span(random, at) if kind is not Kind.KILL_WITHIN else random.randint(50 * MS, 800 * MS)
    return [Fault(at, kind, node, us, (random.randint(1, 4), point))]


def restart(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Kill the daemon and start it again at once. Sometimes its state is lost, or replaced by an older copy."""
    kind = random.choices((Kind.KILL, Kind.STATE_LOST, Kind.STATE_OLD), (6, 1, 1))[0]
    found = [Fault(at, kind, node, random.randint(50 * MS, 1500 * MS))]
    if kind is not Kind.KILL and random.random() < 0.5:
        found.append(Fault(at + random.randint(2 * SECOND, 4 * SECOND), Kind.KILL, node, random.randint(50, 800) * MS))
    return found


def all_restart(random: Random, at: int, _: int, nodes: int) -> list[Fault]:
    """Restart every daemon within a second, so that only the disks remember."""
    return [Fault(at + random.randint(0, SECOND), Kind.KILL, node, SECOND) for node in range(1, nodes + 1)]


def cut(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Cut one pair of nodes."""
    return [Fault(at, Kind.CUT, node, span(random, at), (other(random, node, nodes),))]


def one_way(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Cut a node's incoming or outgoing direction, or the one towards one other node."""
    where: int | str = random.choice(("in", "out", other(random, node, nodes)))
    return [Fault(at, Kind.ONE_WAY, node, span(random, at), (where,))]


def split(random: Random, at: int, _: int, nodes: int) -> list[Fault]:
    """Split the cluster into any parts."""
    order = random.sample(range(1, nodes + 1), nodes)
    words: list[int | str] = list(order[: random.randint(1, nodes - 1)])
    if len(words) > 1 and random.random() < 0.3:
        words.insert(1, "/")
    return [Fault(at, Kind.SPLIT, 0, span(random, at), tuple(words))]


def away(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Take a node away until all other faults are over."""
    return [Fault(at, random.choice((Kind.ISOLATE, Kind.ISOLATE, Kind.OFF)), node, ALL_OVER - at)]


def flap(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Isolate a node and reconnect it, for 0.5 s or 2 s each."""
    rounds = max(1, min(5, (ALL_OVER - at) // (4 * SECOND)))
    return [Fault(at, Kind.FLAP, node, 0, (random.choice((500, 2000)), rounds))]


def loss(random: Random, at: int, _: int, __: int) -> list[Fault]:
    """Lose 5, 20 or 50 % of all datagrams."""
    return [Fault(at, Kind.LOSS, 0, span(random, at), (random.choice((5, 20, 50)),))]


def late(random: Random, at: int, _: int, __: int) -> list[Fault]:
    """Delay datagrams by up to 20 s, so that they arrive in any order."""
    return [Fault(at, Kind.LATE, 0, span(random, at), (random.choice((5, 30)), random.choice((300, 3000, 20000))))]


def duplicate(random: Random, at: int, _: int, __: int) -> list[Fault]:
    """Deliver some datagrams twice."""
    return [Fault(at, Kind.DUPLICATE, 0, span(random, at), (30,))]


def lying(random: Random, at: int, _: int, __: int) -> list[Fault]:
    """Make corosync lie, for long enough that it should report other faults meanwhile."""
    mode = random.choice(("quorate everywhere", "all there", "silent"))
    return [Fault(at, Kind.COROSYNC_LIES, 0, span(random, at, 30 * SECOND), (mode,))]


def disk_full(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Make a disk full, or read-only, as after an error."""
    extra: tuple[int | str, ...] = random.choice(((), ("read-only",)))
    return [Fault(at, Kind.DISK_FULL, node, span(random, at, 30 * SECOND), extra)]


def disk_slow(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Make fsync slow."""
    return [Fault(at, Kind.DISK_SLOW, node, span(random, at), (random.choice((50, 500, 5000)),))]


def broken(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Make a step fail for a moment, or take long."""
    extra: tuple[int | str, ...] = (random.choice(("ADD_ADDRESS", "START_MANAGER", "CHECK_PORTS", "STOP_MANAGER")),)
    if random.random() < 0.2:
        extra = ("KILL_MANAGER", 350)
    elif random.random() < 0.5:
        extra = (*extra, random.choice((500, 4000)))
    return [Fault(at, Kind.BREAK, node, min(span(random, at), 2 * SECOND), extra)]


def command(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Draw an operator's request."""
    verb = random.choice(("PRIORITY", "PRIORITY", "PROMOTE", "SUSPEND"))
    target = random.randint(1, nodes)
    asks = [Fault(at, Kind.ASK, node, 0, (verb, target, random.randint(1, 100)))]
    if verb == "SUSPEND":
        asks.append(Fault(min(at + span(random, at), ALL_OVER), Kind.ASK, node, 0, ("RESUME", target)))
    return asks


def membership(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Add or remove nodes one after the other, often while another node is off, which must learn of it later."""
    found = []
    if random.random() < 0.5:
        found.append(
            Fault(max(0, at - 2 * SECOND), Kind.OFF, other(random, node, nodes), span(random, at) + 4 * SECOND)
        )
    for number in range(random.choice((1, 1, 2))):
        asked_at, there = at + number * SECOND, random.randint(1, nodes)
        if random.random() < 0.5:
            found.append(Fault(asked_at, Kind.ASK, node, 0, ("NODE_ADD", nodes + 1 + number, random.randint(1, 100))))
        else:
            found.append(Fault(asked_at, Kind.ASK, node, 0, ("NODE_REMOVE", there)))
    return found


def restores(random: Random, _: int, __: int, nodes: int) -> list[Fault]:
    """Have an operator restore former files."""
    moments = (random.randint(6 * SECOND, LAST_BEGIN) for _ in range(4))
    return [Fault(at, Kind.ASK, random.randint(1, nodes), 0, ("RESTORE", 0, random.randint(1, 6))) for at in moments]


def by_hand(random: Random, at: int, node: int, nodes: int) -> list[Fault]:
    """Have an operator edit the file on one node or on all, and sometimes forget to raise its version."""
    found = []
    for number in range(random.choice((1, 1, 2))):
        one = random.randint(1, nodes)
        word = random.choice(
            (
                f"votes={one}:{random.randint(0, 3)}",
                f"votes={one}:{random.randint(0, 3)}",
                f"prio={one}:{random.randint(0, 99)}",
                f"remove={one}",
                f"add={nodes + 1}",
            )
        )
        kind = random.choice((Kind.BY_HAND, Kind.BY_HAND_EVERYWHERE))
        where = node if kind is Kind.BY_HAND else 0
        edited_at = min(at + number * SECOND, ALL_OVER)
        found.append(Fault(edited_at, kind, where, 0, (random.choice((0, 1, 1, 3)), word)))
        if kind is Kind.BY_HAND and random.random() < 0.5:
            copied_at = min(edited_at + span(random, at), ALL_OVER)
            found.append(Fault(copied_at, Kind.COPY, other(random, node, nodes), 0, (node,)))
    return found


def mad_term(_: Random, at: int, node: int, __: int) -> list[Fault]:
    """Make one heartbeat name an absurd term."""
    return [Fault(at, Kind.MAD_TERM, node)]


def upgrade(random: Random, _: int, __: int, nodes: int) -> list[Fault]:
    """Upgrade the nodes one after the other, in any order."""
    moments = sorted(random.randint(2 * SECOND, ALL_OVER) for _ in range(nodes))
    order = random.sample(range(1, nodes + 1), nodes)
    found = []
    for node, moment in zip(order, moments, strict=True):
        protocol = random.choice(VERSIONS[:-1])
        found += [Fault(0, Kind.PROTOCOL, node, 0, (protocol,)), Fault(moment, Kind.UPGRADE, node, SECOND)]
    return found


def service(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """End the service of a node several times, if it runs there."""
    times = random.randint(1, 5)
    return [Fault(min(at + number * span(random, at), ALL_OVER), Kind.SERVICE_ENDS, node) for number in range(times)]


def busy(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Make the daemon's steps begin late."""
    return [Fault(at, Kind.BUSY, node, span(random, at), (random.choice((20, 500, 2500)),))]


def flushed(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Delete the dead-man's table, which cannot be put back for a while."""
    broken_at = max(0, at - SECOND)
    return [
        Fault(broken_at, Kind.BREAK, node, SECOND + span(random, at), ("RESTORE_DEAD_MAN",)),
        Fault(at, Kind.FLUSH, node),
    ]


def adoption(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Give a node a file of its own, with a version that others have or will have, until it adopts the cluster's."""
    mine = Fault(at, Kind.BY_HAND, node, 0, (random.randint(0, 1), f"prio={node}:{random.randint(1, 100)}"))
    return [mine, Fault(at + span(random, at), Kind.ASK, node, 0, ("ADOPT", 0))]


def stop(random: Random, at: int, node: int, _: int) -> list[Fault]:
    """Restart the daemon with systemctl, more or less quickly."""
    return [Fault(at, Kind.STOP, node, SECOND + span(random, at))]


CHOICES: tuple[tuple[int, Callable[[Random, int, int, int], list[Fault]]], ...] = (
    (6, plain(Kind.OFF)),
    (6, restart),
    (1, all_restart),
    (6, plain(Kind.FREEZE, 15 * SECOND)),
    (10, within),
    (6, plain(Kind.FREEZE_ALL)),
    (6, plain(Kind.ISOLATE)),
    (5, cut),
    (5, one_way),
    (5, split),
    (4, away),
    (2, flap),
    (3, loss),
    (3, late),
    (2, duplicate),
    (5, lying),
    (2, plain(Kind.COROSYNC_FREEZE, 16 * SECOND)),
    (2, corosync_restarts),
    (2, disk_full),
    (1, busy),
    (3, disk_slow),
    (3, broken),
    (2, plain(Kind.UPLINK, 3 * SECOND)),
    (1, plain(Kind.ADDRESS_GONE, 1 * MS)),
    (8, command),
    (2, membership),
    (3, stop),
)
RARITIES = {
    3: adoption,
    4: restores,
    5: restores,
    6: by_hand,
    7: by_hand,
    8: mad_term,
    9: plain(Kind.STAR),
    10: plain(Kind.DEAD_MAN_REFUSES, 20 * SECOND),
    11: flushed,
    12: upgrade,
    13: service,
}
WEIGHTS = [weight for weight, _ in CHOICES]
MAKERS = [maker for _, maker in CHOICES]
