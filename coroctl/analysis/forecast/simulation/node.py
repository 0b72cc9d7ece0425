"""A simulated node that begins where a real one is now: with its vote, its lease, its reasons and its VMs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.analysis.forecast.simulation import reported
from coroctl.analysis.forecast.simulation.heartbeats import QuietNode
from coroctl.analysis.takeover import can_store_inventory
from coroctl.decision import events
from coroctl.decision.actions import Step
from coroctl.decision.lease_types import (
    FAILED_BEFORE,
    FAILS_CHECK,
    Ballot,
    FormerHolders,
    PersistentState,
    Reason,
    RuntimeState,
)
from coroctl.decision.state import LastResort
from coroctl.decision.vms import events as vm_events
from coroctl.decision.vms.actions import Command, Fence, RememberedVms, VmCommand
from coroctl.decision.vms.types import Domain, Seen
from coroctl.sim.clock import MS, SECOND, Clock
from coroctl.sim.world.hypervisor import LIVE, SimHypervisor, SimVm
from coroctl.sim.world.services import Services
from coroctl.sim.world.vm_core import Kept, SimVmCore

if TYPE_CHECKING:
    from coroctl.analysis.forecast.simulation.world import World
    from coroctl.decision.actions import RunStep
    from coroctl.decision.lease_types import LeaseId
    from coroctl.decision.vms.inventory import Inventory
    from coroctl.model import Node
    from coroctl.sim.world.vm_core import Write

_CLOCK = Clock(1000 * SECOND, 0)
_SHUTDOWN_US = 60 * SECOND
"""How long a guest that is shutting down now still takes."""
_TIMES = {Step.START_SERVICE: "start", Step.CHECK_PORTS: "ports", Step.STOP_SERVICE: "stop"}
_CAUSES: dict[Reason | None, events.Event] = {
    Reason.UPLINK: events.Uplink(carrier=False),
    Reason.PING: events.Uplink(carrier=True, ping=False),
    Reason.CUT_OFF: events.ServiceNetwork(cut_off=True),
    Reason.NO_GUARD: events.Guard(runs=False),
    Reason.NO_SYSTEMD: events.Systemd(answers=False),
    **{reason: events.NodeChecked(reason) for reason in (*FAILS_CHECK, Reason.CHECK_PENDING)},
}
"""The event that gives a node each reason. The other reasons follow from the settings, or end within seconds."""


class ReportedNode(QuietNode):
    def __init__(self, world: World, told: Node) -> None:
        super().__init__(world, told.nodeid, _CLOCK, world.template.identity)
        self.world, self.told = world, told
        self.lacking = frozenset(vm.name for vm in world.vms if told.nodeid in vm.lacking)
        self.services = _Services(self)
        self.vm_core = _VmCore(self)
        self.vm_core.hypervisor = _Hypervisor(self)
        self.powered = told.role is not None or told.nodeid in world.online

    def resume(self, lease_id: LeaseId | None, inventory: Inventory) -> None:
        """Start the daemon as after a quick restart, which keeps the vote, the lease and the service (L15)."""
        settings, term = self.world.template, self.world.term
        fenced = frozenset(node.nodeid for node in self.world.snapshot.nodes if node.storage_fenced)
        decided = settings.entry._replace(ballot=Ballot(term, 0, 1)).with_fenced(fenced)
        if decided.replication is not None and self.world.snapshot.master is not None:
            decided = decided._replace(replication=decided.replication._replace(master=self.world.snapshot.master))
        former = FormerHolders(term)
        self.disk.record = PersistentState(1, lease_id, settings.promise_us, None, term, True, decided, former)
        holds = lease_id is not None and lease_id.node == self.node
        until = self.clock.read(0) + settings.lease_us if holds else 0
        self.run = RuntimeState(self.boots, 1, lease_id, settings.lease_us, until, until)
        self.kernel.address = self.kernel.wanted = self.services.service_runs = self.node == self.world.snapshot.master
        self.services.shared_disk = self.world.shared_disk
        self.load_vms(inventory)
        self.start()
        self.take_on_condition()

    def load_vms(self, inventory: Inventory) -> None:
        own = inventory.owned(self.node)
        paused = frozenset(vm.name for vm in own if vm.seen is Seen.PAUSED)
        self.vm_core.kept = Kept(inventory, RememberedVms(frozenset(vm.name for vm in own), paused))
        self.vm_core.hypervisor.all = {vm.name: SimVm(Domain(vm.name, vm.uuid, vm.seen), vm.xml, 0) for vm in own}
        for vm in self.world.vms:
            if self.node in vm.renamed_on and self.node != vm.node:
                alias = f"another name of {vm.name}"
                self.vm_core.hypervisor.all[alias] = SimVm(Domain(alias, vm.name, Seen.OFF), vm.name, 0)

    def take_on_condition(self) -> None:
        """Give the daemon what a running one has learned, and take back the waits of one that has just started."""
        state, reason, told = self.state, reported.reason_of(self.told), self.told
        assert state is not None
        role_change = state.role_change
        if reason is Reason.PROMOTION_FAILED:
            role_change = role_change._replace(failures=1, failed_at=self.clock.read(0))
        instance, claim = state.instance._replace(grants_from=0), state.claim._replace(service_from=0)
        operations = state.operations._replace(priority_raised=role_change.serving)
        self.state = state._replace(instance=instance, claim=claim, role_change=role_change, operations=operations)
        lasting = Reason.HAS_FAILED if reason is Reason.PROMOTION_FAILED else reason
        if lasting in FAILED_BEFORE:
            self.state = self.state._replace(last_resort=LastResort(lasting, since=1))
        if reason in _CAUSES:
            self.deliver(_CAUSES[reason])
        if reported.catches_up(self.world.snapshot, told):
            self.deliver(events.CaughtUp(self.world.term))
        if told.watchdog_ms and self.world.needs_watchdogs:
            self.vm_core.deliver(vm_events.Watchdog(told.watchdog_ms * MS))
        if self.lacking:
            self.vm_core.deliver(vm_events.Inspected((), self.lacking))
        self.vm_core.show()

    def shut_down(self) -> None:
        """Stop the VMs and the daemon. The node powers off when the daemon has ended."""
        if self.state is None:
            self.exit()
            return
        self.vm_core.deliver(vm_events.Leaving())
        self.vm_core.hypervisor.power_off()
        self.vm_core.show()
        self.deliver(events.Stop())

    def exit(self) -> None:
        self.power_off()
        self.world.corosync.changed(graceful=True)

    def kill(self) -> None:
        if self.state is not None:
            self.world.before_parting()
        super().kill()

    def note(self, text: str) -> None:  # noqa: ARG002
        self.world.active_until(0)


class _Services(Services):
    sim_node: ReportedNode

    def takes(self, step: Step) -> int:
        world = self.sim_node.world
        return world.active_until(world.times.us(_TIMES[step]) if step in _TIMES else super().takes(step))

    def end(self, incarnation: int, action: RunStep, attempt: int) -> None:
        """Let a start take longer than a lease: a real unit checks the lease when its start begins."""
        super().end(incarnation, action._replace(before=0), attempt)

    def read_position(self, term: int) -> None:
        sim_node, known = self.sim_node, self.sim_node.world.positions
        fails = reported.reason_of(sim_node.told) is Reason.NO_POSITION
        sim_node.later(0, events.PositionFailed() if fails else events.PositionRead(term, known.get(sim_node.node)))


class _VmCore(SimVmCore):
    sim_node: ReportedNode

    def show(self) -> None:
        if self.sim_node.node in self.sim_node.world.free_mib:
            super().show()

    def write(self, action: Write) -> None:
        if can_store_inventory(self.sim_node.world.snapshot, self.sim_node.told):
            super().write(action)
        else:
            self.deliver(vm_events.StoreFailed(action.number, "its disk cannot be written"))

    def fence(self, action: Fence) -> None:
        world = self.sim_node.world
        took_us = world.active_until(world.times.us("fence"))
        asked_at = self.sim_node.clock.read(world.timeline.now + took_us)
        world.timeline.after(took_us // 2, self.switch_off, action.node)
        fenced = vm_events.Fenced(action.number, off=True, asked_at=asked_at, on=False, why="")
        world.timeline.after(took_us, self.deliver_to, self.sim_node.incarnation, fenced)


class _Hypervisor(SimHypervisor):
    sim_node: ReportedNode

    def domain_list(self) -> vm_events.Hypervisor:
        """Return the reported free memory, less that of the VMs that were started since. The others have size 0."""
        used = sum(vm.memory_mib for vm in self.all.values() if vm.domain.seen in LIVE)
        return super().domain_list()._replace(free_mib=self.sim_node.world.free_mib[self.sim_node.node] - used)

    def execute(self, action: Command) -> str:
        if action.command is VmCommand.START and action.vm.name in self.sim_node.lacking:
            return "the node lacks something"
        return super().execute(action)

    def takes(self, command: VmCommand, name: str) -> int:
        world = self.sim_node.world
        starts = command is VmCommand.START
        if starts and name in self.sim_node.lacking:
            return super().takes(command, name)
        if command is VmCommand.STOP and world.begun is None:
            return _SHUTDOWN_US
        return world.active_until(world.times.us("vm_start") if starts else super().takes(command, name))
