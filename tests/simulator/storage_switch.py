"""The storage switch of a simulated cluster with `cuts = storage`, and the check of D5.

A port stays closed, also across reboots, until an operator opens it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.daemon.fencing.port_calls import NOT_DECIDED
from coroctl.decision.config.closed_ports import may_close
from coroctl.decision.events import ClosingPorts
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.vms.events import Fenced
from coroctl.sim.clock import MS, SECOND

if TYPE_CHECKING:
    from coroctl.decision.state import State
    from coroctl.decision.vms.actions import Fence
    from coroctl.model import NodeId
    from tests.simulator.cluster import Cluster
    from tests.simulator.node import Node

ASK_US = 20 * MS
CHECK_US = 500 * MS
STOPS_US = 10 * SECOND
"""The time that a node gets to stop its service and to pause its VMs."""


class StorageSwitch:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.closed: set[NodeId] = set()
        self.calls: dict[tuple[Node, int], list[NodeId]] = {}
        """For each run of a daemon, the nodes whose agents it is calling."""
        self.resumed: set[NodeId] = set()
        """The nodes that an operator has resumed since their agents were last called. D5 is not promised for them."""
        self.readmissions: set[str] = set()
        """The requests that did so. They change no file."""
        self.idle_at: dict[NodeId, int] = {}
        """When each node with a closed port last ran nothing, or could not know of the fence."""
        cluster.timeline.after(CHECK_US, self.check)

    # The daemon's side

    def fence(self, caller: Node, action: Fence) -> None:
        if action.needs_power:
            caller.vm_core.later(ASK_US, refused(action, f"storage does not count for {action.needs_power}"))
            return
        calls, timeline = self.calls.setdefault((caller, caller.incarnation), []), self.cluster.timeline
        calls.append(action.node)
        caller.later(0, ClosingPorts(frozenset(calls)))
        timeline.after(ASK_US, self.ask, caller, caller.incarnation, action, caller.clock.read(timeline.now))

    def ask(self, caller: Node, incarnation: int, action: Fence, since: int) -> None:
        """Call the agent as soon as the lease core allows it."""
        timeline = self.cluster.timeline
        if caller.state is None or caller.incarnation != incarnation:
            return
        allowed = may_close(caller.state, caller.clock.read(timeline.now), action.node, since)
        if allowed is None or caller.frozen or caller.all_frozen:
            timeline.after(ASK_US, self.ask, caller, incarnation, action, since)
        elif allowed:
            self.resumed.discard(action.node)
            ends_us, result = self.cluster.power.run_agent(caller, action, self.close)
            timeline.after(ends_us, self.end, caller, incarnation, action, result._replace(storage=True))
        else:
            self.end(caller, incarnation, action, refused(action, NOT_DECIDED))

    def end(self, caller: Node, incarnation: int, action: Fence, result: Fenced) -> None:
        self.calls[caller, incarnation].remove(action.node)
        caller.deliver_to(incarnation, ClosingPorts(frozenset(self.calls[caller, incarnation])))
        caller.vm_core.deliver_to(incarnation, result)

    # Ports

    def close(self, sim_node: Node, asked_at: int) -> None:
        """Close the port, unless the call is from before the repair. A mount behind it writes nothing any more."""
        if sim_node.node not in self.closed and asked_at >= self.cluster.power.repaired_at:
            sim_node.note("its storage port is closed")
            self.closed.add(sim_node.node)
            self.idle_at[sim_node.node] = self.cluster.timeline.now
            sim_node.services.mounted = False

    def open(self, node: NodeId) -> None:
        """Reboot the node, and open its port meanwhile, as the manual says."""
        sim_node = self.cluster.sim_nodes[node]
        sim_node.power_off()
        self.closed.discard(node)
        sim_node.note("its storage port is opened")
        if sim_node.lasting != "off":
            sim_node.power_on()

    def repair(self) -> None:
        """From now on, act as an operator who brings back every fenced node that is not broken for good."""
        cluster = self.cluster
        well = {node for node, one in cluster.sim_nodes.items() if one.powered and one.lasting not in ("off", "cut")}
        for node in sorted(self.closed & well):
            self.open(node)
        holder = cluster.holder()
        if holder is not None and holder.state is not None:
            fenced = holder.state.disk.wanted.decided.fenced.intersection(well, cluster.listed())
            if fenced:
                cluster.ask(holder.node, ChangeKind.RESUME, min(fenced))
        cluster.timeline.after(CHECK_US, self.repair)

    # D5

    def stepped(self, before: State, after: State) -> None:
        """Note that a holder has taken an operator's request to resume a fenced node."""
        change = after.operations.change
        if change and before.operations.change is None and change.edit.verb is ChangeKind.RESUME and change.proposal:
            self.resumed.add(change.edit.node)
            self.readmissions.add(change.edit.request)

    def is_promised(self, node: NodeId) -> bool:
        """Return False if the node was resumed or removed, or the entry may be lost (lost state, serve-alone)."""
        if len(self.cluster.listed()) == 1 or node not in self.cluster.listed():
            return False
        remembering = {one.node for one in self.cluster.sim_nodes.values() if not one.forgot}
        return node not in self.resumed and 2 * len(remembering) >= len(self.cluster.sim_nodes)

    def check(self) -> None:
        """A closed port is in the holder's entry, which is the alarm. A node that knows the entry runs nothing."""
        cluster, now = self.cluster, self.cluster.timeline.now
        holder = cluster.holder()
        for node in sorted(filter(self.is_promised, self.closed)):
            sim_node, what = cluster.sim_nodes[node], ""
            knows = sim_node.state is not None and node in sim_node.state.disk.wanted.decided.fenced
            hypervisor = sim_node.vm_core.hypervisor
            hindered = sim_node.frozen or sim_node.all_frozen or hypervisor.broken or hypervisor.is_away
            if not knows or hindered or not (sim_node.service_runs or managed_and_running(sim_node)):
                self.idle_at[node] = now
            if now > self.idle_at[node] + STOPS_US:
                what = f"{node} runs {' '.join(managed_and_running(sim_node)) or 'the service'} behind a closed port"
            elif holder is not None and holder.state is not None and not has_alarm(holder.state, node):
                what = f"the port of {node} is closed, and there is no alarm"
            if what:
                cluster.checker.violated("D5", what)
                return
        cluster.timeline.after(CHECK_US, self.check)

    def starts(self, sim_node: Node, what: str) -> None:
        """Nothing is started or resumed behind a closed port."""
        if sim_node.node in self.closed and self.is_promised(sim_node.node):
            self.cluster.checker.violated("D5", f"the port of {sim_node.node} is closed, and it begins: {what}")


def has_alarm(holder: State, node: NodeId) -> bool:
    """An entry that is not accepted has an alarm of its own."""
    return node in holder.disk.wanted.decided.fenced | holder.operations.fenced


def refused(action: Fence, why: str) -> Fenced:
    return Fenced(action.number, off=False, asked_at=0, on=False, why=why)


def managed_and_running(sim_node: Node) -> list[str]:
    state = sim_node.vm_core.state
    managed = state.replica.inventory.vms if state else ()
    return sorted(name for name in managed if sim_node.vm_core.hypervisor.runs(name))
