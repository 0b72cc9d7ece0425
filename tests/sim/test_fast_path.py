"""What the fast path leaves out follows from the time alone: held against whole steps, over random schedules."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.decision import core
from coroctl.decision.actions import RenewDeadMan, Send, Wake, WriteRun
from coroctl.decision.events import Tick
from coroctl.decision.fast_path import can_take_fast_path, was_taken
from coroctl.decision.lease import holder
from coroctl.decision.state import StepContext
from tests.schedules import fence_schedule, random_schedule, schedule

if TYPE_CHECKING:
    from coroctl.decision.actions import Action
    from coroctl.decision.events import Event
    from coroctl.decision.state import State


class Compared:
    """In the place of `can_take_fast_path`: each time it leaves something out, the whole step is made on the side.

    And a third one, in which the lease was renewed and nothing else had come but the time: what the two conclude must
    be the same. And without the renewal, too, the time must make this node do the same. (A step need not conclude
    everything that it could: the next one goes on.) An idle holder's heartbeat must equal the whole step's.
    """

    def __init__(self) -> None:
        self.steps = 0
        self.left_out = 0
        self.heartbeats = 0

    def __call__(self, ctx: StepContext, before: State, event: Event) -> bool:
        self.steps += 1
        if not can_take_fast_path(ctx, before, event):
            return False
        self.left_out += 1
        assert was_taken(before, core.repeat(taken_in(ctx, before, event), before)[0])
        assert not was_taken(before, core.conclude(taken_in(ctx, before, event), before)[0])
        state, actions, wake = whole(ctx, before, event)
        if ctx.now >= before.wake:
            self.heartbeats += 1
            repeated, sent = core.repeat(taken_in(ctx, before, event), before)
            assert sent == core.conclude(taken_in(ctx, before, event), before)[1]
            assert timeless(repeated) == state
            return True
        renewed, renewal = short(ctx, before, event)
        expected, others, soonest = whole(ctx, renewed._replace(peers=before.peers), Tick())
        assert state == expected
        assert actions == [*renewal, *others]
        assert besides_renewal(actions) == besides_renewal(whole(ctx, before, Tick())[1])
        assert ctx.now < min(before.wake, soonest) <= wake, "the Tick that is asked for must not come too late"
        return True


def taken_in(ctx: StepContext, before: State, event: Event) -> StepContext:
    made = StepContext(before, ctx.now, ctx.draw)
    holder.check_clock(made)
    core.absorb(made, event)
    return made


def short(ctx: StepContext, before: State, event: Event) -> tuple[State, list[Action]]:
    """State and actions of the step that leaves the conclusions out."""
    made = taken_in(ctx, before, event)
    holder.renew(made)
    return made.close(), made.actions


def whole(ctx: StepContext, before: State, event: Event) -> tuple[State, list[Action], int]:
    """State, actions and wake-up of a step that leaves nothing out, but for what only the peers' times make of them."""
    made = taken_in(ctx, before, event)
    state, actions = core.conclude(made, before)
    said = [bare(one) for one in actions if not isinstance(one, Wake)]
    return timeless(state), said, state.wake


def timeless(state: State) -> State:
    # When a majority was last heard is in the peers' times, and looked for with the next step.
    environment = state.environment._replace(majority_at=0)
    return state._replace(peers={}, environment=environment, wake=0, idle_until=0)


def besides_renewal(actions: list[Action]) -> list[Action]:
    return [one for one in actions if not isinstance(one, WriteRun | RenewDeadMan)]


def bare(action: Action) -> Action:
    """A heartbeat without what it has heard."""
    return action._replace(heartbeat=action.heartbeat._replace(echo={})) if isinstance(action, Send) else action


ORDINARY = [
    pytest.param(random_schedule.draw(seed), marks=() if seed == 8 else pytest.mark.long(piece="seeds"))
    for seed in range(0, 60, 4)
]
OTHERS = [
    pytest.param(drawn, marks=pytest.mark.long(piece="seeds"))
    for drawn in (
        fence_schedule.draw_halted(7010),
        fence_schedule.draw_halted(7016),
        random_schedule.draw_plain(5)._replace(replicas=3, replica_sync=1),
    )
]


@pytest.mark.thorough
@pytest.mark.parametrize("drawn", [*ORDINARY, *OTHERS], ids=lambda drawn: str(drawn.seed))
def test_what_is_left_out_does_not_follow_from_what_was_heard(
    drawn: schedule.Schedule, monkeypatch: pytest.MonkeyPatch
) -> None:
    compared = Compared()
    monkeypatch.setattr(core, "can_take_fast_path", compared)
    schedule.run(drawn)
    print(f"{compared.left_out} of {compared.steps} steps")
    assert compared.left_out > compared.steps // 20
    assert compared.heartbeats > 0
