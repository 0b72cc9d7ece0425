"""Bounded exhaustive search: three cores, every order of events up to a depth, breadth first.

Messages never disappear: whatever a node has ever sent may arrive at any moment, again and again, at any other node (of
each sender the last `KEPT` with different contents). A store may end, fail, or be lost in a crash; a daemon may be
killed and started again, time may pass. Two leases that are valid at the same moment, or two nodes whose kernel's
element lets them speak, break P1; terms that do not rise break P8. All nodes have the same clock: the random schedules
cover drift.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.actions import RenewDeadMan, RunStep, Send, StageFile, Store, WriteRun
from coroctl.decision.core import Start, boot, step
from coroctl.decision.events import DeadManCommitted, Done, FileStaged, Heard, Input, Stored, StoreFailed, Tick
from coroctl.decision.lease_types import Entry, Heartbeat, Identity, LeaseState, PersistentState, RuntimeState
from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from coroctl.decision.settings import MS, Member, Settings
from coroctl.decision.state import Peer
from coroctl.model import NodeId
from coroctl.sim.world import dead_man
from tests.schedules.progress import Reached, unreported

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator

    from coroctl.decision.actions import Action
    from coroctl.decision.events import Event
    from coroctl.decision.state import State

NODES = (NodeId(1), NodeId(2), NodeId(3))
SETTINGS = Settings(
    Identity(1, "a"),
    tuple(Member(node, 10 * (4 - node)) for node in NODES),
    lease_us=500 * MS,
    slack_us=200 * MS,
    heartbeat_us=125 * MS,
    holdoff_us=300 * MS,
    service=False,
    ports=False,
)
PASSING = 240 * MS
"""How much time passes in one move: a lease lasts two to three of these moves, a promise three."""
KEPT = 2


class Site(NamedTuple):
    """One node: its core, its disk, the write in flight, and when its dead-man's element ends."""

    state: State
    record: PersistentState
    run: RuntimeState | None
    storing: Store | None
    element: int
    alive: bool = True
    staged: Entry | None = None


Sent = tuple[tuple[Heartbeat, ...], ...]


class Place(NamedTuple):
    """The whole system at one moment."""

    now: int
    sites: tuple[Site, Site, Site]
    sent: Sent
    term: int
    """The term of the newest lease."""
    holder: int


class Found(NamedTuple):
    """The result of a search."""

    places: int
    depth: int
    complete: bool
    """Whether everything up to that depth was seen."""
    broken: str
    path: tuple[str, ...]


class Broken(Exception):
    """A promise was broken."""


def search(
    places: int = 60_000, depth: int = 30, mutation_flags: MutationFlags = NO_MUTATION, reached: Reached = unreported
) -> Found:
    """Search from a cluster with a holder, breadth first, until so many places were seen."""
    frontier: list[tuple[Place, tuple[str, ...]]] = [(settled(mutation_flags), ())]
    seen: set[Hashable] = {key(frontier[0][0])}
    for level in range(depth):
        following: list[tuple[Place, tuple[str, ...]]] = []
        for place, path in frontier:
            for name, move in moves(place):
                try:
                    found = made(place, move, mutation_flags)
                except Broken as broken:
                    return Found(len(seen), level + 1, complete=False, broken=str(broken), path=(*path, name))
                if (mark := key(found)) not in seen:
                    seen.add(mark)
                    following.append((found, (*path, name)))
            reached(f"{len(seen)} of {places} places")
            if len(seen) >= places:
                return Found(len(seen), level, complete=True, broken="", path=())
        frontier = following
    return Found(len(seen), depth, complete=True, broken="", path=())


# Moves


Move = tuple[str, int, int, int]
"""What happens, at which site, and for a delivery whose message arrives, and how old it is."""


def moves(place: Place) -> Iterator[tuple[str, Move]]:
    """Return everything that may happen next, with its name."""
    yield "time passes", ("pass", 0, 0, 0)
    for index, site in enumerate(place.sites):
        if not site.alive:
            yield f"{index + 1} starts", ("start", index, 0, 0)
            continue
        if site.storing is not None:
            yield f"{index + 1} has stored", ("stored", index, 0, 0)
            yield f"{index + 1} cannot store", ("refuse", index, 0, 0)
        yield f"{index + 1} is killed", ("kill", index, 0, 0)
        for sender, messages in enumerate(place.sent):
            for age in range(len(messages)) if sender != index else ():
                yield f"{index + 1} hears {sender + 1}'s {age}", ("hear", index, sender, age)


def made(place: Place, move: Move, mutation_flags: MutationFlags) -> Place:
    """Return the place after a move."""
    what, index, sender, age = move
    site = place.sites[index]
    match what:
        case "pass":
            return passed(place._replace(now=place.now + PASSING))
        case "start":
            return started(place, index, mutation_flags)
        case "kill":
            return put(place, index, site._replace(alive=False, storing=None))
        case "stored":
            assert site.storing is not None
            kept = site._replace(record=site.storing.record, storing=None)
            return fed(put(place, index, kept), index, Stored(site.storing.number))
        case "refuse":
            assert site.storing is not None
            return fed(put(place, index, site._replace(storing=None)), index, StoreFailed(site.storing.number, "full"))
        case _:
            return fed(place, index, Heard(place.sent[sender][age]))


def passed(place: Place) -> Place:
    """Wake every living daemon."""
    for index, site in enumerate(place.sites):
        if site.alive:
            place = fed(place, index, Tick())
    return place


def started(place: Place, index: int, mutation_flags: MutationFlags) -> Place:
    """Start a daemon with what its disk and /run contain. Its address is still there if its lease element is."""
    site = place.sites[index]
    state, actions = boot(
        Start(
            NODES[index],
            1,
            SETTINGS,
            place.now,
            place.now + index,
            site.record,
            site.run,
            frozenset(NODES),
            quorate=True,
            serving=site.element > place.now,
            staged=site.staged,
            mutation_flags=mutation_flags,
        ),
    )
    return carried(put(place, index, site._replace(state=state, alive=True)), index, actions)


def put(place: Place, index: int, site: Site) -> Place:
    """Return the place with another site at `index`."""
    one, two, three = (site if at == index else old for at, old in enumerate(place.sites))
    return place._replace(sites=(one, two, three))


def fed(place: Place, index: int, event: Event) -> Place:
    """Run one step of a core, and carry out its actions."""
    site = place.sites[index]
    state, actions = step(site.state, Input(place.now, place.now * 3 + index, event))
    return carried(put(place, index, site._replace(state=state)), index, actions)


def carried(place: Place, index: int, actions: list[Action]) -> Place:
    """Carry out actions at once, but for stores: those end when the search says so."""
    follow: list[Event] = []
    for action in actions:
        site = place.sites[index]
        match action:
            case Send(heartbeat):
                place = place._replace(sent=kept(place.sent, index, heartbeat))
            case Store():
                place = put(place, index, site._replace(storing=action))
            case WriteRun(run):
                place = put(place, index, site._replace(run=run))
            case RenewDeadMan(ticket, until):
                lasts = dead_man.lasts(site.state, until, place.now)
                place = put(place, index, site._replace(element=place.now + lasts))
                follow.append(DeadManCommitted(ticket))
            case RunStep(number, what):
                if what.name == "SILENCE_ADDRESS":
                    place = put(place, index, site._replace(element=0))
                follow.append(Done(number, what))
            case StageFile(number, staged):
                place = put(place, index, site._replace(staged=staged))
                follow.append(FileStaged(number, staged))
            case _:
                pass
    place = judged(place, index)
    for event in follow:
        place = fed(place, index, event)
    return place


def kept(sent: Sent, index: int, heartbeat: Heartbeat) -> Sent:
    """Add a heartbeat to the sent ones, newest first. Of those with the same contents only the newest stays."""
    others = [one for one in sent[index] if one.advertised != heartbeat.advertised]
    return (*sent[:index], (heartbeat, *others)[:KEPT], *sent[index + 1 :])


def judged(place: Place, index: int) -> Place:
    """Check P1 by leases and by elements, and P8 by terms."""
    now = place.now
    speaking = [at + 1 for at, site in enumerate(place.sites) if site.element > now]
    if len(speaking) > 1:
        raise Broken(f"P1: the kernels of {speaking} let the address speak")
    claim = place.sites[index].state.claim
    if (
        claim.lease_state is not LeaseState.HOLDER
        or not claim.sent_at
        or claim.lease_id is None
        or claim.lease_until() <= now
    ):
        return place
    for at, site in enumerate(place.sites):
        other = site.state.claim
        if (
            at != index
            and site.alive
            and other.lease_state is LeaseState.HOLDER
            and other.sent_at
            and other.lease_until() > now
        ):
            raise Broken(f"P1: {index + 1} and {at + 1} hold leases, {claim.lease_id} and {other.lease_id}")
    if claim.lease_id.term < place.term or (claim.lease_id.term == place.term and place.holder != index):
        raise Broken(f"P8: {index + 1} holds term {claim.lease_id.term} after term {place.term}")
    return place._replace(term=claim.lease_id.term, holder=index)


# Beginning, and telling places apart


def settled(mutation_flags: MutationFlags) -> Place:
    """Return a place where all nodes have started and reach each other, and the first is the holder."""
    place: Place | None = None
    sites = []
    for index, node in enumerate(NODES):
        start = Start(node, 1, SETTINGS, 10**9, index, PersistentState(), None, frozenset(NODES), True)
        state, _ = boot(start._replace(mutation_flags=mutation_flags))
        sites.append(Site(state, PersistentState(), None, None, 0, alive=False))
    place = Place(10**9, (sites[0], sites[1], sites[2]), ((), (), ()), 0, -1)
    for index in range(3):
        place = started(place, index, mutation_flags)
    for _ in range(12):
        place = exchanged(place, mutation_flags)
        place = passed(place._replace(now=place.now + SETTINGS.heartbeat_us))
    return exchanged(place, mutation_flags)


def exchanged(place: Place, mutation_flags: MutationFlags) -> Place:
    """Complete all stores and deliver the newest heartbeat of every node, a few times."""
    for _ in range(4):
        for index in range(3):
            while place.sites[index].storing is not None:
                place = made(place, ("stored", index, 0, 0), mutation_flags)
            for sender in range(3):
                if sender != index and place.sent[sender]:
                    place = made(place, ("hear", index, sender, 0), mutation_flags)
    return place


def key(place: Place) -> Hashable:
    """Return a value that is the same for two places if the same can follow from them."""
    sites = tuple((flat(site.state), *site[1:]) for site in place.sites)
    sent = tuple(tuple((one.incarnation, one.sequence) for one in messages) for messages in place.sent)
    return hash((place.now, sites, sent, place.term))


def flat(state: State) -> Hashable:
    """Return a state without its dictionaries and its configuration, which does not change here."""
    fields = [name for name in Peer._fields if name != "echo_and_hello"]  # only the VM core uses it
    peers = tuple((node, *(getattr(peer, name) for name in fields)) for node, peer in sorted(state.peers.items()))
    rest = (
        state.instance,
        state.disk,
        state.environment,
        state.voter_state,
        state.claim,
        state.dead_man,
        state.role_change,
    )
    return (rest, hash(peers), state.heartbeat, state.idle_until)
