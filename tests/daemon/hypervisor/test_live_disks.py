"""A definition with the disks of the running VM, and the warnings about what only the running VM has."""

from __future__ import annotations

import pytest

from coroctl.daemon.hypervisor import portability
from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.hypervisor.disk_history import DiskHistory
from coroctl.daemon.hypervisor.disks import writable_images
from coroctl.daemon.hypervisor.interface import Pivoted
from coroctl.daemon.hypervisor.libvirt_metadata import Metadata
from coroctl.daemon.hypervisor.live_disks import with_live_disks, with_pivot

END = "<backingStore/>"
SLOT = "<address type='pci' slot='0x05'/>"


def domain(*devices):
    return f"<domain><devices>{''.join(devices)}</devices></domain>"


def disk(image, more="", target="vda"):
    source = f"<driver type='qcow2'/><source file='{image}'/>"
    return f"<disk type='file' device='disk'>{source}{more}<target dev='{target}'/></disk>"


def backing(image, more=""):
    return f"<backingStore type='file'><format type='qcow2'/><source file='{image}'/>{more}</backingStore>"


@pytest.mark.parametrize(
    ("stored", "live"),
    [
        pytest.param([disk("/a")], [disk("/a", backing("/b", END))], id="a chain that libvirt has detected"),
        pytest.param([disk("/a")], [disk("/a", "<mirror><source file='/b'/></mirror>")], id="a copy under way"),
        pytest.param([disk("/a", "<transient/>")], [disk("/a.TRANSIENT", "<transient/>")], id="a transient disk"),
        pytest.param([disk("/a").replace("<source", "<source startupPolicy='optional'")], [], id="an optional disk"),
    ],
)
def test_a_definition_that_has_the_live_disks_keeps_its_text(stored, live):
    assert with_live_disks(domain(*stored), domain(*live)) == domain(*stored)


def test_an_image_that_was_committed_away_leaves_the_chain():
    stored = domain(disk("/top", backing("/middle", backing("/base", END))))
    merged = with_live_disks(stored, domain(disk("/top", backing("/base", END))))
    assert [source.get("file") for source in parsed(merged).iter("source")] == ["/top", "/base"]


def test_a_detached_disk_goes_and_an_attached_one_gives_up_an_address_that_is_taken():
    stored = domain(disk("/a"), f"<interface>{SLOT}</interface>")
    live = domain(disk("/b", SLOT, target="vdb"))
    merged = with_live_disks(stored, live)
    assert writable_images(merged) == {"vdb": "/b"}
    assert parsed(merged).find("devices/disk/address") is None
    assert with_live_disks(merged, live) == merged


def test_a_pivot_takes_the_format_of_the_mirror():
    live = domain(disk("/a", "<mirror type='block'><format type='raw'/><source dev='/dev/vg/a'/></mirror>"))
    (moved,) = parsed(with_live_disks(domain(disk("/a")), with_pivot(live, "vda", "/dev/vg/a"))).iter("disk")
    assert (moved.get("type"), moved.find("driver").get("type")) == ("block", "raw")
    assert [source.attrib for source in moved.iter("source")] == [{"dev": "/dev/vg/a"}]


@pytest.mark.parametrize(("image_format", "is_kept"), [("qcow2", True), ("raw", False)])
def test_the_settings_of_qcow2_stay_only_with_that_format(image_format, is_kept):
    tuned = "<driver type='qcow2' cache='none' discard_no_unref='on'><metadata_cache/></driver>"
    stored = domain(disk("/a").replace("<driver type='qcow2'/>", tuned))
    live = domain(disk("/b").replace("qcow2", image_format))
    (driver,) = parsed(with_live_disks(stored, live)).iter("driver")
    assert (driver.get("type"), driver.get("cache")) == (image_format, "none")
    assert ("discard_no_unref" in driver.attrib) is is_kept
    assert (driver.find("metadata_cache") is not None) is is_kept


def test_a_reading_that_began_before_a_pivot_does_not_undo_it():
    found = Metadata("u", domain(disk("/a")), domain(disk("/a")), (), saved=False, process="1", transient=True)
    history = DiskHistory()
    history.take_reading(history.begin_reading(), found)
    slow = history.begin_reading()
    history.take_pivot(Pivoted("u", "vda", "/b"))
    history.take_reading(slow, found)
    assert writable_images(history.with_last_disks("u", found.xml)) == {"vda": "/b"}


def test_an_old_dump_is_corrected_even_if_the_guest_ends_before_libvirt_has_taken_the_correction():
    old = domain(disk("/a"))
    history = DiskHistory()
    for found in (
        Metadata("u", old, old, (), saved=False, process="1"),
        Metadata("u", old, domain(disk("/b")), (), saved=False, process="1"),
        Metadata("u", old, old, (), saved=False),
    ):
        xml = history.take_reading(history.begin_reading(), found)
    assert writable_images(xml) == {"vda": "/b"}


@pytest.mark.parametrize(
    ("kept", "live", "lost"),
    [
        ("<interface><mac address='a'/></interface>", "<interface><mac address='b'/></interface>", ["interface b"]),
        ("<hostdev/>", "<hostdev/><hostdev/>", ["hostdev device"]),
        ("", disk("/a", "<readonly/>"), ["disk vda"]),
        ("<hostdev/><hostdev/>", "<hostdev/>", []),
        ("", "<controller type='scsi'/><disk device='cdrom'><target dev='sda'/></disk>", []),
    ],
)
def test_a_device_that_only_the_running_vm_has_is_a_warning(kept, live, lost):
    found = Metadata("u", domain(kept), domain(live), (), saved=False)
    assert [text.partition(" is not in its persistent")[0] for text in portability.warnings(found)] == lost
