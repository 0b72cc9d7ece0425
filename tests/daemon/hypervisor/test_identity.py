"""M12 in the driver: a managed VM is the one with its UUID, whatever virsh has done. With libvirt's test driver."""

from __future__ import annotations

import contextlib

import pytest

from coroctl.daemon.hypervisor.libvirt_session import Session
from coroctl.decision.vms.actions import VmCommand
from coroctl.decision.vms.events import Done, Failed, Hypervisor
from coroctl.decision.vms.types import ManagedVm, Seen
from coroctl.model import NodeId
from tests.daemon.hypervisor.optional_libvirt import libvirt, needs_libvirt
from tests.daemon.hypervisor.test_node_hypervisor import TEST_UUID, URI, UUID, XML, connected, done, ordered

pytestmark = [pytest.mark.thorough, needs_libvirt]

VM = ManagedVm("vm1", UUID, XML.format("vm1"), NodeId(1))
OTHER_UUID = "00000000-0000-0000-0000-000000000002"
NAMESAKE = VM.xml.replace(UUID, OTHER_UUID)


@pytest.fixture
def virsh(monkeypatch):
    """An operator's connection. The test driver knows none of the flags of an undefine."""
    undefine = libvirt.virDomain.undefineFlags
    monkeypatch.setattr(libvirt.virDomain, "undefineFlags", lambda domain, _: undefine(domain, 0))
    with contextlib.closing(libvirt.open(URI)) as connection:
        yield connection
        for domain in connection.listAllDomains():
            if domain.UUIDString() != TEST_UUID:
                is_persistent = domain.isPersistent()
                if domain.isActive():
                    domain.destroy()
                if is_persistent:
                    domain.undefine()


@contextlib.asynccontextmanager
async def owning():
    async with connected() as (side, received):
        side.knows({VM.name: VM})
        side.manages(frozenset({VM.name}))
        side.begin()
        await received.until(lambda: received.seen("test"))
        yield side, received


def shown(received):
    last = [event for event in received.events if isinstance(event, Hypervisor)][-1]
    return {domain.name: domain for domain in last.domains if domain.name != "test"}


@pytest.mark.parametrize("command", [VmCommand.STOP, VmCommand.PAUSE, VmCommand.DESTROY, VmCommand.UNDEFINE])
async def test_a_namesake_is_not_stopped(virsh, command):
    namesake = virsh.defineXML(NAMESAKE)
    namesake.setAutostart(1)
    namesake.create()
    async with owning() as (side, received):
        assert await ordered(side, received, command, VM) == Done(7)
        assert (namesake.state()[0], namesake.isPersistent(), namesake.autostart()) == (
            libvirt.VIR_DOMAIN_RUNNING,
            1,
            1,
        )
        assert not (received.folder / "kept").exists()


@pytest.mark.parametrize("command", [VmCommand.START, VmCommand.DEFINE])
@pytest.mark.parametrize("runs", [False, True])
async def test_a_vm_is_not_defined_beside_a_namesake(virsh, command, runs):
    namesake = virsh.defineXML(NAMESAKE)
    if runs:
        namesake.create()
    async with owning() as (side, received):
        failed = await ordered(side, received, command, VM)
        assert failed == Failed(7, "define vm1: another VM of that name is defined here, with another UUID")
        assert namesake.isActive() == runs


async def test_a_namesakes_definition_is_not_the_managed_vms(virsh):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.DEFINE, VM)
        await received.until(lambda: shown(received)["vm1"].definition)
        virsh.lookupByName("vm1").undefine()
        virsh.defineXML(NAMESAKE)
        await received.until(lambda: [domain.uuid for domain in shown(received).values()] == [OTHER_UUID])
        assert (await side.read("vm1")).domain.uuid == OTHER_UUID
        assert shown(received)["vm1"].definition == ""
        assert await side._definitions.refresh(VM) is None


async def test_a_renamed_vm_gets_the_commands_even_if_another_has_taken_its_name(virsh):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.DEFINE, VM)
        renamed = virsh.lookupByName("vm1")
        renamed.rename("new")
        await received.until(lambda: list(shown(received)) == ["new"])
        virsh.defineXML(NAMESAKE)
        await received.until(lambda: received.seen("vm1"))
        renamed.setAutostart(1)
        for command, seen in (
            (VmCommand.START, Seen.RUNNING),
            (VmCommand.PAUSE, Seen.PAUSED),
            (VmCommand.RESUME, Seen.RUNNING),
            (VmCommand.STOP, Seen.OFF),
        ):
            assert await ordered(side, received, command, VM) == done(command)
            assert (received.seen("new"), received.seen("vm1"), renamed.autostart()) == (seen, Seen.OFF, 0)
        assert await ordered(side, received, VmCommand.DESTROY, VM) == Done(7)
        assert list(shown(received)) == ["vm1"]


@pytest.mark.parametrize("command", [VmCommand.DEFINE, VmCommand.STOP])
async def test_an_undefined_vm_is_transient_until_it_gets_the_inventorys_definition(virsh, command):
    async with owning() as (side, received):
        await ordered(side, received, VmCommand.START, VM)
        assert not shown(received)["vm1"].transient
        virsh.lookupByName("vm1").undefine()
        await received.until(lambda: shown(received)["vm1"].transient)
        stored = VM._replace(xml=VM.xml.replace("</name>", "</name><title>stored</title>"))
        assert await ordered(side, received, command, stored) == done(command)
        assert not shown(received)["vm1"].transient
        assert "stored" in virsh.lookupByName("vm1").XMLDesc(libvirt.VIR_DOMAIN_XML_INACTIVE)


def test_a_vm_that_has_migrated_away_does_not_hide_a_new_one_of_its_name(virsh):
    departed = virsh.defineXML(VM.xml)
    departed.undefine()
    changed = []
    with contextlib.closing(Session(URI, changed.append, lambda _: None)) as session:
        session._heard(
            None, departed, libvirt.VIR_DOMAIN_EVENT_STOPPED, libvirt.VIR_DOMAIN_EVENT_STOPPED_MIGRATED, None
        )
        assert session.read(UUID).reason == "migrated"
        changed.clear()
        session._heard(None, virsh.defineXML(NAMESAKE), libvirt.VIR_DOMAIN_EVENT_DEFINED, 0, None)
        assert session.read(UUID) is None
        assert set(changed) == {UUID, OTHER_UUID}
