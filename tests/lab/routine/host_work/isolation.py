"""Proves that what a test writes on a node cannot reach this host's own file systems."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from tests.lab.lab import Lab

SMALL_BYTES = 256 << 20
_KERNEL_TYPES = ("cgroup", "cgroup2", "devtmpfs")
"""These store no files. A node has only its own control groups, and single devices."""


class MountEntry(NamedTuple):
    number: str
    device: str
    path: str
    is_writable: bool
    type: str
    options: str


def _read_mounts(pid: int | str | None) -> list[MountEntry]:
    rows = (line.split() for line in Path(f"/proc/{pid}/mountinfo").read_text().splitlines())
    return [MountEntry(row[0], row[2], row[4], "rw" in row[5].split(","), row[-3], row[-1]) for row in rows]


def _list_visible_mounts(lab: Lab, node: str) -> list[MountEntry]:
    """Return a node's mounts, without those that another one covers."""
    init = lab.init_pid(node)

    def is_visible(mount: MountEntry) -> bool:
        try:
            handle = os.open(f"/proc/{init}/root{mount.path}", os.O_PATH)
        except FileNotFoundError:
            return True  # It is not known to be covered.
        try:
            return f"mnt_id:\t{mount.number}\n" in Path(f"/proc/self/fdinfo/{handle}").read_text()
        finally:
            os.close(handle)

    return list(filter(is_visible, _read_mounts(init)))


def list_ways_to_the_host(lab: Lab, node: str) -> list[str]:
    """Return the node's writable mounts whose files would outlast the lab."""
    folder = lab.plan.folder
    of_host = {mount.device for mount in _read_mounts("self") if not Path(mount.path).is_relative_to(folder)}

    def leads_to_host(mount: MountEntry) -> bool:
        if upper := re.search(r"\bupperdir=([^,]+)", mount.options):
            return not Path(upper[1]).resolve().is_relative_to(folder)
        return mount.device in of_host and mount.type not in _KERNEL_TYPES

    return [mount.path for mount in _list_visible_mounts(lab, node) if mount.is_writable and leads_to_host(mount)]


def require_own_tmpfs(lab: Lab, node: str, folder: str) -> None:
    """Fail unless the folder is the root of a tmpfs that neither this host nor another node has mounted."""
    mounts = [mount for mount in _list_visible_mounts(lab, node) if mount.path == folder]
    assert [mount.type for mount in mounts] == ["tmpfs"], f"{folder} on {node} is not a tmpfs"
    others = ("self", *(lab.init_pid(name) for name in lab.names if name != node))
    assert mounts[0].device not in {mount.device for pid in others for mount in _read_mounts(pid)}, (
        f"{folder} is shared"
    )


def require_small_file_system(lab: Lab, node: str, folder: str) -> None:
    """Fail unless filling the folder takes little memory, and affects only this node."""
    require_own_tmpfs(lab, node, folder)
    usage = os.statvfs(f"/proc/{lab.init_pid(node)}/root{folder}")
    assert 0 < usage.f_blocks * usage.f_frsize <= SMALL_BYTES, f"{folder} on {node} is not small"
