"""Notices changes of the files in which libvirt keeps each VM, for it sends no event for a snapshot or autostart."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor.state_files import Stamp, stamp

if TYPE_CHECKING:
    from collections.abc import Mapping

AUTOSTART_FOLDER = "/etc/libvirt/qemu/autostart"
"""It also has a link NAME.xml.once after `virsh autostart --once`."""
XML_FOLDERS = ("/etc/libvirt/qemu", AUTOSTART_FOLDER, "/run/libvirt/qemu")
"""Each has a file NAME.xml for a VM."""
RECORD_FOLDERS = ("/var/lib/libvirt/qemu/snapshot", "/var/lib/libvirt/qemu/checkpoint")
"""Each has a folder NAME for a VM that has had such records."""


class LibvirtFiles:
    """Stamps the files of VMs. libvirt replaces a file by renaming, so none changes unless its folder does."""

    def __init__(self) -> None:
        self._last_look: tuple[Stamp, Mapping[str, str]] | None = None
        self._is_settled = False
        self._stamps: dict[str, Stamp] = {}

    def stamp_vms(self, names: Mapping[str, str]) -> dict[str, Stamp]:
        """Return a stamp for each key of `names`, whose value is the VM's name in libvirt. Blocks."""
        records = [f"{folder}/{name}" for folder in RECORD_FOLDERS for name in _list_folder(folder)]
        look = stamp([*XML_FOLDERS, *records]), names
        is_unchanged = look == self._last_look
        # A folder's time is coarse, and may hide a second change just after the first. So that takes one more look.
        if not (is_unchanged and self._is_settled):
            self._stamps = {key: stamp(_paths_of(name)) for key, name in names.items()}
        self._last_look = look
        self._is_settled = is_unchanged
        return self._stamps


def _paths_of(name: str) -> list[str]:
    return [
        *(f"{folder}/{name}.xml" for folder in XML_FOLDERS),
        f"{AUTOSTART_FOLDER}/{name}.xml.once",
        *(f"{folder}/{name}" for folder in RECORD_FOLDERS),
    ]


def _list_folder(folder: str) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208 - a Path costs more than the call
    except OSError:
        return []
