"""Simulates what a node's daemon causes outside its process: fsync, the service, and pausing VMs."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.actions import RunStep, Step
from coroctl.decision.events import Done, Failed, FileStaged, PositionRead, Stored
from coroctl.decision.lease_types import Entry, PersistentState
from coroctl.sim.clock import MS

if TYPE_CHECKING:
    from coroctl.sim.world.node import SimNode

DURATIONS = {
    Step.ADD_ADDRESS: 1 * MS,
    Step.LOCK: 1 * MS,
    Step.BRING_INVENTORY: 5 * MS,
    Step.START_SERVICE: 150 * MS,
    Step.CHECK_PORTS: 20 * MS,
    Step.QUEUE_RECOVERY: 2 * MS,
    Step.STOP_SERVICE: 100 * MS,
    Step.KILL_SERVICE: 5 * MS,
    Step.SILENCE_ADDRESS: 1 * MS,
    Step.REMOVE_ADDRESS: 1 * MS,
    Step.UNLOCK: 1 * MS,
    Step.RESTORE_DEAD_MAN: 2 * MS,
    Step.PAUSE_VMS: 10 * MS,
    Step.RESUME_VMS: 10 * MS,
    Step.EXIT: 0,
}


class Disk:
    """The persistent record and the staged file. A crash randomly loses or keeps each write in flight."""

    def __init__(self, sim_node: SimNode) -> None:
        self.sim_node = sim_node
        self.record: PersistentState | None = PersistentState()
        self.staged: Entry | None = None
        self.fsync_us = 2 * MS
        self.in_flight: list[tuple[int, PersistentState | Entry]] = []

    def begin(self, number: int, what: PersistentState | Entry) -> None:
        """Begin to write the record or a staged file: that takes 0.5 to 1.5 times `fsync_us`."""
        sim_node = self.sim_node
        self.in_flight.append((number, what))
        spread = int(sim_node.cluster.random.random() * self.fsync_us)
        sim_node.cluster.timeline.after(self.fsync_us // 2 + spread, self.land, sim_node.incarnation, number, what)

    def land(self, incarnation: int, number: int, what: PersistentState | Entry) -> None:
        """Complete a write, because its fsync returns."""
        if incarnation == self.sim_node.incarnation:
            self.in_flight.remove((number, what))
            self.keep(what)
            done = Stored(number) if isinstance(what, PersistentState) else FileStaged(number, what)
            self.sim_node.deliver_to(incarnation, done)

    def keep(self, what: PersistentState | Entry) -> None:
        if isinstance(what, PersistentState):
            self.record = what
        else:
            self.staged = what

    def interrupted(self) -> None:
        """Randomly keep or lose each write in flight, because the process or the power has died."""
        for _, what in self.in_flight:
            if self.sim_node.cluster.random.random() < self.sim_node.cluster.torn:
                self.keep(what)
        self.in_flight.clear()


class Services:
    """Runs the steps of sequences, and keeps their effects."""

    def __init__(self, sim_node: SimNode) -> None:
        self.sim_node = sim_node
        self.service_runs = False
        self.was_told_to_stop = False
        """Whether a stop was requested since the last start. A restarted daemon does not take over such a service."""
        self.shared_disk = False
        """Whether the service mounts a block device. Only tests have one."""
        self.paused = False
        """Whether the daemon has paused the managed VMs."""
        self.attempt = 0
        """Counts the attempts to start the service. A kill ends the current attempt."""

    def begin(self, action: RunStep) -> None:
        """Begin a step. Effects that cannot wait happen now; the result is reported when the step's time is over."""
        sim_node, what = self.sim_node, action.step
        if what is Step.START_SERVICE:
            self.attempt += 1
            self.was_told_to_stop = False
        elif what is Step.STOP_SERVICE:
            self.was_told_to_stop = True
        else:
            self.apply(action)
        sim_node.cluster.timeline.after(self.takes(what), self.end, sim_node.incarnation, action, self.attempt)

    def takes(self, step: Step) -> int:
        return DURATIONS[step]

    def end(self, incarnation: int, action: RunStep, attempt: int) -> None:
        """End a step, and report it to the process that asked. If that has died, systemd goes on all the same."""
        sim_node, what = self.sim_node, action.step
        if not sim_node.powered:
            return
        if what is Step.START_SERVICE:
            if attempt != self.attempt:
                return
            if sim_node.expired(action.before):
                # The unit's ExecCondition reads the clock once more, in the process that would become the service.
                sim_node.deliver_to(incarnation, Failed(action.number, what, "the lease has ended"))
                return
            self.run_service()
        elif what is Step.STOP_SERVICE and self.was_told_to_stop:  # As in ServiceSet, a later start is left alone.
            self.kill_service()
        sim_node.deliver_to(incarnation, Done(action.number, what))

    def apply(self, action: RunStep) -> None:
        """Apply the immediate effects of a step: on the kernel, the VMs and the daemon."""
        sim_node = self.sim_node
        match action.step:
            case Step.ADD_ADDRESS:
                sim_node.kernel.add_address(action.before - sim_node.clock.read(sim_node.cluster.timeline.now))
            case Step.REMOVE_ADDRESS:
                sim_node.kernel.remove_address()
            case Step.SILENCE_ADDRESS:
                sim_node.kernel.silence()
            case Step.RESTORE_DEAD_MAN:
                sim_node.kernel.restore()
            case Step.KILL_SERVICE:
                self.kill_service()
            case Step.PAUSE_VMS | Step.RESUME_VMS:
                self.pause(on=action.step is Step.PAUSE_VMS)
            case Step.EXIT:
                sim_node.cluster.timeline.after(0, sim_node.exit)
            case _:
                pass
        sim_node.cluster.address_changed(sim_node)

    def read_position(self, term: int) -> None:
        """Report that the service has no data. Only tests have a database."""
        self.sim_node.later(0, PositionRead(term, None))

    def pause(self, *, on: bool) -> None:
        if on != self.paused:
            self.paused = on
            self.sim_node.note("the machines are paused" if on else "the machines go on")

    def run_service(self) -> None:
        if not self.service_runs:
            self.service_runs = True
            self.sim_node.note("the manager runs")

    def kill_service(self) -> None:
        """End the service, and every attempt to start it."""
        self.attempt += 1
        if self.service_runs:
            self.service_runs = False
            self.sim_node.note("the manager is gone")

    def power_off(self) -> None:
        self.service_runs = self.paused = False
        self.attempt += 1
