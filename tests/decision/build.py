"""States to feed events to: a node that has started, and heartbeats of peers that it hears."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from coroctl.decision.actions import Action, RunStep, Send, Store
from coroctl.decision.core import Start, boot, step
from coroctl.decision.events import Done, Event, Heard, Input, Stored
from coroctl.decision.lease_types import (
    NOBODY,
    AdvertisedState,
    Ballot,
    Entry,
    Heartbeat,
    Identity,
    LeaseId,
    LeaseState,
    MessageId,
    PersistentState,
    RuntimeState,
)
from coroctl.decision.settings import Member, Settings
from coroctl.decision.vms.types import EMPTY
from coroctl.model import NodeId

if TYPE_CHECKING:
    from coroctl.decision.state import State

ME, TWO, THREE = NodeId(1), NodeId(2), NodeId(3)
SETTINGS = Settings(Identity(1, "a"), (Member(ME, 30), Member(TWO, 20), Member(THREE, 10)))
ALL = frozenset({ME, TWO, THREE})
T0 = 1_000_000_000
INCARNATION = 7 << 20


class Node:
    """One core, fed by hand. Steps succeed at once, and stores unless told otherwise."""

    def __init__(
        self,
        record: PersistentState | None = None,
        run: RuntimeState | None = None,
        *,
        lost: bool = False,
        now: int = T0,
        boot_id: int = 5,
        settings: Settings = SETTINGS,
        storing: bool = True,
        staged: Entry | None = None,
    ) -> None:
        self.now = now
        self.storing = storing
        self.actions: list[Action] = []
        found = None if lost else record or PersistentState()
        self.state, actions = boot(
            Start(ME, boot_id, settings, now, 42, found, run, members=ALL, quorate=True, staged=staged),
        )
        self.take(actions)

    def feed(self, event: Event, after_us: int = 1000) -> list[Action]:
        """One event; returns its actions, and those that follow from storing."""
        self.now += after_us
        self.state, actions = step(self.state, Input(self.now, self.now, event))
        return self.take(actions)

    def take(self, actions: list[Action]) -> list[Action]:
        """Remember them; the disk answers."""
        self.actions += actions
        found = list(actions)
        for action in actions:
            if isinstance(action, Store) and self.storing:
                found += self.feed(Stored(action.number))
            elif isinstance(action, RunStep):
                found += self.feed(Done(action.number, action.step))
        return found

    def last_sent(self) -> Heartbeat:
        """The newest heartbeat."""
        return next(action.heartbeat for action in reversed(self.actions) if isinstance(action, Send))

    def message_id(self) -> MessageId:
        """What an echo of it says."""
        sent = self.last_sent()
        return MessageId(sent.incarnation, sent.sequence)

    def hear(self, node: NodeId, advertised: AdvertisedState, incarnation: int = INCARNATION) -> list[Action]:
        """A heartbeat of a peer that has processed the newest of ours."""
        return self.feed(Heard(Heartbeat(node, incarnation, self.now, {ME: self.message_id()}, {}, advertised)))


def advertised(**changes: Any) -> AdvertisedState:
    """An ordinary slave's."""
    plain = AdvertisedState(
        lease_state=LeaseState.VOTER,
        lease_id=None,
        lease_us=0,
        promise_us=0,
        vote=None,
        vote_promise_us=0,
        term=0,
        pre_vote=NOBODY,
        reason=None,
        prio=20,
        given_up=None,
        handed_to=NOBODY,
        identity=SETTINGS.identity,
        decided=SETTINGS.entry,
        loaded=None,
        serving=False,
        stopping=False,
        staged=None,
        proposal=None,
        vm_status=EMPTY,
    )
    return plain._replace(**changes)


def decided(identity: Identity, term: int = 1) -> Entry:
    """What a holder of that term has had decided: the same nodes, and that file."""
    return SETTINGS.entry._replace(ballot=Ballot(term, 1, 1), identity=identity)


def claim(lease_id: LeaseId, **changes: Any) -> AdvertisedState:
    """A claimant's."""
    return advertised(
        lease_state=LeaseState.CANDIDATE,
        lease_id=lease_id,
        lease_us=2_000_000,
        promise_us=2_200_000,
        vote=lease_id,
        term=lease_id.term,
        **changes,
    )


def voted(state: State) -> LeaseId | None:
    """The vote that is on disk."""
    return state.disk.durable.vote
