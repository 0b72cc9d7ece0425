"""Whether a VM could start here: real images and a real qemu-img, with libvirt's test driver and shorter times."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import fcntl
import grp
import os
import pwd
import shutil
import socket
import stat
import subprocess
import tempfile
import threading
from pathlib import Path, PurePosixPath
from xml.etree import ElementTree as ET

import pytest

from coroctl.daemon.hypervisor import (
    lane,
    libvirt_checks,
    libvirt_driver,
    paths,
    probes,
    requirements,
    start_watch,
    storage,
)
from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.hypervisor.definition_store import DefinitionStore
from coroctl.daemon.hypervisor.disks import File, Remote, named_in_header
from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
from coroctl.daemon.hypervisor.probes import QemuUser
from coroctl.daemon.hypervisor.vm_watch import VmWatch
from coroctl.daemon.programs import outside_program
from coroctl.daemon.service import mounts
from coroctl.decision.vms.types import LACKS, OWNER_LACKS, ManagedVm
from coroctl.model import NodeId
from tests.daemon.hypervisor.optional_libvirt import libvirt, needs_libvirt

QEMU_IMG = shutil.which("qemu-img")
pytestmark = [pytest.mark.thorough, needs_libvirt, pytest.mark.skipif(not QEMU_IMG, reason="qemu-img is missing")]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="it needs root")

UUID = "00000000-0000-0000-0000-000000000001"
UUID_OF_TEST = "6695eb01-f6a4-8304-79aa-97f2502e193f"
"""The test driver has a running VM called "test"."""
NOBODY = (65534, 65534)


class Node:
    """A VmWatch, with every notice that it has ever shown."""

    def __init__(self, folder):
        self.shown = []
        self.rounds = 0
        self._folder = folder
        self._news = asyncio.Event()

    async def __aenter__(self):
        self.driver = Libvirt(lambda _: None, "test:///default")
        self.driver.measure_memory = self._count_round
        self.watch = VmWatch(self.driver, DefinitionStore(self.driver, self._folder, lambda *_, **__: None), self._note)
        self.driver.begin()
        await self.driver.look("connect", lambda _: None)

    async def __aexit__(self, *_):
        await self.watch.close()
        await self.driver.close()

    def _count_round(self):
        self.rounds += 1
        self._news.set()

    def _note(self):
        self.shown += self.watch.warnings()
        self._news.set()

    def manage(self, **texts):
        self.watch.set_inventory({name: ManagedVm(name, UUID, text, NodeId(2)) for name, text in texts.items()})

    def said(self):
        return {notice.name: notice.text.removeprefix(LACKS) for notice in self.watch.warnings()}

    async def until(self, condition):
        async with asyncio.timeout(40):
            while not condition():
                self._news.clear()
                await self._news.wait()

    async def some_rounds(self, count=5):
        last = self.rounds + count
        await self.until(lambda: self.rounds >= last)

    async def lacks(self, text):
        return "; ".join((await self.watch.lacks({"web": text}))["web"]).removeprefix(LACKS)


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.setattr(outside_program, "SYSTEMD", tmp_path / "no-systemd")
    for name, seconds in {"ROUND_S": 0.1, "CONFIRM_S": 0.05, "GATHER_S": 0.01, "AT_ONCE_S": 30}.items():
        monkeypatch.setattr(start_watch, name, seconds)
    return Node(tmp_path)


@pytest.fixture
def runs(monkeypatch):
    """The probes that have been run."""
    found, run = [], probes.run

    async def counted(*arguments):
        answers = await run(*arguments)
        found.extend(answers)
        return answers

    monkeypatch.setattr(probes, "run", counted)
    return found


@pytest.fixture
def nfs(tmp_path, monkeypatch):
    """A folder that counts as a mount of its own."""
    folder = tmp_path / "nfs"
    folder.mkdir()
    table = {**mounts.by_mount_point(), str(folder): mounts.Mount("0:99", PurePosixPath("/"), str(folder))}
    monkeypatch.setattr(mounts, "by_mount_point", lambda: table)
    return folder


def image(path, backing=None, backing_format="qcow2"):
    chain = ("-u", "-b", str(backing), "-F", backing_format) if backing else ()
    subprocess.run([QEMU_IMG, "create", "-q", "-f", "qcow2", *chain, path, "1M"], check=True)
    return path


def disk(path, kind="qcow2", more=""):
    return f"<disk type='file'><driver type='{kind}'/><source file='{path}'/>{more}</disk>"


def domain(*devices, name="web", uuid=UUID, kind="test"):
    identity = f"<name>{name}</name><uuid>{uuid}</uuid>"
    return f"<domain type='{kind}'>{identity}<devices>{''.join(devices)}</devices></domain>"


def on_statvfs(monkeypatch, folder, fault):
    statvfs = os.statvfs
    monkeypatch.setattr(os, "statvfs", lambda path: (path == str(folder) and fault()) or statvfs(path))


def fake_program(folder, monkeypatch, name, script):
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o755)
    monkeypatch.setitem(outside_program.ENVIRONMENT, "PATH", f"{folder}:/usr/bin:/bin")


def libvirt_error(code, text):
    error = libvirt.libvirtError(text)
    error.err = (code, 10, text, 2)
    return error


async def test_a_base_image_that_only_the_header_names_is_missed(node, tmp_path):
    image(tmp_path / "middle", tmp_path / "base")
    async with node:
        node.manage(
            cloned=domain(disk(image(tmp_path / "top", "middle"))), plain=domain(disk(image(tmp_path / "plain")))
        )
        await node.until(node.said)
        assert node.watch.warnings()[0].text == f"{LACKS}backing file {tmp_path}/base"
        assert node.watch.lacking == {"cloned"}
        image(tmp_path / "base")
        await node.until(lambda: not node.watch.lacking)
        assert {notice.name for notice in node.shown} == {"cloned"}


async def test_a_chain_in_the_xml_overrides_the_header(node, tmp_path):
    top = image(tmp_path / "top", tmp_path / "gone")
    async with node:
        assert await node.lacks(domain(disk(top, more="<backingStore/>"))) == ""
        named = f"<backingStore type='file'><format type='raw'/><source file='{tmp_path}/named'/></backingStore>"
        assert await node.lacks(domain(disk(top, more=named))) == f"backing file {tmp_path}/named"


async def test_a_header_that_a_guest_wrote_into_a_raw_image_is_not_followed(node, tmp_path):
    forged = image(tmp_path / "forged: a,b", tmp_path / "gone")
    async with node:
        assert await node.lacks(domain(disk(forged, "raw"))) == ""
        assert await node.lacks(domain(f"<disk><source file='{forged}'/></disk>")) == ""
        assert await node.lacks(domain(disk(image(tmp_path / "top", f"./{forged.name}", "raw")))) == ""


async def test_damaged_images_and_loops_are_reasons(node, tmp_path):
    (tmp_path / "junk").write_bytes(b"x" * 1024)
    async with node:
        assert (
            await node.lacks(domain(disk(tmp_path / "junk"))) == f"disk {tmp_path}/junk (Image is not in qcow2 format)"
        )
        with image(tmp_path / "corrupt").open("r+b") as file:
            os.pwrite(file.fileno(), b"\x02", 79)
        assert (await node.lacks(domain(disk(tmp_path / "corrupt")))).endswith("(it is marked as corrupt)")
        image(tmp_path / "a", "b")
        assert "an end of the backing chain" in await node.lacks(domain(disk(image(tmp_path / "b", "a"))))
        (tmp_path / "link").symlink_to("link")
        assert "Too many levels of symbolic links" in await node.lacks(domain(disk(tmp_path / "link")))
        assert (await node.lacks("<domain")).startswith("a valid definition (")


async def test_a_lock_on_the_whole_image_is_no_obstacle(node, tmp_path):
    async with node:
        with image(tmp_path / "busy").open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
            assert await node.lacks(domain(disk(tmp_path / "busy"))) == ""


async def test_an_optional_disk_is_not_needed_and_a_read_only_mount_is_a_reason(node, nfs):
    table = mounts.by_mount_point()
    table[str(nfs)] = table[str(nfs)]._replace(options=("ro",))
    optional = f"<disk><source file='{nfs}/gone' startupPolicy='optional'/></disk>"
    async with node:
        assert await node.lacks(domain(optional, disk(image(nfs / "a"), more="<readonly/>"))) == ""
        assert await node.lacks(domain(disk(nfs / "a"))) == f"a writable mount for {nfs}/a"


async def test_an_image_is_opened_again_only_when_it_is_replaced(node, runs, tmp_path):
    async with node:
        node.manage(web=domain(disk(image(tmp_path / "top"))))
        await node.until(lambda: runs)
        os.truncate(tmp_path / "top", 1 << 20)  # as when its guest writes
        await node.some_rounds()
        assert (len(runs), node.shown) == (1, [])
        image(tmp_path / "new", "gone").rename(tmp_path / "top")
        await node.until(lambda: node.said() == {"web": f"backing file {tmp_path}/gone"})


async def test_a_change_that_no_stat_shows_is_found_at_the_next_full_check(node, runs, tmp_path, monkeypatch):
    async with node:
        node.manage(web=domain(disk(image(tmp_path / "top"))))
        await node.until(lambda: runs)
        (tmp_path / "top").write_bytes(b"x" * 1024)
        monkeypatch.setattr(lane, "RECHECK_S", 0)
        await node.until(lambda: "not in qcow2 format" in node.said().get("web", ""))


async def test_a_dead_mount_is_not_ready(node, runs, nfs, tmp_path, monkeypatch):
    def dead():
        raise OSError(errno.ENOTCONN, os.strerror(errno.ENOTCONN))

    async with node:
        node.manage(shop=domain(disk(image(nfs / "shop"))), local=domain(disk(image(tmp_path / "local"))))
        await node.until(lambda: len(runs) == 2)
        on_statvfs(monkeypatch, nfs, dead)
        await node.until(node.said)
        assert node.said() == {"shop": f"disk {nfs}/shop (Transport endpoint is not connected)"}


async def test_a_hung_mount_ties_up_one_thread_and_accuses_only_its_own_vms(node, nfs, tmp_path, monkeypatch):
    monkeypatch.setattr(lane, "SILENT_S", 3)
    returns, stuck = threading.Event(), []
    (tmp_path / "link").symlink_to("nfs")
    image(nfs / "base")
    hung = {f"vm{number}": domain(disk(nfs / "base")) for number in range(30)}
    hung["linked"] = domain(disk(tmp_path / "link/base"))
    hung["overlay"] = domain(disk(image(tmp_path / "overlay", f"../{tmp_path.name}/nfs/base")))
    on_statvfs(monkeypatch, nfs, lambda: stuck.append(1) or not returns.wait())
    async with node:
        try:
            node.manage(**hung, local=domain(disk(image(tmp_path / "local"))), lost=domain(disk(tmp_path / "lost")))
            await node.until(lambda: node.watch.lacking == {"lost"})  # The others have merely not been checked yet.
            await node.until(lambda: node.watch.lacking == {*hung, "lost"})
            await node.some_rounds()
            assert node.said()["vm7"] == f"disk {nfs}/base (no answer)"
            assert await node.lacks(hung["vm7"]) == f"disk {nfs}/base (no answer)"
            assert len(stuck) == 1
        finally:
            returns.set()
        await node.until(lambda: node.watch.lacking == {"lost"})
        assert "local" not in {notice.name for notice in node.shown}


async def test_a_new_mount_that_hangs_at_once_does_not_accuse_the_one_above(node, runs, tmp_path, monkeypatch):
    monkeypatch.setattr(lane, "SILENT_S", 3)
    returns, table, new = threading.Event(), mounts.by_mount_point(), tmp_path / "new"
    monkeypatch.setattr(mounts, "by_mount_point", lambda: dict(table))

    def mounted_meanwhile(path, lstat=os.lstat):
        if path == str(new):
            table[path] = mounts.Mount("0:99", PurePosixPath("/"), path)
            returns.wait()
        return lstat(path)

    new.mkdir()
    async with node:
        node.manage(shop=domain(disk(image(new / "shop"))), local=domain(disk(image(tmp_path / "local"))))
        await node.until(lambda: len(runs) == 2)
        monkeypatch.setattr(os, "lstat", mounted_meanwhile)
        try:
            await node.until(node.said)
            await node.some_rounds()
            assert {notice.name for notice in node.shown} == {"shop"}
        finally:
            returns.set()


async def test_the_preflight_names_what_it_found_and_what_it_could_not_check(node, nfs, tmp_path, monkeypatch):
    monkeypatch.setattr(start_watch, "AT_ONCE_S", 2)
    returns = threading.Event()
    on_statvfs(monkeypatch, nfs, lambda: not returns.wait())
    async with node:
        try:
            said = await node.lacks(domain(disk(nfs / "a"), disk(tmp_path / "b")))
        finally:
            returns.set()
        assert (
            said == f"disk {tmp_path}/b; it may not start there, because these were not checked in time: disk {nfs}/a"
        )


async def test_programs_that_hang_run_one_at_a_time(node, tmp_path, monkeypatch):
    monkeypatch.setattr(lane, "SILENT_S", 1)
    monkeypatch.setattr(probes, "LIMIT_S", 0.3)
    script = f"exec 9>{tmp_path}/lock; flock -n 9 || touch {tmp_path}/overlap; exec sleep 20"
    fake_program(tmp_path, monkeypatch, "qemu-img", script)
    vms = {f"vm{number}": domain(disk(image(tmp_path / str(number)))) for number in range(12)}
    async with node:
        node.manage(**vms)
        await node.until(lambda: node.watch.lacking == vms.keys())
        assert all(text.endswith("(no answer)") for text in node.said().values())
        assert not (tmp_path / "overlap").exists()


async def test_a_passing_error_raises_no_alarm(node, runs, tmp_path, monkeypatch):
    script = f'mkdir {tmp_path}/once && echo "L1 table is too small" >&2 && exit 1; exec {QEMU_IMG} "$@"'
    fake_program(tmp_path, monkeypatch, "qemu-img", script)
    async with node:
        node.manage(web=domain(disk(image(tmp_path / "top"))))
        await node.until(lambda: len(runs) == 2)
        await node.some_rounds()
        assert node.shown == []


async def test_a_base_image_that_is_no_longer_needed_may_be_deleted(node, runs, tmp_path):
    async with node:
        node.manage(web=domain(disk(image(tmp_path / "top", image(tmp_path / "base")))))
        await node.until(lambda: len(runs) == 2)
        subprocess.run([QEMU_IMG, "rebase", "-f", "qcow2", "-b", "", tmp_path / "top"], check=True)
        (tmp_path / "base").unlink()
        await node.until(lambda: len(runs) == 3)
        await node.some_rounds()
        assert node.shown == []


async def test_without_qemu_img_no_disk_is_ready(node, tmp_path, monkeypatch):
    monkeypatch.setitem(outside_program.ENVIRONMENT, "PATH", str(tmp_path))
    async with node:
        said = await node.lacks(domain(disk(image(tmp_path / "top"))))
        assert said == f"disk {tmp_path}/top (cannot be checked: qemu-img is not installed)"


async def test_the_owner_misses_a_deleted_iso(node, runs, tmp_path):
    (tmp_path / "iso").write_bytes(bytes(2048))
    async with node:
        node.manage(web=domain(disk(tmp_path / "iso", "raw", "<readonly/>")))
        node.watch.set_own(frozenset({"web"}))
        await node.until(lambda: runs)
        (tmp_path / "iso").unlink()
        await node.until(node.said)
        assert (node.said(), node.watch.lacking) == ({"web": f"{OWNER_LACKS}disk {tmp_path}/iso"}, {"web"})


@needs_root
async def test_images_are_opened_as_qemus_user_unless_libvirt_would_give_them_to_it(node, monkeypatch):
    def runs_as(user):
        monkeypatch.setattr(libvirt_checks, "_qemu_user", lambda _: user)

    async with node:
        with tempfile.TemporaryDirectory() as name:
            private = image(Path(name, "private"))
            private.chmod(0o600)
            denied = f"disk {private} (Permission denied)"
            runs_as(QemuUser(NOBODY, is_given_files=True))
            assert await node.lacks(domain(disk(private))) == denied
            private.parent.chmod(0o711)
            assert await node.lacks(domain(disk(private))) == ""
            runs_as(QemuUser(NOBODY))
            assert await node.lacks(domain(disk(private))) == denied


async def test_where_root_may_not_look_qemus_user_decides(node, nfs, monkeypatch):
    def squashed(path, lstat=os.lstat):
        if str(path).startswith(f"{nfs}/"):
            raise PermissionError
        return lstat(path)

    needs = domain(disk(image(nfs / "a")), disk(nfs / "b"), f"<filesystem><source dir='{nfs}/c'/></filesystem>")
    async with node:
        with monkeypatch.context() as patch:
            patch.setattr(os, "lstat", squashed)
            said = await node.lacks(needs)
        assert said == f"disk {nfs}/b (No such file or directory), directory {nfs}/c (No such file or directory)"


@needs_root
def test_devices_are_grouped_by_their_drives_and_drbd_is_left_closed(tmp_path, monkeypatch):
    monkeypatch.setattr(paths, "BLOCK_DEVICES", tmp_path)
    (tmp_path / "sdb/sdb1/partition").mkdir(parents=True)
    for major in (253, 147):
        (tmp_path / f"{major}:0/slaves").mkdir(parents=True)
        (tmp_path / f"{major}:0/slaves/sdb1").symlink_to(tmp_path / "sdb/sdb1")
        os.mknod(tmp_path / str(major), stat.S_IFBLK, os.makedev(major, 0))
    found = paths.look("/", [f"{tmp_path}/253", f"{tmp_path}/147"]).values()
    assert [(device.drives, device.may_open) for device in found] == [("sdb", True), ("sdb", False)]


@pytest.fixture
def loop_device(tmp_path):
    words = ["losetup", "--find", "--show", image(tmp_path / "behind", tmp_path / "base")]
    made = subprocess.run(words, capture_output=True, text=True, check=False)
    if made.returncode:
        pytest.skip("no loop device can be made")
    yield made.stdout.strip()
    subprocess.run(["losetup", "--detach", made.stdout.strip()], check=True)


@needs_root
async def test_a_block_device_is_read_and_its_chain_followed(node, loop_device, tmp_path):
    needs = domain(f"<disk type='block'><driver type='qcow2'/><source dev='{loop_device}'/></disk>")
    async with node:
        assert await node.lacks(needs) == f"backing file {tmp_path}/base"
        image(tmp_path / "base")
        assert await node.lacks(needs) == ""


async def test_a_network_disk_whose_server_has_gone(node, runs, tmp_path, monkeypatch):
    monkeypatch.setattr(storage, "SAMPLE_S", 0.2)
    address = tmp_path / "nbd"
    words = ("--persistent", "--shared=4", "--fork", f"--pid-file={tmp_path}/pid", "-f", "qcow2", "-x", "a b", "-k")
    server = await asyncio.create_subprocess_exec("qemu-nbd", *words, address, image(tmp_path / "served"))
    assert await server.wait() == 0
    source = f"<source protocol='nbd' name='a b'><host transport='unix' socket='{address}'/></source>"
    async with node:
        try:
            assert await node.lacks(domain(f"<disk type='network'>{source}</disk>")) == ""
            node.manage(web=domain(f"<disk type='network'>{source}</disk>"))
            await node.some_rounds()
        finally:
            os.kill(int((tmp_path / "pid").read_text()), 9)
        await node.until(node.said)
        assert node.said() == {"web": f"disk nbd:///a b at {address} (Connection refused)"}


async def test_a_disk_that_needs_credentials_is_only_connected_to(node, runs):
    async with node:
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            host = f"<host name='127.0.0.1' port='{port}'/><cookies><cookie name='a'>hidden</cookie></cookies>"
            needs = domain(f"<disk type='network'><source protocol='https' name='a.iso'>{host}</source></disk>")
            assert await node.lacks(needs) == ""
        assert await node.lacks(needs) == f"disk https://127.0.0.1:{port}/a.iso (Connection refused)"
        assert not any(probe.commands for probe in runs)


async def test_a_volume_is_opened_at_its_path(node):
    needs = domain("<disk type='volume'><source pool='default-pool' volume='web.img'/></disk>")
    async with node:
        assert await node.lacks(needs) == "volume web.img in storage pool default-pool"
        with contextlib.closing(libvirt.open("test:///default")) as other:
            pool = other.storagePoolLookupByName("default-pool")
            volume = pool.createXML("<volume><name>web.img</name><capacity>1</capacity></volume>")
            said = await node.lacks(needs)
            volume.delete()
        assert said == "disk /default-pool/web.img"


async def test_a_fixed_port_is_a_reason_unless_the_vm_itself_runs_here(node):
    async with node:
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            vnc = f"<graphics type='vnc' port='{port}' autoport='no'/>"
            assert await node.lacks(domain(vnc)) == f"free port {port} for VNC"
            assert await node.lacks(domain(vnc.replace("'no'", "'yes'"))) == ""
            assert await node.lacks(domain(vnc, name="test", uuid=UUID_OF_TEST)) == ""
        assert await node.lacks(domain(vnc)) == ""


async def test_bridges_and_host_devices_are_looked_up(node, tmp_path, monkeypatch):
    monkeypatch.setattr(requirements, "SYS", tmp_path)
    files = {"class/net/br0": "", "bus/usb/devices/1/idVendor": "046d\n", "bus/usb/devices/1/idProduct": "c52b\n"}
    for path, text in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
    needs = domain(
        "<interface type='bridge'><source bridge='br0'/></interface>",
        "<interface type='bridge'><source bridge='br1'/></interface>",
        "<hostdev><source><address domain='0x0000' bus='0x06' slot='0x12' function='0x5'/></source></hostdev>",
        "<hostdev><source><vendor id='0x046d'/><product id='0xc52b'/></source></hostdev>",
        "<hostdev><source><vendor id='0x1234'/><product id='0xbeef'/></source></hostdev>",
    )
    async with node:
        assert await node.lacks(needs) == "PCI device 0000:06:12.5, USB device 1234:beef, bridge br1"


async def test_what_libvirt_looks_for_only_in_a_real_start(node, tmp_path, monkeypatch):
    monkeypatch.setattr(requirements, "SYS", tmp_path)
    monkeypatch.setattr(Libvirt, "free_mib", 4095)
    monkeypatch.setenv("PATH", str(tmp_path))
    pool = tmp_path / "kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"
    pool.parent.mkdir(parents=True)
    pool.write_text("0\n")
    needs = f"""<domain><memory unit='KiB'>4194304</memory><memoryBacking><hugepages/></memoryBacking>
      <os><loader>{tmp_path}/code</loader><nvram><source dev='{tmp_path}/vars'/></nvram></os>
      <devices><tpm><backend type='emulator'/></tpm></devices></domain>"""
    async with node:
        assert set((await node.lacks(needs)).split(", ")) == {
            f"loader {tmp_path}/code",
            f"NVRAM device {tmp_path}/vars",
            *(f"program {name}" for name in ("swtpm", "swtpm_setup", "swtpm_ioctl")),
            "huge pages",
            "4096 MiB of free memory besides huge pages",
        }
        pool.write_text("2048\n")
        monkeypatch.setattr(Libvirt, "free_mib", 4096)
        for name in ("code", "vars", "swtpm", "swtpm_setup", "swtpm_ioctl"):
            (tmp_path / name).touch(0o755)
        assert await node.lacks(needs) == ""


async def test_a_namesake_is_a_reason(node):
    async with node:
        assert await node.lacks(domain(name="test")) == "a free name (another VM is called test)"


async def test_an_emulator_that_does_not_run_is_a_reason(node, tmp_path, monkeypatch):
    needs = domain(f"<emulator>{tmp_path}/qemu</emulator>")
    async with node:
        assert await node.lacks(needs) == f"emulator {tmp_path}/qemu"
        fake_program(tmp_path, monkeypatch, "qemu", "echo 'libfdt.so.1: cannot open shared object file' >&2; exit 127")
        assert await node.lacks(needs) == f"emulator {tmp_path}/qemu (libfdt.so.1: cannot open shared object file)"


async def test_a_definition_that_libvirt_refuses_is_a_reason(node, monkeypatch):
    def refuse(*_):
        raise libvirt_error(libvirt.VIR_ERR_CONFIG_UNSUPPORTED, "unsupported machine type")

    monkeypatch.setattr(libvirt.virConnect, "domainXMLToNative", refuse)
    async with node:
        assert await node.lacks(domain(kind="kvm")) == "support for its definition (unsupported machine type)"


async def test_a_libvirtd_that_hangs_gets_no_second_question(node, monkeypatch):
    monkeypatch.setattr(libvirt_driver, "BRIEF_S", 0.5)
    monkeypatch.setattr(lane, "RETRY_S", 0)
    returns, asked = threading.Event(), []
    monkeypatch.setattr(libvirt.virConnect, "domainXMLToNative", lambda *_: asked.append(1) or returns.wait())
    async with node:
        try:
            node.manage(**{name: domain(name=name, kind="kvm") for name in "abc"})
            await node.until(lambda: node.watch.lacking == set("abc"))
            await node.some_rounds()
            assert len(asked) == 1
        finally:
            returns.set()
        await node.until(lambda: not node.watch.lacking)


def test_libvirt_is_not_shown_what_it_would_act_on():
    xml = domain(
        "<interface type='ethernet'><script path='/touched'/></interface>",
        "<disk type='volume'><source pool='touched' volume='a'/></disk>",
        "<disk type='block' device='cdrom'><source dev='/touched'/></disk>",
        disk("/touched", more="<backingStore type='volume'><source pool='touched'/></backingStore>"),
        "<tpm><backend type='passthrough'><device path='/touched'/></backend></tpm>",
        "<channel type='unix'><source mode='bind' path='/touched'/></channel>",
        "<serial type='pty'><log file='/touched'/></serial>",
        "<video><model type='qxl'/></video>",
        kind="kvm",
    )
    shown = libvirt_checks.trial_of(xml.replace("<devices>", "<os><nvram>/touched</nvram></os><devices>")).xml
    assert "touched" not in shown
    assert "qxl" in shown


def test_the_trial_keeps_the_machine_and_nothing_that_only_a_real_start_prepares():
    machine = "<type machine='q35'>hvm</type><loader>/code.fd</loader>"
    cpu = "<cpu><model>EPYC</model></cpu>"
    emulated = "<emulator>/qemu</emulator><controller type='usb'/><graphics type='spice'/>"
    whole = f"""<domain type='kvm'><vcpu placement='auto'>2</vcpu><numatune><memory placement='auto'/></numatune>
      <os>{machine}<bios useserial='yes'/></os>{cpu}<devices>{emulated}
      <video><driver name='vhostuser'/><model type='virtio'><acceleration rendernode='/gpu'/></model></video>
      <hostdev type='usb'><source><vendor id='0x046d'/><product id='0xc52b'/></source></hostdev>
      <hostdev type='pci'><source><address bus='0x06' slot='0x12'/></source></hostdev>
      <disk type='vhostvdpa'><source dev='/dev/vhost-vdpa-0'/></disk>
      <serial type='file'><source path='/log'/></serial>
      <invented-later><unknown/></invented-later></devices></domain>"""
    reduced = f"""<domain type='kvm'><vcpu placement='static'>2</vcpu><os>{machine}</os>{cpu}
      <devices>{emulated}<video><model type='virtio'/></video></devices></domain>"""
    shown = libvirt_checks.trial_of(whole).xml
    assert ET.canonicalize(shown, strip_text=True) == ET.canonicalize(reduced, strip_text=True)


@pytest.mark.parametrize(
    "device",
    [
        "<watchdog model='itco' action='reset'/>",
        "<panic model='isa'><address type='isa' iobase='0x505'/></panic>",
        "<input type='tablet' bus='usb'><alias name='ua-pen'/></input>",
        "<invented-later model='new'/>",
    ],
)
def test_the_trial_keeps_any_device_without_a_backend(device):
    xml = domain(device, kind="kvm")
    assert ET.canonicalize(libvirt_checks.trial_of(xml).xml) == ET.canonicalize(xml)


async def test_a_device_with_a_backend_is_parsed_once_and_never_with_a_real_emulator(node, monkeypatch):
    emulators = []

    def convert(_connection, _format, xml):
        if "<interface" not in xml:
            return "qemu"
        if "newer" in xml:
            raise libvirt_error(libvirt.VIR_ERR_XML_ERROR, "unknown interface type 'newer'")
        emulators.extend(emulator.text for emulator in parsed(xml).iter("emulator"))
        raise libvirt_error(libvirt.VIR_ERR_SYSTEM_ERROR, f"Cannot check QEMU binary {emulators[-1]}: Not a directory")

    monkeypatch.setattr(libvirt.virConnect, "domainXMLToNative", convert)
    known = domain("<emulator>/bin/true</emulator><interface type='user'><mac/></interface>", kind="kvm")
    async with node:
        assert await node.lacks(known) == ""
        assert await node.lacks(known) == ""
        said = await node.lacks(known.replace("user", "newer"))
    assert said == "support for its definition (unknown interface type 'newer')"
    assert [Path(emulator).exists() for emulator in emulators] == [False]


async def test_a_network_is_found_after_a_restart_of_its_modular_daemon(node, monkeypatch):
    look_up = libvirt.virConnect.networkLookupByName
    attached = []
    broken = []

    def through_virtqemud(connection, name):
        if connection in broken:
            raise libvirt_error(libvirt.VIR_ERR_INTERNAL_ERROR, "client socket is closed")
        attached.append(connection)
        return look_up(connection, name)

    monkeypatch.setattr(libvirt.virConnect, "networkLookupByName", through_virtqemud)
    needs = domain("<interface type='network'><source network='default'/></interface>")
    async with node:
        assert await node.lacks(needs) == ""
        broken += attached
        assert await node.lacks(needs) == ""
    assert broken


def test_the_trial_keeps_numa_nodes_that_are_named():
    assert (
        "nodeset"
        in libvirt_checks.trial_of("<domain type='kvm'><numatune><memory nodeset='3'/></numatune></domain>").xml
    )


async def test_a_vdpa_disk_must_exist_and_is_not_opened(node, runs, tmp_path):
    needs = domain(f"<disk type='vhostvdpa'><driver type='raw'/><source dev='{tmp_path}/vdpa'/></disk>")
    async with node:
        assert await node.lacks(needs) == f"disk {tmp_path}/vdpa"
        (tmp_path / "vdpa").touch()
        assert await node.lacks(needs) == ""
        assert runs == []


@pytest.mark.parametrize(
    "name",
    [
        "iscsi://user%hidden@server/iqn.a/1",
        "iscsi://server/iqn.a/1",
        "rbd:pool/base:id=admin:key=hidden",
        "https://user:hidden@server/base",
        "https://user:hid/den@server/base",
        "https://server/base?token=hidden",
        "base?token=hidden",
        "ssh://server/base",
        'json:{"driver":"https","url":"https://server/base","cookie":"hidden"}',
    ],
)
def test_a_name_in_a_header_that_may_need_or_hold_a_credential_is_not_followed(name):
    assert named_in_header(Remote("top", "https://server", "https://server/top"), name) is None


def test_a_plain_name_in_a_header_is_followed():
    top = Remote("top", "https://server:443", "https://server:443/images/top")
    assert named_in_header(top, "base").uri == "https://server:443/images/base"
    assert named_in_header(top, "/a:b") == File("/a:b")
    assert named_in_header(File("/top"), "nbd://[::1]:99/a") == (
        "nbd://[::1]:99/a",
        "nbd://[::1]:99",
        "nbd://[::1]:99/a",
        (),
    )


async def test_a_credential_in_a_header_reaches_no_program(node, runs, tmp_path):
    async with node:
        with socket.create_server(("127.0.0.1", 0)) as server:
            base = f"iscsi://user%hidden@127.0.0.1:{server.getsockname()[1]}/iqn.a/1"
            assert await node.lacks(domain(disk(image(tmp_path / "top", base)))) == ""
        assert len(runs) == 1
        assert "hidden" not in str(runs)


async def test_an_external_data_file_must_exist(node, tmp_path):
    top, data = tmp_path / "top", tmp_path / "data"
    words = ("create", "-q", "-f", "qcow2", "-o", f"data_file={data}", top, "1M")
    assert await (await asyncio.create_subprocess_exec(QEMU_IMG, *words)).wait() == 0
    store = f"<dataStore type='file'><source file='{tmp_path}/moved'/></dataStore>"
    named = domain(f"<disk><driver type='qcow2'/><source file='{top}'>{store}</source></disk>")
    async with node:
        assert await node.lacks(domain(disk(top))) == ""
        assert await node.lacks(named) == f"data file {tmp_path}/moved"
        data.rename(tmp_path / "moved")
        # Before July 2024, qemu-img opened the data file, and failed by itself.
        assert await node.lacks(domain(disk(top))) in (f"data file {data}", f"disk {top} (No such file or directory)")


@needs_root
async def test_a_vm_with_a_user_of_its_own_is_checked_as_that_user(node, monkeypatch):
    def labelled(label, relabel="no"):
        seclabel = f"<seclabel type='static' model='dac' relabel='{relabel}'><label>{label}</label></seclabel>"
        return domain(disk(private)).replace("<devices>", f"{seclabel}<devices>")

    monkeypatch.setattr(libvirt_checks, "_qemu_user", lambda _: QemuUser((4711, 4711), is_given_files=True))
    by_name = f"{pwd.getpwuid(NOBODY[0]).pw_name}:{grp.getgrgid(NOBODY[1]).gr_name}"
    async with node:
        with tempfile.TemporaryDirectory() as name:
            private = image(Path(name, "private"))
            private.chmod(0o600)
            for path in (private, name):
                os.chown(path, *NOBODY)
            denied = f"disk {private} (Permission denied)"
            assert await node.lacks(domain(disk(private))) == denied
            for label in ("+65534:+65534", "65534:65534", by_name):
                assert await node.lacks(labelled(label)) == ""
            assert "user or group no-such-user does not exist" in await node.lacks(labelled("no-such-user:+0"))
            os.chown(private, 0, 0)
            assert await node.lacks(labelled(by_name)) == denied
            assert await node.lacks(labelled(by_name, relabel="yes")) == ""
