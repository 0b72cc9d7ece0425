"""Carries out the actions of the cores on a simulated node.

Nothing here decides. An effect that takes time ends in an event, which is delivered to the process that asked for it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision import actions
from coroctl.decision.actions import STEPS_ABOUT_VMS, Action, RunStep, Send
from coroctl.decision.events import Answered, Heard, Late, Relayed, Tick
from coroctl.decision.lease.cleanup import is_awaited
from coroctl.decision.lease.peers import contacts
from coroctl.decision.vms.events import StepAsked, vm_request
from coroctl.sim.world import dead_man
from coroctl.sim.world.dead_man import CommitDeadMan

if TYPE_CHECKING:
    from coroctl.decision.vms.actions import Action as VmAction
    from coroctl.sim.world.node import SimNode

    AnyAction = Action | VmAction | CommitDeadMan


def perform(sim_node: SimNode, action: AnyAction) -> None:  # noqa: C901  (one line an action: a table in the form of a match)
    cluster = sim_node.cluster
    match action:
        case Send():
            send(sim_node, action)
        case actions.Wake(at):
            set_wake(sim_node, at)
        case actions.Store(number, record):
            sim_node.disk.begin(number, record)
        case actions.StageFile(number, staged):
            sim_node.disk.begin(number, staged)
        case actions.WriteRun(run):
            sim_node.run = run
        case actions.RenewDeadMan():
            dead_man.renew(sim_node, action)
        case CommitDeadMan():
            dead_man.commit(sim_node, action)
        case RunStep():
            begin_step(sim_node, action)
        case actions.ReadPosition(term):
            sim_node.services.read_position(term)
        case actions.EditFile():
            cluster.edit(sim_node, action)
        case actions.FetchFile():
            cluster.fetch(sim_node, action)
        case actions.LoadFile():
            cluster.load(sim_node, action)
        case actions.Relay(to, request):
            cluster.post(sim_node, to, Relayed(sim_node.node, request))
        case actions.Reply(to, answer) if to == sim_node.node:
            cluster.answer(sim_node, answer)
        case actions.Reply(to, answer):
            cluster.post(sim_node, to, Answered(answer))
        case actions.ForwardToVms(request):
            sim_node.vm_core.deliver(vm_request(request)._replace(actor=request.id))
        case actions.Log():
            cluster.logged(sim_node, action)
        case actions.RaiseAlarm():
            cluster.alarm_raised(sim_node, action)
        case _:
            sim_node.vm_core.perform(action)


def send(sim_node: SimNode, action: Send) -> None:
    """Send a heartbeat to every node that this node knows (`contacts`), except to those that the core leaves out."""
    assert sim_node.state is not None
    heartbeat = action.heartbeat
    known = contacts(sim_node.state) - action.left_out
    sim_node.spoken = Heard(heartbeat)
    for node in sim_node.cluster.sim_nodes:
        if node != sim_node.node and node in known:
            sent = heartbeat if node in action.whole else heartbeat.only_for(node)
            sim_node.cluster.post(sim_node, node, Heard(sent))


def set_wake(sim_node: SimNode, at: int) -> None:
    """Set the daemon's only timer."""
    if at == sim_node.wake:
        return
    sim_node.wake = at
    if at < 1 << 61:
        sim_node.cluster.timeline.at(sim_node.clock.true(at), ring, sim_node, at, sim_node.incarnation)


def ring(sim_node: SimNode, at: int, incarnation: int) -> None:
    """Deliver a `Tick`, unless the timer was set again or the daemon has died meanwhile."""
    if at == sim_node.wake and incarnation == sim_node.incarnation:
        sim_node.wake = 0
        sim_node.deliver(Tick())


def begin_step(sim_node: SimNode, action: RunStep) -> None:
    """Run a step when the event loop comes to it, or report `Late` if it has expired or is not awaited any more."""
    assert sim_node.state is not None
    if sim_node.expired(action.before) or not is_awaited(sim_node.state, action):
        sim_node.later(0, Late(action.number))
    elif action.step in STEPS_ABOUT_VMS and sim_node.vm_core.concerned():
        sim_node.vm_core.deliver(StepAsked(action.number, action.step))
    else:
        sim_node.services.begin(action)
