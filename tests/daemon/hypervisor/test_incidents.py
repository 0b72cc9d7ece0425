"""Stops, crashes and I/O errors: what is logged, and which warnings begin and end. With libvirt's test driver.

The events that only QEMU causes are given as libvirt sends them; tests/on_node/machines has them from a real one.
"""

from __future__ import annotations

import asyncio

import pytest

from coroctl.daemon.hypervisor import disk_errors, libvirt_driver, libvirt_incidents, vm_stops
from coroctl.daemon.hypervisor.interface import DiskError, Domain, HypervisorError, State, StopCause, Stopped
from coroctl.daemon.hypervisor.passing_notices import PassingNotices
from coroctl.decision.vms.actions import Command, VmCommand
from coroctl.decision.vms.events import Done, Failed, Inspected
from coroctl.lab.host.run import until
from tests.daemon.hypervisor.optional_libvirt import libvirt, needs_libvirt
from tests.daemon.hypervisor.test_identity import OTHER_UUID, VM, owning, virsh
from tests.daemon.hypervisor.test_node_hypervisor import UUID, Received, ordered

__all__ = ["virsh"]

pytestmark = [pytest.mark.thorough, needs_libvirt]

RUNNING = Domain("vm1", UUID, State.RUNNING)


def logged(received):
    return [note for note in received.notes if note.startswith("machine-")]


def warnings(received):
    inspections = [event.warnings for event in received.events if isinstance(event, Inspected)]
    return [f"{notice.name}: {notice.text}" for notice in inspections[-1]] if inspections else []


async def test_a_stop_is_logged_once_with_its_reason(virsh):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        assert await ordered(side, received, VmCommand.STOP, VM) == Done(7, "the guest shut down")
        assert await ordered(side, received, VmCommand.STOP, VM) == Done(7)
        await ordered(side, received, VmCommand.START, VM)
        virsh.lookupByName("vm1").destroy()
        await received.until(lambda: logged(received))
        await ordered(side, received, VmCommand.START, VM)
        virsh.lookupByName("vm1").shutdown()
        await received.until(lambda: logged(received)[1:])
        assert logged(received) == [
            "machine-ended machine=vm1 reason=destroyed text=it was powered off",
            "machine-ended machine=vm1 reason=shutdown text=the guest shut down",
        ]


@pytest.mark.parametrize("is_paused", [False, True])
async def test_only_a_copy_that_was_running_is_removed_with_a_warning(virsh, is_paused):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        if is_paused:
            await ordered(side, received, VmCommand.PAUSE, VM)
        side.manages(frozenset())
        assert await ordered(side, received, VmCommand.DESTROY, VM) == Done(7)
        assert ("machine-copy-powered-off machine=vm1" in logged(received)) is not is_paused


async def test_a_guest_is_powered_off_after_the_time_that_is_set_now(virsh, monkeypatch):
    monkeypatch.setattr(libvirt.virDomain, "shutdown", lambda _: None)
    async with owning() as (side, received):
        received.stop_s = 1000
        await ordered(side, received, VmCommand.START, VM)
        received.stop_s = 0.01
        assert await ordered(side, received, VmCommand.STOP, VM) == Done(7, "it was powered off")


async def test_a_pause_withdraws_a_stop_and_the_guest_is_not_powered_off(virsh, monkeypatch):
    monkeypatch.setattr(libvirt.virDomain, "shutdown", lambda _: None)
    monkeypatch.setattr(libvirt_driver, "ASK_AGAIN_S", 0.01)
    async with owning() as (side, received):
        received.stop_s = 1000
        await ordered(side, received, VmCommand.START, VM)
        side.give(Command(8, VmCommand.STOP, VM))
        side.give(Command(9, VmCommand.PAUSE, VM))
        ends = {Failed(8, "stop vm1: it was to be paused meanwhile"), Done(9)}
        await received.until(lambda: all(end in received.events for end in ends))
        assert virsh.lookupByName("vm1").state()[0] == libvirt.VIR_DOMAIN_PAUSED


@pytest.mark.parametrize(
    ("events", "cause"),
    [
        (["SHUTDOWN_GUEST", "SHUTDOWN_HOST", "STOPPED_SHUTDOWN"], StopCause.SHUTDOWN),
        (["SHUTDOWN_HOST", "STOPPED_SHUTDOWN"], StopCause.TERMINATED),
        (["SHUTDOWN_GUEST", "RESUMED_UNPAUSED", "SHUTDOWN_HOST", "STOPPED_SHUTDOWN"], StopCause.TERMINATED),
        (["SHUTDOWN_HOST", "STOPPED_DESTROYED"], StopCause.DESTROYED),
        (["STOPPED_FAILED"], StopCause.FAILED),
        (["CRASHED_PANICKED", "STOPPED_CRASHED"], StopCause.CRASHED),
        (["STOPPED_SAVED"], StopCause.SAVED),
    ],
)
def test_libvirts_events_give_the_cause(events, cause):
    incidents = []
    listener = libvirt_incidents.IncidentListener(libvirt, None, incidents.append, pytest.fail)
    for event in events:
        kind, detail = (getattr(libvirt, f"VIR_DOMAIN_EVENT_{name}") for name in (event.partition("_")[0], event))
        listener.lifecycle(UUID, kind, detail)
    assert incidents == [Stopped(UUID, cause)]


class Owner(Received):
    """A node that owns vm1, with a clock that the test sets."""

    def __init__(self):
        super().__init__()
        self.now = 0.0
        self.notices = PassingNotices(self.changed.set)
        self.stops = vm_stops.VmStops({UUID: "vm1"}.get, self.note, self.notices, lambda: self.now)
        self.stops.shown([RUNNING], after_outage=False)

    def warns_after(self, cause, at):
        self.now = at
        self.stops.stopped(Stopped(UUID, cause))
        return bool(self.notices.of({UUID}))


async def test_only_three_crashes_within_ten_minutes_are_a_warning():
    owner = Owner()
    assert not any(owner.warns_after(StopCause.FAILED, at) for at in (0, 400, 800))
    assert not any(owner.warns_after(cause, 801) for cause in (StopCause.SHUTDOWN, StopCause.DESTROYED))
    assert owner.warns_after(StopCause.TERMINATED, 802)
    assert owner.notices.of({OTHER_UUID}) == []


async def test_the_warning_about_crashes_reaches_the_core_and_ends(virsh, monkeypatch):
    monkeypatch.setattr(vm_stops, "WITHIN_S", 0.5)
    async with owning() as (side, received):
        for _ in range(3):
            side._happened(Stopped(UUID, StopCause.FAILED))
            side._happened(Stopped(OTHER_UUID, StopCause.FAILED))
        (warning,) = warnings(received)
        assert warning.startswith("vm1: it keeps crashing or being killed")
        assert logged(received) == ["machine-crashed machine=vm1 reason=failed text=its QEMU crashed or was killed"] * 3
        await received.until(lambda: not warnings(received))


async def test_a_command_hides_only_the_stop_that_it_has_caused():
    owner = Owner()
    with owner.stops.during(VmCommand.MIGRATE, UUID):
        owner.stops.shown([RUNNING._replace(state=State.OFF)], after_outage=False)
    owner.stops.stopped(Stopped(UUID, StopCause.MIGRATED))
    assert owner.notes == []
    owner.stops.shown([RUNNING], after_outage=False)
    with pytest.raises(HypervisorError), owner.stops.during(VmCommand.MIGRATE, UUID):
        raise HypervisorError("no route")
    owner.stops.stopped(Stopped(UUID, StopCause.MIGRATED))
    owner.stops.shown([RUNNING], after_outage=False)
    with owner.stops.during(VmCommand.STOP, UUID):
        owner.stops.stopped(Stopped(UUID, StopCause.FAILED))
    assert [note.split()[2] for note in owner.notes] == ["reason=migrated", "reason=failed"]


async def test_a_stop_during_an_outage_of_libvirt_is_logged_afterwards():
    owner = Owner()
    for _ in range(2):
        owner.stops.shown([RUNNING._replace(state=State.OFF, reason="crashed")], after_outage=True)
    assert owner.notes == ["machine-crashed machine=vm1 reason=crashed text=the guest or its QEMU crashed"]


async def test_io_errors_are_one_warning_for_each_disk_until_they_cease(virsh, monkeypatch):
    monkeypatch.setattr(disk_errors, "QUIET_S", 0.01)
    async with owning() as (side, received):
        for _ in range(3):
            side._happened(DiskError(UUID, "libvirt-1-format", "No space left on device", "vda"))
            side._happened(DiskError(UUID, "libvirt-2-format", "Input/output error"))
            side._happened(DiskError(OTHER_UUID, "libvirt-3-format", "Input/output error"))
        assert warnings(received) == [
            "vm1: its disk vda fails (No space left on device); check that disk's storage",
            "vm1: its disk libvirt-2-format fails (Input/output error); check that disk's storage",
        ]
        assert [note.split()[0] for note in logged(received)] == ["machine-io-error"] * 2
        await received.until(lambda: not warnings(received))


async def test_a_storm_of_io_errors_is_sampled(virsh, monkeypatch):
    calls = []
    callbacks = []

    def register(_connection, _domain, event, callback, _opaque):
        calls.append(event)
        callbacks.append(callback)
        return len(callbacks)

    def deregister(_connection, number):
        calls.append(number)

    monkeypatch.setattr("libvirt_qemu.qemuMonitorEventRegister", register)
    monkeypatch.setattr("libvirt_qemu.qemuMonitorEventDeregister", deregister)
    monkeypatch.setattr(libvirt_driver, "MUTED_S", 0.01)
    monkeypatch.setattr(libvirt_incidents, "WINDOW_S", 1000)
    domain = virsh.defineXML(VM.xml)
    details = '{"device": "", "node-name": "libvirt-1-format", "reason": "Input/output error", "action": "report"}'
    async with owning() as (side, _):
        incidents = []
        monkeypatch.setattr(side._driver, "_happened", incidents.append)
        for _ in range(1000):
            callbacks[0](None, domain, "BLOCK_IO_ERROR", 0, 0, details, None)
        await asyncio.to_thread(until, lambda: len(calls) >= 3 and bool(incidents), 100, "the break to end")
        assert incidents == [DiskError(UUID, "libvirt-1-format", "Input/output error")]
        assert calls == ["BLOCK_IO_ERROR", 1, "BLOCK_IO_ERROR"]


@pytest.mark.parametrize(
    ("node", "disk"),
    [("libvirt-1-format", "vdb"), ("libvirt-12-storage", "vda"), ("libvirt-3-format", "vda"), ("pflash0", "")],
)
def test_a_disk_is_named_by_the_index_of_its_image(node, disk):
    xml = """<domain><devices>
      <disk><source file='/a' index='12'/><backingStore index='3'/><target dev='vda'/></disk>
      <disk><source protocol='nbd' index='1'/><target dev='vdb'/></disk>
    </devices></domain>"""
    assert libvirt_incidents.disk_name(xml, node) == disk
