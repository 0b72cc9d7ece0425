"""A service whose shared disk is busy or has failed, with a real systemd (U1, U2 and U4)."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from coroctl.daemon.service import guard, members, stopper
from coroctl.daemon.service.disk_probe import DiskProbe
from coroctl.daemon.service.service_set import ServiceSet
from coroctl.daemon.service.systemctl import ServiceError
from tests.on_node.daemon.units import PATIENT, SLEEP, STUBBORN, TMPFS, is_dead, systemctl, until

UNIT = "t-a.service"
MOUNT = "srv-t1.mount"
USER = "t-user.service"
BYSTANDER = "t-bystander.service"
SANDBOXED = "PrivateTmp=yes\nUser=nobody\n"
IN_THE_DISK = "[Service]\nType=exec\nExecStart=/usr/bin/env -C /srv/t1 /bin/sh -c 'trap \"\" TERM; exec sleep 1000'\n"


@pytest.fixture
def service(units, monkeypatch):
    monkeypatch.setattr(members, "_is_shared_disk", lambda unit: unit.Id == MOUNT)
    files = {UNIT: SLEEP, MOUNT: TMPFS.format("t1"), USER: IN_THE_DISK + SANDBOXED, BYSTANDER: STUBBORN + SANDBOXED}
    units.owner.kills = True
    return asyncio.run(units.service(f"{MOUNT} {UNIT}", files))


async def use_disk():
    systemctl("start", USER, BYSTANDER)
    [pid] = guard.processes(USER)
    await until(lambda: Path(f"/proc/{pid}/comm").read_text() == "sleep\n")
    return pid


async def get_stuck(service, units, monkeypatch):
    monkeypatch.setattr(stopper, "EVICTION_S", 0)
    units.owner.kills = False
    await service.start(0, 60)
    await use_disk()
    return asyncio.create_task(service.stop(100))


@pytest.mark.parametrize("how", ["stop", "kill", "kill by the next daemon"])
async def test_a_user_in_another_mount_namespace_is_ended_and_named(service, units, how):
    await service.start(0, 60)
    pid = await use_disk()
    if how == "kill by the next daemon":
        service = ServiceSet(service.name, units.owner, service.units, shared_disk=True, had_lease=True)
    await (service.stop(60) if how == "stop" else service.kill(PATIENT, lambda: None))
    assert (is_dead(MOUNT), is_dead(USER), is_dead(BYSTANDER)) == (True, True, False)
    details = {"mount": "/srv/t1", "processes": f"sleep ({pid}, nobody)"}
    assert units.owner.notes == [("disk-users-terminated", details), ("disk-users-killed", details)]


async def test_a_unit_that_requires_the_mount_and_never_stops_has_only_the_services_time(service, units):
    units.write({USER: f"[Unit]\nRequiresMountsFor=/srv/t1\n{IN_THE_DISK}TimeoutStopSec=infinity\n"})
    await service.start(0, 60)
    await use_disk()
    with pytest.raises(ServiceError):
        await service.stop(2)
    assert units.owner.notes == []
    await service.kill(PATIENT, lambda: None)
    assert is_dead(MOUNT)


async def test_a_member_that_still_runs_is_not_ended_before_its_time(service, units, monkeypatch):
    monkeypatch.setattr(stopper, "EVICTION_S", 2)
    units.write({UNIT: f"[Unit]\nRefuseManualStop=yes\n{IN_THE_DISK}"})
    await service.start(0, 60)
    [pid] = guard.processes(UNIT)
    await until(lambda: Path(f"/proc/{pid}/comm").read_text() == "sleep\n")
    stopping = asyncio.create_task(service.stop(100))
    await until(lambda: any("cannot be unmounted" in problem.text for problem in service.problems()))
    assert (guard.processes(UNIT), units.owner.notes) == ({pid}, [])
    guard.kill_group(UNIT)
    await stopping


async def test_a_busy_mount_below_the_disk_is_freed_and_unmounted(service, units):
    units.write({USER: IN_THE_DISK.replace("/srv/t1", "/srv/t1/below"), "srv-t1-below.mount": TMPFS.format("t1/below")})
    await service.start(0, 60)
    systemctl("start", "srv-t1-below.mount")
    await use_disk()
    await service.stop(60)
    assert is_dead(MOUNT)


@pytest.mark.parametrize("is_restarted", [False, True])
async def test_a_standby_on_which_somebody_has_mounted_the_disk_ends_nobody(service, units, is_restarted):
    await service.stop(60)
    units.owner.permit(may_start=True)
    systemctl("start", MOUNT)
    units.owner.permit(may_start=False)
    await use_disk()
    if is_restarted:
        service = ServiceSet(service.name, units.owner, service.units, shared_disk=True)
    await service.hold_back()
    tidying = asyncio.create_task(service.kill(PATIENT, lambda: None) if is_restarted else service.tidy(100))
    await until(service.problems)
    assert not is_dead(USER)
    guard.kill_group(USER)
    await tidying
    assert units.owner.notes == []


async def test_a_start_abandons_a_stuck_stop(service, units, monkeypatch):
    stopping = await get_stuck(service, units, monkeypatch)
    await until(lambda: units.owner.usable_reports)
    assert is_dead(UNIT)
    await service.start(0, 60)
    assert stopping.done()
    assert (is_dead(UNIT), is_dead(MOUNT), is_dead(USER), service.problems()) == (False, False, False, [])
    units.owner.kills = True
    await service.stop(60)
    assert is_dead(MOUNT)


async def test_a_failed_disk_is_neither_offered_nor_used_again(service, units, monkeypatch):
    probes = []

    async def fail(*_arguments):
        probes.append(None)
        return "the disk has failed"

    stopping = await get_stuck(service, units, monkeypatch)
    monkeypatch.setattr(DiskProbe, "find_failure", fail)
    await until(lambda: len(probes) > 1)
    assert not units.owner.usable_reports
    with pytest.raises(ServiceError, match="the disk has failed"):
        await service.start(0, 60)
    assert is_dead(UNIT)
    await stopping
    guard.kill_group(USER)
    await service.stop(60)
    assert is_dead(MOUNT)
