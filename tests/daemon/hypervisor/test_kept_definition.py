"""The archive that `vm forget` writes. The hypervisor is never connected here, as on a master without libvirt."""

from __future__ import annotations

import errno
import os
import stat
import sys
import tarfile

import pytest

from coroctl.daemon.hypervisor.definition import SNAPSHOT, Definition, Record, StateCopy, packed
from coroctl.daemon.hypervisor.interface import HypervisorError
from coroctl.daemon.hypervisor.node_hypervisor import NodeHypervisor
from coroctl.decision.vms.types import ManagedVm
from coroctl.model import NodeId
from tests.daemon.hypervisor.test_commands import route, unheard

XML = "<domain><name>vm1</name></domain>\n"
WHOLE = Definition(
    XML,
    (Record(SNAPSHOT, "today", "<domainsnapshot/>"),),
    (StateCopy("/nvram/vm1_VARS.fd", "elsewhere", "root", "root", {"vm1_VARS.fd": packed(b"boot entries")}),),
)
VM = ManagedVm("vm1", "00000000-0000-0000-0000-000000000001", WHOLE.text(), NodeId(0))


@pytest.fixture(autouse=True)
def without_libvirt(monkeypatch):
    monkeypatch.setitem(sys.modules, "libvirt", None)


async def keep(folder, vm):
    hypervisor = NodeHypervisor(pytest.fail, unheard, route, lambda: 60, folder)
    try:
        return await hypervisor.keep(vm)
    finally:
        await hypervisor.close()


def members(path):
    with tarfile.open(path) as archive:
        return {member.name: archive.extractfile(member).read() for member in archive}


async def test_it_has_the_xml_the_records_and_the_state_for_root_alone(tmp_path):
    path = await keep(tmp_path, VM)
    assert members(path) == {
        "domain.xml": XML.encode(),
        "snapshot-1.xml": b"<domainsnapshot/>",
        "state-1/vm1_VARS.fd": b"boot entries",
    }
    assert (path.parent, stat.S_IMODE(path.stat().st_mode)) == (tmp_path / "kept", 0o600)


async def test_another_definition_does_not_overwrite_it(tmp_path):
    paths = [await keep(tmp_path, vm) for vm in (VM, VM, VM._replace(xml=XML))]
    assert paths[0] == paths[1] != paths[2]
    assert [len(members(path)) for path in paths] == [3, 3, 1]


@pytest.mark.parametrize(
    "text",
    [
        VM.xml.replace("state\n", "state\n!"),
        WHOLE._replace(state=(WHOLE.state[0]._replace(files={"vm1_VARS.fd": "AAAA"}),)).text(),
    ],
    ids=["the comment", "a file in it"],
)
async def test_a_damaged_definition_is_kept_as_it_is(tmp_path, text):
    assert members(await keep(tmp_path, VM._replace(xml=text))) == {"domain.xml": text.encode()}


async def test_a_full_disk_is_an_error_and_costs_no_earlier_archive(tmp_path, monkeypatch):
    def full(_descriptor):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    earlier = await keep(tmp_path, VM)
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", full)
        with pytest.raises(HypervisorError, match="No space left on device"):
            await keep(tmp_path, VM)
    assert list(earlier.parent.iterdir()) == [earlier]
    assert len(members(earlier)) == 3
