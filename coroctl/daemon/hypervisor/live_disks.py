"""Compares the disks that a VM runs on with those of a definition, and writes the former into the latter. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING
from xml.etree import ElementTree as ET

from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.hypervisor.disks import disks_by_target, image_name, is_lasting

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

_OF_THE_IMAGE = ("auth", "source", "backingStore", "encryption")
"""The children of a disk that describe its image. The others describe the device that the guest sees."""


def with_live_disks(xml: str, live_xml: str) -> str:
    """Return the definition with the disks of the running VM. If it has them already, its text is unchanged."""
    domain = parsed(xml)
    running = parsed(live_xml)
    before = ET.tostring(domain)
    stored = disks_by_target(domain)
    live = disks_by_target(running)
    if (devices := domain.find("devices")) is None:
        devices = ET.SubElement(domain, "devices") if live else ET.Element("devices")
    for target, disk in stored.items():
        # libvirt leaves an optional disk out of a start at which its image is missing.
        if target not in live and disk.find("source[@startupPolicy='optional']") is None:
            devices.remove(disk)
    for target, disk in live.items():
        if disk.find("transient") is not None:
            continue  # It runs on an overlay that libvirt deletes.
        if target not in stored:
            _add_disk(devices, disk, running)
        elif not _has_same_images(stored[target], disk):
            _replace_image(stored[target], disk)
    return xml if ET.tostring(domain) == before else _format_domain(domain)


def with_live_images(xml: str, live_xml: str, targets: Collection[str]) -> str:
    """Return the definition in which these disks have the images of the running VM. Both must have them."""
    domain = parsed(xml)
    stored = disks_by_target(domain)
    live = disks_by_target(parsed(live_xml))
    for target in targets:
        _replace_image(stored[target], live[target])
    return _format_domain(domain)


def with_pivot(live_xml: str, target: str, path: str) -> str:
    """Return a running VM's XML as it is after a block job has left that disk on the file or device `path`.

    The format is that of the job's mirror or of the backing file. If the XML is too old to show the job, it is taken
    to be unchanged, which is the default of blockcopy.
    """
    domain = parsed(live_xml)
    disk = disks_by_target(domain).get(target)
    if disk is None or image_name(disk) == path or not is_lasting(disk):
        return live_xml
    layers = (*disk.iterfind("mirror"), *disk.iter("backingStore"))
    layer = next((layer for layer in layers if image_name(layer) == path), None)
    if layer is None:
        is_device = path.startswith("/dev/")
        layer = ET.Element("mirror", type="block" if is_device else "file")
        ET.SubElement(layer, "source", {"dev" if is_device else "file": path})
    for chain in layer.findall("backingStore"):  # That of a mirror may be incomplete. libvirt reads the image's header.
        layer.remove(chain)
    _replace_image(disk, layer)
    return _format_domain(domain)


def _has_same_images(stored: ET.Element, live: ET.Element) -> bool:
    """Compare the backing chains as far as the definition names them; libvirt reads the rest from the images."""
    pairs = zip(_walk_chain(stored), _walk_chain(live), strict=False)
    return all(
        image_name(ours) == image_name(theirs) and _find_format(ours) == _find_format(theirs) for ours, theirs in pairs
    )


def _walk_chain(disk: ET.Element) -> Iterator[ET.Element]:
    layer: ET.Element | None = disk
    while layer is not None:
        yield layer
        layer = layer.find("backingStore")


def _find_format(layer: ET.Element) -> str:
    """Return the format of a layer's image; empty if it has no image, as an empty drive or the end of a chain."""
    named = layer.find("driver" if layer.tag == "disk" else "format")
    return "" if named is None or not image_name(layer) else named.get("type", "")


def _replace_image(disk: ET.Element, layer: ET.Element) -> None:
    image = [part for part in layer if part.tag in _OF_THE_IMAGE]
    disk[:] = [*image, *(part for part in disk if part.tag not in _OF_THE_IMAGE)]
    disk.set("type", layer.get("type", "file"))
    if name := _find_format(layer):
        _set_format(disk, name)


def _set_format(disk: ET.Element, name: str) -> None:
    if (driver := disk.find("driver")) is None:
        driver = ET.SubElement(disk, "driver")
    driver.set("type", name)
    if name != "qcow2":  # With these settings, libvirt would refuse to define or to start the VM.
        driver.attrib.pop("discard_no_unref", None)
        driver[:] = [part for part in driver if part.tag != "metadata_cache"]


def _add_disk(devices: ET.Element, disk: ET.Element, running: ET.Element) -> None:
    """Add a disk that was attached to the running VM, and the SCSI controller that was attached for it."""
    added = [disk]
    address = disk.find("address[@controller]")
    if address is not None and disk.find("target[@bus='scsi']") is not None:
        controller = f"controller[@type='scsi'][@index='{address.get('controller')}']"
        if devices.find(controller) is None:
            added += running.findall(f"devices/{controller}")
    taken = [address.attrib for address in devices.iterfind("*/address[@type='pci']")]
    for device in added:
        # libvirt refuses two devices at one address, and the definition may have one that the running VM lacks.
        clashes = [address for address in device.iterfind("address") if address.attrib in taken]
        device[:] = [part for part in device if part.tag not in ("mirror", "boot") and part not in clashes]
        devices.append(device)


def _format_domain(domain: ET.Element) -> str:
    return ET.tostring(domain, encoding="unicode") + "\n"
