"""Judges the free space that the database's user has."""

from __future__ import annotations

import os
import shutil
import subprocess
from typing import TYPE_CHECKING

from coroctl.words import size

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from coroctl.recipes.postgresql.instance import Instance

_AMPLE_BYTES, _AMPLE_INODES = 5 << 30, 10_000


def why_no_room(instance: Instance, needed: int, inodes: int = 0) -> str:
    """Return why a copy of so many bytes and files cannot fit beside the data, or ""."""
    disk, place = os.statvfs(instance.state), instance.data.parent
    if needed > (free := disk.f_bavail * disk.f_frsize) and not _may_compress(instance.state):
        return f"it needs at least {size(needed)}, but {place} has {size(free)} free"
    if disk.f_files and inodes > disk.f_favail:
        return f"it needs {inodes} inodes, but {place} has {disk.f_favail} free"
    return ""


def nearly_full(instance: Instance) -> Iterator[str]:
    """Yield what is running out on the disks of the data and of the WAL."""
    for folder in {path.stat().st_dev: path for path in (instance.wal, instance.data)}.values():
        _, used, free = shutil.disk_usage(folder)
        if free < reserve(used + free):
            yield f"{size(free)} of {size(used + free)} free for {folder}"
        if (disk := os.statvfs(folder)).f_favail < reserve(disk.f_files, _AMPLE_INODES):
            yield f"{disk.f_favail} of {disk.f_files} inodes free for {folder}"


def reserve(total: int, ample: int = _AMPLE_BYTES) -> int:
    """Return the free space below which a disk is nearly full."""
    return max(total // 50, min(total // 10, ample))


def _may_compress(folder: Path) -> bool:
    return subprocess.check_output(["stat", "--file-system", "--printf=%T", folder]) in (b"zfs", b"btrfs")
