"""What libvirt announces with no event is noticed all the same. With libvirt's test driver."""

from __future__ import annotations

import asyncio

import pytest

from coroctl.daemon.hypervisor import autostart, definition_watch, libvirt_driver, libvirt_files
from coroctl.daemon.hypervisor.definition import from_text
from coroctl.daemon.hypervisor.libvirt_session import Session
from coroctl.decision.vms.actions import VmCommand
from coroctl.decision.vms.events import Inspected
from coroctl.decision.vms.types import Seen
from coroctl.lab.host.run import until
from tests.daemon.hypervisor.optional_libvirt import libvirt, needs_libvirt
from tests.daemon.hypervisor.test_identity import NAMESAKE, VM, owning, shown, virsh
from tests.daemon.hypervisor.test_node_hypervisor import ordered

__all__ = ["virsh"]
pytestmark = [pytest.mark.thorough, needs_libvirt]


@pytest.fixture
def short_interval(monkeypatch):
    monkeypatch.setattr(libvirt_driver, "READ_S", 0.02)
    monkeypatch.setattr(definition_watch, "LOOK_S", 0.01)


@pytest.fixture
def only_files(monkeypatch, tmp_path):
    """Nothing but the files under the returned folder, which stands for the root, has a VM read again."""
    folders = tuple(f"{tmp_path}{folder}" for folder in libvirt_files.XML_FOLDERS)
    monkeypatch.setattr(libvirt_files, "XML_FOLDERS", folders)
    monkeypatch.setattr(libvirt_files, "AUTOSTART_FOLDER", f"{tmp_path}{libvirt_files.AUTOSTART_FOLDER}")
    monkeypatch.setattr(definition_watch, "LOOK_S", 0.01)
    monkeypatch.setattr(libvirt_driver, "READ_S", 1000)
    return tmp_path


@pytest.fixture
def autostart_once(monkeypatch):
    """Add the setting of libvirt 11.2, which its test driver lacks. Returns its values by the names of the VMs."""
    values = {}

    def set_value(domain, value):
        values[domain.name()] = value

    monkeypatch.setattr(libvirt.virDomain, "autostartOnce", lambda domain: values.get(domain.name(), 0), raising=False)
    monkeypatch.setattr(libvirt.virDomain, "setAutostartOnce", set_value, raising=False)
    return values


def refuse(*_):
    raise libvirt.libvirtError("Read-only file system")


def warnings(received):
    inspections = [event for event in received.events if isinstance(event, Inspected)]
    return [notice.text for notice in inspections[-1].warnings] if inspections else []


async def come_to_rest(side, received, name="vm1", managed_as="vm1"):
    """Wait until the readings that the last command has caused are over."""
    await received.until(lambda: name in shown(received))
    async with asyncio.timeout(100):
        while side._definitions._reading or managed_as not in side._definitions._due or side._driver._stale:
            await side._driver.look("wait", lambda _: None)


@pytest.mark.usefixtures("short_interval")
async def test_a_vm_whose_events_are_lost_comes_changes_and_goes(virsh, monkeypatch):
    monkeypatch.setattr(Session, "_heard", lambda *_: None)
    async with owning() as (_, received):
        unmanaged = virsh.defineXML(NAMESAKE.replace("vm1", "other"))
        await received.until(lambda: received.seen("other") is Seen.OFF)
        unmanaged.create()
        await received.until(lambda: received.seen("other") is Seen.RUNNING)
        unmanaged.undefine()
        await received.until(lambda: shown(received)["other"].transient)
        unmanaged.destroy()
        assert await received.until(lambda: not shown(received))


@pytest.mark.usefixtures("short_interval")
async def test_autostart_is_switched_off_at_the_next_reading(virsh):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        await received.until(lambda: shown(received)["vm1"].definition)
        virsh.lookupByName("vm1").setAutostart(1)
        await received.until(lambda: received.noted("machine-autostart-off machine=vm1"))
        assert not virsh.lookupByName("vm1").autostart()


@pytest.mark.parametrize("name", ["vm1", "renamed"])
async def test_the_autostart_link_makes_that_sooner(virsh, only_files, name):
    virsh.defineXML(VM.xml.replace("vm1", name))
    async with owning() as (side, received):
        await come_to_rest(side, received, name)
        virsh.lookupByName(name).setAutostart(1)
        link = only_files / f"etc/libvirt/qemu/autostart/{name}.xml"
        link.parent.mkdir(parents=True)
        link.touch()
        await received.until(lambda: received.noted("machine-autostart-off machine=vm1"))
        assert not virsh.lookupByName(name).autostart()


async def test_autostart_for_the_next_boot_only_is_switched_off_too(virsh, only_files, autostart_once):
    virsh.defineXML(VM.xml)
    async with owning() as (side, received):
        await come_to_rest(side, received)
        autostart_once["vm1"] = 1
        link = only_files / "etc/libvirt/qemu/autostart/vm1.xml.once"
        link.parent.mkdir(parents=True)
        link.touch()
        await received.until(lambda: received.noted("machine-autostart-off machine=vm1"))
        assert autostart_once == {"vm1": 0}


async def test_the_warning_about_that_setting_names_its_own_command(virsh, autostart_once, monkeypatch):
    virsh.defineXML(VM.xml)
    autostart_once["vm1"] = 1
    monkeypatch.setattr(libvirt.virDomain, "setAutostartOnce", refuse)
    async with owning() as (_, received):
        (warning,) = await received.until(lambda: warnings(received))
        assert warning.endswith("virsh autostart --once --disable vm1")


async def test_a_libvirtd_that_lacks_that_setting_is_no_fault(virsh, monkeypatch):
    def lack_support(domain):
        return domain.securityLabelList()  # The test driver has no such call.

    monkeypatch.setattr(libvirt.virDomain, "autostartOnce", lack_support, raising=False)
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        assert await received.until(lambda: received.seen("vm1") is Seen.RUNNING)


@pytest.mark.usefixtures("only_files")
async def test_the_warning_about_a_managed_save_ends_soon_after_its_removal(virsh, monkeypatch):
    monkeypatch.setattr(definition_watch, "STATE_S", 0.01)
    domain = virsh.defineXML(VM.xml)
    domain.create()
    domain.managedSave()
    async with owning() as (_, received):
        (warning,) = await received.until(lambda: warnings(received))
        assert warning.startswith("its managed save")
        domain.managedSaveRemove()
        await received.until(lambda: not warnings(received))


def test_a_second_snapshot_changes_the_stamp_of_its_vm_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(libvirt_files, "RECORD_FOLDERS", (str(tmp_path),))
    (tmp_path / "web").mkdir()
    (tmp_path / "web/first.xml").touch()
    files = libvirt_files.LibvirtFiles()
    names = {"web": "web", "db": "db"}
    *_, before = (files.stamp_vms(names) for _ in range(3))

    def add_snapshot():
        (tmp_path / "web/second.new").touch()
        (tmp_path / "web/second.new").rename(tmp_path / "web/second.xml")
        return files.stamp_vms(names)["web"] != before["web"]

    until(add_snapshot, 100, "the file system's clock to tick")
    assert files.stamp_vms(names)["db"] == before["db"]


async def test_autostart_that_cannot_be_switched_off_is_a_warning_until_it_can(virsh, monkeypatch):
    monkeypatch.setattr(autostart, "AGAIN_S", 0.01)
    virsh.defineXML(VM.xml).setAutostart(1)
    set_autostart = libvirt.virDomain.setAutostart
    monkeypatch.setattr(libvirt.virDomain, "setAutostart", refuse)
    async with owning() as (_, received):
        (warning,) = await received.until(lambda: warnings(received))
        assert warning.endswith("virsh autostart --disable vm1")
        monkeypatch.setattr(libvirt.virDomain, "setAutostart", set_autostart)
        await received.until(lambda: not warnings(received))
        assert not virsh.lookupByName("vm1").autostart()


@pytest.mark.usefixtures("only_files")
async def test_what_the_guest_writes_to_its_nvram_does_not_wait_for_the_interval(virsh, tmp_path, monkeypatch):
    monkeypatch.setattr(definition_watch, "STATE_S", 0.01)
    nvram = tmp_path / "vm1_VARS.fd"
    virsh.defineXML(VM.xml.replace("</os>", f"<loader type='pflash'>/code.fd</loader><nvram>{nvram}</nvram></os>"))
    async with owning() as (side, received):
        await come_to_rest(side, received)
        nvram.write_bytes(b"boot entries")
        (copy,) = await received.until(lambda: from_text(shown(received)["vm1"].definition).state)
        assert copy.path == str(nvram)


@pytest.mark.usefixtures("short_interval")
@pytest.mark.parametrize(("configured_mib", "while_running_mib"), [(1024, 1024), (8, 32)], ids=["larger", "smaller"])
async def test_the_size_is_the_configured_one_unless_the_running_guest_has_more(
    virsh, configured_mib, while_running_mib
):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        await received.until(lambda: shown(received)["vm1"].memory_mib == 32)
        virsh.defineXML(VM.xml.replace("32768", str(configured_mib * 1024)))
        assert (await side.read("vm1")).memory_mib == shown(received)["vm1"].memory_mib == while_running_mib
        await ordered(side, received, VmCommand.STOP, VM)
        assert (await side.read("vm1")).memory_mib == shown(received)["vm1"].memory_mib == configured_mib
