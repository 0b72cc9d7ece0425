"""A definition with its local parts: as text, and as files on a node."""

from __future__ import annotations

import shutil
import tarfile
from typing import TYPE_CHECKING

import pytest

from coroctl.daemon.hypervisor import portability, state_files
from coroctl.daemon.hypervisor.definition import SNAPSHOT, Definition, Record, StateCopy, from_text, packed, parsed
from coroctl.daemon.hypervisor.disks import hot_plugged_disks
from coroctl.daemon.hypervisor.interface import HypervisorError
from coroctl.daemon.hypervisor.libvirt_errors import translate
from coroctl.daemon.hypervisor.libvirt_metadata import Metadata
from coroctl.daemon.hypervisor.state_files import StatePath
from coroctl.daemon.hypervisor.vm_files import VmFiles

if TYPE_CHECKING:
    from pathlib import Path

XML = "<domain><name>web</name></domain>\n"
WHOLE = Definition(
    XML,
    (Record(SNAPSHOT, "-- ünï -->", "<domainsnapshot/>", current=True),),
    (StateCopy("/nvram/web.fd", "origin", "root", "root", {"web.fd": packed(b"variables")}),),
)


def test_a_definition_is_one_text_that_is_still_the_vms_xml() -> None:
    assert from_text(WHOLE.text()) == WHOLE
    assert parsed(WHOLE.text()).findtext("name") == "web"
    assert Definition(XML).text() == XML
    assert from_text(XML) == Definition(XML)


def test_a_damaged_local_part_is_an_error_and_not_an_empty_one() -> None:
    with pytest.raises(HypervisorError, match="damaged"):
        from_text(WHOLE.text()[:-12] + WHOLE.text()[-5:])


def test_an_archive_has_everything_as_plain_files(tmp_path: Path) -> None:
    with tarfile.open(VmFiles(tmp_path).keep("web", WHOLE)) as archive:
        found = {one.name: file.read() for one in archive if (file := archive.extractfile(one))}
    assert found == {"domain.xml": XML.encode(), "snapshot-1.xml": b"<domainsnapshot/>", "state-1/web.fd": b"variables"}


@pytest.mark.parametrize(
    ("inner", "path"),
    [
        ("<os><nvram template='/t'>/n/web.fd</nvram></os>", "/n/web.fd"),
        ("<os><nvram type='file'>\n <source file='/n/web.fd'/></nvram></os>", "/n/web.fd"),
        ("<name>web</name><os firmware='efi'/>", "/var/lib/libvirt/qemu/nvram/web_VARS.fd"),
        ("<name>a</name><os firmware='efi'><nvram template='/t'/></os>", "/var/lib/libvirt/qemu/nvram/a_VARS.fd"),
        ("<os firmware='efi'><nvram>/n/web.qcow2</nvram></os>", "/n/web.qcow2"),
        ("<os firmware='efi'><loader type='rom'/><varstore template='/t' path='/v/web.json'/></os>", "/v/web.json"),
        ("<os firmware='efi'><loader stateless='yes'/></os>", None),
        ("<os firmware='efi'><nvram type='block'><source dev='/dev/vg/web'/></nvram></os>", None),
        ("<os firmware='bios'/>", None),
        ("<os><nvram type='network'><source protocol='iscsi'/></nvram></os>", None),
        ("<devices><tpm><backend type='emulator' version='2.0'/></tpm></devices>", "/var/lib/libvirt/swtpm/u/tpm2"),
        ("<devices><tpm><backend type='emulator' version='1.2'/></tpm></devices>", "/var/lib/libvirt/swtpm/u/tpm1.2"),
        ("<devices><tpm><backend type='emulator'><source type='dir' path='/t'/></backend></tpm></devices>", "/t"),
        ("<devices><tpm><backend type='passthrough'/></tpm></devices>", None),
    ],
)
def test_where_the_state_is(inner: str, path: str | None) -> None:
    found = state_files.paths_of(f"<domain><uuid>u</uuid>{inner}</domain>")
    assert [str(one.path) for one in found] == ([path] if path else [])


def tpm(node: Path, **files: bytes) -> StatePath:
    where = StatePath("TPM state", node / "uuid/tpm2", is_directory=True)
    for name, content in files.items():
        where.path.mkdir(parents=True, exist_ok=True)
        (where.path / name).write_bytes(content)
    return where


def test_a_copy_replaces_what_an_earlier_stay_has_left(tmp_path: Path) -> None:
    former = tpm(tmp_path / "one", permall=b"old", savestate=b"old")
    assert state_files.read(former) is not None
    copy = state_files.read(tpm(tmp_path / "two", permall=b"new", **{".lock": b""}))
    assert copy is not None
    for where in (former, tpm(tmp_path / "three")):
        assert state_files.is_outdated(where, copy)
        state_files.write(where, copy)
        assert {one.name: one.read_bytes() for one in where.files()} == {"permall": b"new"}


def test_state_on_shared_storage_is_newer_than_its_copy(tmp_path: Path) -> None:
    copy = state_files.read(tpm(tmp_path, permall=b"when it was copied"))
    assert copy is not None
    assert not state_files.is_outdated(tpm(tmp_path, permall=b"when the node failed"), copy)


def test_state_that_an_operator_has_copied_is_not_taken_for_shared(tmp_path: Path) -> None:
    assert state_files.read(tpm(tmp_path / "one", permall=b"last year's")) is not None
    shutil.copytree(tmp_path / "one", tmp_path / "two")
    copy = state_files.read(tpm(tmp_path / "one", permall=b"today's"))
    assert copy is not None
    assert state_files.is_outdated(tpm(tmp_path / "two"), copy)


@pytest.mark.parametrize("is_directory", [False, True])
def test_state_that_is_linked_to_shared_storage_is_shared(tmp_path: Path, is_directory: bool) -> None:
    shared = tpm(tmp_path / "nfs", permall=b"state").path
    one, two = (StatePath("state", tmp_path / node, is_directory) for node in ("one", "two"))
    for where in (one, two):
        where.path.symlink_to(shared if is_directory else shared / "permall")
    copy = state_files.read(one)
    assert copy is not None
    assert not state_files.is_outdated(two, copy)
    (shared / "permall").unlink()
    state_files.write(two, copy)
    assert (shared / "permall").read_bytes() == b"state"


def test_state_that_is_too_large_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(state_files, "PACKED_MAX", 4)
    with pytest.raises(OSError, match="larger than"):
        state_files.read(tpm(tmp_path, permall=b"too much"))


UEFI = "<name>web</name><os firmware='efi'/>"


@pytest.mark.parametrize(
    ("kept", "live", "warning"),
    [
        (UEFI, "<os><nvram>/var/lib/libvirt/qemu/nvram/web_VARS.fd</nvram></os>", ""),
        (UEFI, "<os><nvram>/other.fd</nvram></os>", "NVRAM /other.fd is not in its persistent definition"),
        ("<devices><tpm><backend type='external'/></tpm></devices>", "", "its TPM is run outside libvirt"),
        ("<devices><tpm><backend type='passthrough'/></tpm></devices>", "", "its TPM is a device of this node"),
        (
            "<devices><disk><source file='/web.img' fdgroup='image'/></disk></devices>",
            "",
            "a disk is passed to it as a file descriptor (fdgroup)",
        ),
    ],
)
def test_state_that_cannot_follow_a_vm_is_a_warning(kept: str, live: str, warning: str) -> None:
    found = Metadata("u", f"<domain>{kept}</domain>", f"<domain id='1'>{live}</domain>", (), saved=False)
    assert [text.partition(",")[0] for text in portability.warnings(found)] == ([warning] if warning else [])


def test_disks_that_a_restart_would_lose() -> None:
    def domain(**disks: str) -> str:
        found = "".join(f"<disk><source file='{file}'/><target dev='{dev}'/></disk>" for dev, file in disks.items())
        return f"<domain><devices>{found}</devices></domain>"

    assert hot_plugged_disks(domain(vda="a", vdb="copy", vdc="c"), domain(vda="a", vdb="b", vdd="d")) == ["vdb", "vdc"]


class LibvirtError(Exception):
    def get_error_message(self) -> str:
        return f"internal error: process exited while connecting to monitor: 2026-01-02T03:04:05.678901Z {self}"

    def get_error_code(self) -> int:
        return 1

    def get_error_domain(self) -> int:
        return 10


@pytest.mark.parametrize(
    ("said", "told"),
    [
        (
            'qemu: Failed to get "write" lock\nIs another process using the image [/a b.img]?',
            "disk /a b.img is locked by another process or host",
        ),
        ("qemu: Failed to lock byte 100", "a disk is locked by another process or host"),
        ("qemu: cannot set up guest memory 'pc.ram': Cannot allocate memory", "there is not enough memory"),
        (
            """qemu: -blockdev {"filename":"/a.img"}: Could not open '/a.img': No such file or directory""",
            "/a.img: No such file or directory",
        ),
        ("Cannot access storage file '/a.img' (as uid:1, gid:1): Permission denied", "/a.img: Permission denied"),
        ("qemu: other", "internal error: process exited while connecting to monitor: qemu: other"),
    ],
)
def test_a_failed_start_is_told_by_its_cause(said: str, told: str) -> None:
    assert str(translate(LibvirtError(said), "start web")) == f"start web: {told}"


def test_a_refused_migration_is_a_plain_failure() -> None:
    class Refused(LibvirtError):
        def get_error_message(self) -> str:
            return "unable to connect to server at '10.0.0.3:16509': Connection refused"

        def get_error_domain(self) -> int:
            return 7

    told = translate(Refused(), "migrate web")
    assert isinstance(told, HypervisorError)
    assert str(told) == "migrate web: cannot connect to 10.0.0.3:16509: Connection refused"
