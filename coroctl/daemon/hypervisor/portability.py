"""Warnings about what of a VM its own node cannot hand over in a move or a recovery. Pure.

What another node lacks is the subject of `start_check`.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor import state_files
from coroctl.daemon.hypervisor.definition import shared_tree
from coroctl.daemon.hypervisor.disks import hot_plugged_disks, writable_images

if TYPE_CHECKING:
    from coroctl.daemon.hypervisor.libvirt_metadata import Metadata
    from coroctl.daemon.hypervisor.state_files import StatePath

_OUTSIDE_TPM = {
    "passthrough": "its TPM is a device of this node, and the keys in it would be missing on another node",
    "external": "its TPM is run outside libvirt, and its state is not copied to other nodes",
}
_NAMED_BY = {"disk": ("target", "dev"), "interface": ("mac", "address"), "filesystem": ("target", "dir")}
"""The child and the attribute that tell one device of a kind from another. Other kinds are only counted."""


def warnings(found: Metadata) -> list[str]:
    """Return the warnings that follow from libvirt's description of a VM."""
    kept = state_files.paths_of(found.xml)
    lost = list((_count_devices(found.live_xml) - _count_devices(found.xml)).keys())
    lost += [f"{one.what} {one.path}" for one in state_files.paths_of(found.live_xml) if one not in kept]
    texts = [f"{one} is not in its persistent definition, and would be missing after a restart" for one in lost]
    images = writable_images(found.xml)
    texts += [
        f"disk {target} is not on the image in its persistent definition, and a restart would use {images[target]}"
        for target in hot_plugged_disks(found.live_xml, found.xml)
        if target in images
    ]
    backends = {backend.get("type") for backend in shared_tree(found.xml).iterfind("devices/tpm/backend")}
    texts += [text for backend, text in _OUTSIDE_TPM.items() if backend in backends]
    if shared_tree(found.xml).find("devices/disk//source[@fdgroup]") is not None:
        texts.append("a disk is passed to it as a file descriptor (fdgroup), so corolistener cannot start it")
    if found.saved:
        texts.append("its managed save is on this node only, and would be discarded by a move or a recovery")
    return texts


def _count_devices(xml: str) -> Counter[str]:
    """Count the devices by what they are called, such as "disk vdb", "interface 52:54:00:12:34:56" or "rng device".

    Left out are controllers, which libvirt attaches with a disk and does not detach, and drives for removable media.
    """
    devices: Counter[str] = Counter()
    for device in shared_tree(xml).iterfind("devices/*"):
        if device.tag == "controller" or device.get("device") in ("cdrom", "floppy"):
            continue
        path, attribute = _NAMED_BY.get(device.tag, (".", ""))
        named = device.find(path)
        devices[f"{device.tag} {'device' if named is None else named.get(attribute, 'device')}"] += 1
    return devices


def not_copied(where: StatePath, why: str) -> str:
    return f"its {where.what} cannot be copied to other nodes: {why}"


def absent(found: Metadata, where: StatePath) -> list[str]:
    """Return a warning about state of which no file was found, if the VM runs with it."""
    in_use = shared_tree(found.live_xml).get("id") is not None and where in state_files.paths_of(found.live_xml)
    return [not_copied(where, f"there is no regular file at {where.path}")] if in_use else []
