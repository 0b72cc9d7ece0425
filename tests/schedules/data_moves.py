"""Exhaustive search of the rules that protect data: every sequence of a few moves, on the real core.

A move is a fault, a repair or an operator's command. After each, the cluster runs until it has reacted, with a client
that writes all the time. Sequences that lead to the same situation are continued only once: the same faults, roles,
entries and files, and the same order among the copies. Times, terms and numbers of commits are left out.
Faults in the middle of a reaction are left to the random schedules, except for a cut just before a proposal is sent.
"""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from coroctl.sim.clock import SECOND
from tests.schedules import faults, scenario
from tests.schedules.database_faults import FOR_GOOD
from tests.schedules.event_orders import Found
from tests.schedules.progress import Reached, unreported

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable

    from tests.simulator import Cluster

MOVE_US = 3 * SECOND
"""Time for two elections, or for a rewind."""
TWO_HOSTS = "cluster nodes=3 witness=1 replicas=2 sync=1"
THREE_COPIES = "cluster nodes=3 replicas=3 sync=1"
TIMES = "lease=500 heartbeat=125 detect=300 failback=on failback_delay=3600"


class Plan(NamedTuple):
    """What is tried. A move is a line of a scenario without its time, or several with semicolons between them."""

    name: str
    cluster: str
    moves: tuple[str, ...]
    once: tuple[str, ...]
    """A sequence has at most one of these."""
    depth: int


def each(move: str, *nodes: int) -> tuple[str, ...]:
    return tuple(move.format(node) for node in nodes)


_CUTS = (*each("isolate {0}", 2, 3), "repair")
_SINGLE = each("ask {0} SINGLE_COPY {0}", 2, 3)
_FILES = (
    "first-file 0 1",
    *each("first-file {0} 0", 2, 3),
    *each("by-hand {0} 0 stale={0}", 2, 3),
    "by-hand 2 0 stale=3",
)
_FORGET = "; ".join(f"state-lost {node} for=0.1" for node in (1, 2, 3))
_FORGET_BEHIND = f"by-hand-everywhere 1 prio=1:1; {_FORGET}; position-fails 1 for=3; lag 2 for=1; lag 3 for=1"
PLANS = (
    Plan("a single copy, and files", TWO_HOSTS, (*_CUTS, *each("repair; isolate {0}", 2, 3), *_SINGLE), _FILES, 5),
    Plan(
        "a single copy, and lost proposals",
        TWO_HOSTS,
        (*each("repair; isolate {0}", 2, 3), "repair", *_SINGLE),
        ("repair; isolate-proposer 3; uplink 2 for=1.5", "repair; isolate-proposer 2; uplink 3 for=1.5"),
        6,
    ),
    Plan(
        "two copies, one destroyed",
        TWO_HOSTS,
        (*_CUTS, *each("recopy {0}", 2, 3), *each("ask 1 ACCEPT_DATA_LOSS {0}", 2, 3), *_SINGLE),
        each("kill {0} for=0.5; data-lost {0}", 2, 3),
        5,
    ),
    Plan(
        "three copies, one destroyed",
        THREE_COPIES,
        (*each("isolate {0}", 1, 2), *each("lag {0}", 2, 3), "recopy 2", "repair"),
        each("kill {0} for=0.5; data-lost {0}", 1, 2),
        5,
    ),
    Plan(
        "three copies, and a change of N or k",
        THREE_COPIES,
        (*each("isolate {0}", 1, 2), *each("lag {0}", 2, 3), "repair"),
        ("by-hand-everywhere 1 copy=3:0", "by-hand-everywhere 1 sync=2", "by-hand 2 1 sync=2", "ask 1 NODE_REMOVE 3"),
        5,
    ),
    Plan(
        "a shared disk, and changes of the nodelist",
        "cluster nodes=3 shared_disk=1,2,3 failback=off",
        (
            "ask 1 NODE_REMOVE 3",
            "ask 1 NODE_ADD 3 5",
            "ask 1 PROMOTE 3",
            "ask 1 RESTORE 0 2",
            "freeze-all 3 for=999",
            "repair",
        ),
        ("by-hand-everywhere 1 remove=3", "by-hand-everywhere 1 witness=3", "first-file 0 1"),
        5,
    ),
    Plan(
        "three copies, and all state lost",
        THREE_COPIES,
        (*each("repair; isolate {0}", 1, 2), *each("lag {0}", 2, 3), "repair"),
        (_FORGET, _FORGET_BEHIND, f"{_FORGET_BEHIND}; position-fails 1 for=6; wait; ask 2 ACCEPT_DATA_LOSS 1"),
        5,
    ),
)


class Path(NamedTuple):
    cluster: bytes
    """Pickled: that is the quickest way to a copy."""
    moves: tuple[str, ...]


def search(plan: Plan, mutation_flags: MutationFlags = NO_MUTATION, reached: Reached = unreported) -> Found:
    """Try every sequence of the plan, breadth first. `places` counts the moves that were played."""
    first = scenario.build(scenario.parse(f"cluster {TIMES}\n{plan.cluster}"), mutation_flags)
    first.keep_events = False
    first.has_wire = False  # It would take half as long again, and its ciphers cannot be pickled.
    first.run(2 * MOVE_US)
    frontier, seen, played = [Path(pickle.dumps(first), ())], {(situation(first), False)}, 0
    for level in range(plan.depth):
        following = []
        for number, path in enumerate(frontier, 1):
            reached(f"move {level + 1} of {plan.depth}, from situation {number} of {len(frontier)}")
            for move in (*plan.moves, *(() if set(plan.once).intersection(path.moves) else plan.once)):
                cluster, moves, played = pickle.loads(path.cluster), (*path.moves, move), played + 1  # noqa: S301
                play(cluster, move)
                if cluster.checker.violations:
                    return Found(
                        played, level + 1, complete=False, broken=str(cluster.checker.violations[0]), path=moves
                    )
                if (key := (situation(cluster), bool(set(plan.once).intersection(moves)))) not in seen:
                    seen.add(key)
                    following.append(Path(pickle.dumps(cluster), moves))
        frontier = following
    return Found(played, plan.depth, complete=True, broken="", path=())


def play(cluster: Cluster, move: str) -> None:
    for words in (part.split() for part in move.split(";")):
        if words == ["repair"]:
            repair(cluster)
        elif words == ["wait"]:
            cluster.run(MOVE_US)
        else:
            faults.begin(cluster, scenario.fault_of([str(cluster.timeline.now / SECOND), *words]))
    cluster.run(MOVE_US)


def repair(cluster: Cluster) -> None:
    cluster.repair()
    for copy in cluster.database.copies.values() if cluster.database is not None else ():
        copy.lags_until = 0


def situation(cluster: Cluster) -> Hashable:
    """Return what tells two states of the cluster apart."""
    nodes = cluster.sim_nodes.values()
    states = [one.state for one in nodes if one.state is not None]
    known = ((one.files.loaded, one.disk.wanted.decided, one.files.staged, one.disk.wanted.accepted) for one in states)
    entries = [
        max(filter(None, some), key=lambda entry: entry.ballot)
        for row in known
        for some in (row[:1], row[1:2], row[1:])
    ]
    return (
        frozenset(cluster.network.cuts),
        tuple((one.holds(), one.service_runs, one.all_frozen, one.when_proposing is not None) for one in nodes),
        tuple((one.replica.abandoned, tuple(held.node for held in one.disk.wanted.former.lease_ids)) for one in states),
        ranks(entry.ballot for entry in entries),
        ranks(entry.identity for entry in entries),
        tuple((entry.votes, cluster.files[entry.identity].settings.members, entry[5:]) for entry in entries),
        copies_of(cluster) if cluster.database is not None else nodelists(cluster),
    )


def nodelists(cluster: Cluster) -> Hashable:
    """Return which nodes are in the first files, which a restore can bring back."""
    return tuple(tuple(one.node for one in file.settings.members) for file in list(cluster.files.values())[:2])


def copies_of(cluster: Cluster) -> Hashable:
    database = cluster.database
    assert database is not None
    copies, owed = [database.copy(one) for one in cluster.sim_nodes.values()], database.acknowledged - database.given_up
    facts = tuple((copy.lags_until >= FOR_GOOD, copy.log is None, owed <= set(copy.log or ())) for copy in copies)
    return facts, ranks(copy.position() or (-1, 0) for copy in copies)


def ranks(values: Iterable[tuple[object, ...]]) -> tuple[int, ...]:
    """Return the place of each value in their order."""
    listed = list(values)
    order = sorted(set(listed))
    return tuple(order.index(value) for value in listed)
