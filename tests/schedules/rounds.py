"""Bounded exhaustive search by rounds: each round chooses anew which links work, and all the rest takes its course.

In a round time passes and every daemon wakes up; then the open links carry heartbeats, and the answers to them, until
no node sends anything new. Stores end at once. So a path is short: three or four rounds are more than a lease, where
event_orders.py sees six events; and a lease that overlaps another one takes no more than that. What is left out is
chosen: event_orders.py covers orders within a round and old datagrams, the random schedules cover drift. A plan says
which links are tried, and how many mishaps: a daemon killed, or restarted at once, or a store that takes a round.
"""

from __future__ import annotations

from itertools import combinations
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from tests.schedules.event_orders import NODES, PASSING, Broken, Found, Place, key, made, passed, settled
from tests.schedules.progress import Reached, unreported

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator

    from tests.schedules.event_orders import Move

SITES = range(len(NODES))
EXCHANGES = 12
"""The most exchanges within a round. The nodes stop sending anything new long before."""

Link = tuple[int, int]
"""The index of the sending site, and of the receiving one."""
PAIRS: tuple[tuple[Link, ...], ...] = tuple(((one, other), (other, one)) for one, other in combinations(SITES, 2))
DIRECTIONS: tuple[tuple[Link, ...], ...] = tuple((link,) for pair in PAIRS for link in pair)


class Plan(NamedTuple):
    """What is tried: in each round every set of `ways`, and in all rounds together so many mishaps."""

    name: str
    ways: tuple[tuple[Link, ...], ...]
    rounds: int
    mishaps: int = 0
    part: tuple[int, int] = (0, 1)
    """(k, n): the last round, which is most of the work, is played on every nth path only, from the kth on."""


ONE_WAY = Plan("links cut in any direction", DIRECTIONS, 3)
CUTS = Plan("pairs cut", PAIRS, 5)
MISHAPS = Plan("pairs cut, and one mishap", PAIRS, 4, 1)
PLANS = (ONE_WAY, CUTS, MISHAPS)


class RoundFault(NamedTuple):
    """What happens at the beginning of a round, and which site's store does not end in it (-1: none)."""

    text: str
    moves: tuple[Move, ...] = ()
    slow: int = -1


class Path(NamedTuple):
    """A place, how it was reached, and how many mishaps are left."""

    place: Place
    steps: tuple[str, ...]
    mishaps: int


def search(plan: Plan, mutation_flags: MutationFlags = NO_MUTATION, reached: Reached = unreported) -> Found:
    """Try every choice of the plan, breadth first. `places` counts the rounds that were played."""
    frontier = [Path(settled(mutation_flags), (), plan.mishaps)]
    played = 0
    for level in range(plan.rounds):
        following: dict[Hashable, Path] = {}
        if level == plan.rounds - 1:
            frontier = frontier[plan.part[0] :: plan.part[1]]
        for number, path in enumerate(frontier, 1):
            reached(f"round {level + 1} of {plan.rounds}, path {number} of {len(frontier)}")
            for step, mishap, links in choices(plan, path):
                played += 1
                try:
                    place = after_round(path.place, mishap, links, mutation_flags)
                except Broken as broken:
                    return Found(played, level + 1, complete=False, broken=str(broken), path=(*path.steps, step))
                left = path.mishaps - bool(mishap.text)
                following.setdefault((key(place), left), Path(place, (*path.steps, step), left))
        frontier = list(following.values())
    return Found(played, plan.rounds, complete=True, broken="", path=())


def choices(plan: Plan, path: Path) -> Iterator[tuple[str, RoundFault, tuple[Link, ...]]]:
    """Return everything that may happen in a round, with its name."""
    for mishap in mishaps(path):
        for mask in range(1 << len(plan.ways)):
            links = tuple(link for bit, way in enumerate(plan.ways) if mask >> bit & 1 for link in way)
            carried = " ".join(f"{source + 1}>{target + 1}" for source, target in links) or "nothing"
            yield f"{mishap.text}carried: {carried}", mishap, links


def mishaps(path: Path) -> Iterator[RoundFault]:
    """Return no mishap, then each one that is possible."""
    yield RoundFault("")
    if not path.mishaps:
        return
    for index, site in enumerate(path.place.sites):
        kill, start = ("kill", index, 0, 0), ("start", index, 0, 0)
        if site.alive:
            yield RoundFault(f"{index + 1} is killed; ", (kill,))
            yield RoundFault(f"{index + 1} is killed and starts; ", (kill, start))
            yield RoundFault(f"{index + 1} stores slowly; ", (), index)
        else:
            yield RoundFault(f"{index + 1} starts; ", (start,))


def after_round(place: Place, mishap: RoundFault, links: tuple[Link, ...], mutation_flags: MutationFlags) -> Place:
    """Return the place when no node sends anything new any more. Raise Broken if a promise was broken."""
    for move in mishap.moves:
        place = made(place, move, mutation_flags)
    place = passed(place._replace(now=place.now + PASSING))
    echoed: dict[Link, int] = {}
    for _ in range(EXCHANGES):
        place = stored(place, mishap.slow, mutation_flags)
        arrivals = [link for link in links if is_new(place, link, echoed)]
        if not arrivals:
            return place
        for source, target in arrivals:
            echoed[source, target] = place.sent[source][0].sequence
            place = made(place, ("hear", target, source, 0), mutation_flags)
    return place


def is_new(place: Place, link: Link, echoed: dict[Link, int]) -> bool:
    """Return whether the newest heartbeat of the source has not arrived yet."""
    source, target = link
    said = place.sent[source]
    return place.sites[target].alive and bool(said) and echoed.get(link) != said[0].sequence


def stored(place: Place, slow: int, mutation_flags: MutationFlags) -> Place:
    """Complete every store, but that of a slow disk."""
    for index in SITES:
        while index != slow and place.sites[index].alive and place.sites[index].storing is not None:
            place = made(place, ("stored", index, 0, 0), mutation_flags)
    return place
