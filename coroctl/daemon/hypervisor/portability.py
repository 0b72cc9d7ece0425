"""Warnings about what of a VM its own node cannot hand over in a move or a recovery. Pure.

What another node lacks is the subject of `start_check`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor import state_files
from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.hypervisor.disks import hot_plugged_disks

if TYPE_CHECKING:
    from coroctl.daemon.hypervisor.libvirt_metadata import Metadata
    from coroctl.daemon.hypervisor.state_files import StatePath

_OUTSIDE_TPM = {
    "passthrough": "its TPM is a device of this node, and the keys in it would be missing on another node",
    "external": "its TPM is run outside libvirt, and its state is not copied to other nodes",
}


def warnings(found: Metadata) -> list[str]:
    """Return the warnings that follow from libvirt's description of a VM."""
    kept = state_files.paths_of(found.xml)
    lost = [f"disk {one}" for one in hot_plugged_disks(found.live_xml, found.xml)]
    lost += [f"{one.what} {one.path}" for one in state_files.paths_of(found.live_xml) if one not in kept]
    texts = [f"{one} is not in its persistent definition, and would be missing after a restart" for one in lost]
    backends = {one.get("type") for one in parsed(found.xml).iterfind("devices/tpm/backend")}
    texts += [text for backend, text in _OUTSIDE_TPM.items() if backend in backends]
    if found.saved:
        texts.append("its managed save is on this node only, and would be discarded by a move or a recovery")
    return texts


def not_copied(where: StatePath, why: str) -> str:
    return f"its {where.what} cannot be copied to other nodes: {why}"


def absent(found: Metadata, where: StatePath) -> list[str]:
    """Return a warning about state of which no file was found, if the VM runs with it."""
    in_use = parsed(found.live_xml).get("id") is not None and where in state_files.paths_of(found.live_xml)
    return [not_copied(where, f"there is no regular file at {where.path}")] if in_use else []
