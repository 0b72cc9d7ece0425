"""Finds out whether a shared disk is still mounted anywhere on this node, and how a path is mounted.

The end of its mount unit does not prove that: a bind mount, or a copy in another mount namespace, keeps the file system
in use. The functions block.
"""

from __future__ import annotations

import errno
import os
import re
import stat
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from coroctl.daemon.service.systemctl import Unit

_PROC = Path("/proc")


class Mount(NamedTuple):
    device: str
    """MAJOR:MINOR of the file system."""
    root: PurePosixPath
    """The directory of the file system that is mounted. Other subvolumes of a btrfs are not part of it."""
    where: str = ""
    options: tuple[str, ...] = ()
    source: str = ""
    """What is mounted, such as /dev/sdb1."""
    mount_id: int = 0
    """It is unique among the mounts of all namespaces."""
    parent_id: int = 0

    def is_part_of(self, disk: Mount) -> bool:
        return self.device == disk.device and self.root.is_relative_to(disk.root)


def source(what: str) -> Path:
    """Return the path in a mount unit's What=. For a tag such as UUID=, that is udev's link, which may be absent."""
    tag = re.fullmatch(r"""((?:PART)?(?:UUID|LABEL))=(["']?)(.+)\2""", what)
    if not tag:
        return Path(what)
    name = re.sub(r"[^\w#+.:=@\x80-\U0010ffff-]", lambda unsafe: f"\\x{ord(unsafe[0]):02x}", tag[3])
    return Path(f"/dev/disk/by-{tag[1].lower()}", name)


def of_unit(unit: Unit) -> Mount | None:
    """Return what a mount unit has mounted, or else its block device; None if it has neither."""
    if mounted := [mount for mount in _mounts("1") if mount.where == unit.Where and unit.running]:
        return mounted[-1]
    with suppress(OSError):
        if stat.S_ISBLK((found := source(unit.What).stat()).st_mode):
            return Mount(_device_number(found), PurePosixPath("/"), source=str(source(unit.What)))
    return None


def still_mounted(disks: Collection[Mount]) -> str:
    """Return where a part of one of the disks is mounted, such as "at /srv/export"; nothing if none is."""
    for pid in process_ids() if disks else ():
        for mount in _mounts(pid):
            if any(map(mount.is_part_of, disks)):
                return f"at {mount.where}" + ("" if pid == "1" else f" in the mount namespace of process {pid}")
    return ""


def is_still_open(disk: Mount) -> bool:
    """Return True if the kernel still uses the device of a disk that was mounted here, and is mounted nowhere now.

    A file system outlives its last mount point after `umount -l`, and below an overlay. It keeps its device locked.
    """
    # If only a part of the file system was the service's, the rest may be in use for good reasons.
    if not disk.where or disk.root != PurePosixPath("/"):
        return False
    try:
        status = Path(disk.source).stat()
        if stat.S_ISBLK(status.st_mode) and _device_number(status) == disk.device:
            os.close(os.open(disk.source, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
    except OSError as error:
        return error.errno == errno.EBUSY
    return False


def _device_number(status: os.stat_result) -> str:
    return f"{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}"


def removed_with(disk: Mount, places: Collection[str]) -> set[int]:
    """Return the IDs of the mounts, in all namespaces, that must go for the disk to be unmounted from these places.

    These are its mounts at those places, and all mounts below them (U1).
    """
    found: set[int] = set()
    for text in set(map(_table, process_ids())):
        table = list(_parse(text))
        level = {mount.mount_id for mount in table if mount.is_part_of(disk) and mount.where in places}
        inside: set[int] = set()
        while level:
            inside |= level
            level = {mount.mount_id for mount in table if mount.parent_id in level} - inside
        found |= inside
    return found


def process_ids() -> list[str]:
    return sorted((path.name for path in _PROC.iterdir() if path.name.isdecimal()), key=int)


def options_at(path: Path) -> tuple[str, ...]:
    """Return the options of the mount that has the path, as they are outside the daemon's sandbox."""
    real = f"{os.path.realpath(path)}/"
    above = [mount for mount in _mounts("1") if real.startswith(f"{mount.where.rstrip('/')}/")]
    return max(reversed(above), key=lambda mount: len(mount.where)).options if above else ()


def by_mount_point() -> dict[str, Mount]:
    """Return the topmost mount at each mount point, as it is outside the daemon's sandbox."""
    return {mount.where: mount for mount in _mounts("1")}


def is_mount_point(path: Path) -> bool:
    return os.path.realpath(path) in {mount.where for mount in _mounts("1")}


def _mounts(pid: str) -> Iterator[Mount]:
    return _parse(_table(pid))


def _table(pid: str) -> str:
    try:
        return (_PROC / pid / "mountinfo").read_bytes().decode(errors="replace")
    except OSError:  # the process has ended
        return ""


def _parse(table: str) -> Iterator[Mount]:
    for line in table.split("\n")[:-1]:  # A path may contain any other line break.
        mount_id, parent_id, device, root, where, own, *_, what, shared = line.split(" ")
        options = tuple(f"{own},{shared}".split(","))
        yield Mount(
            device, PurePosixPath(root), _unescape(where), options, _unescape(what), int(mount_id), int(parent_id)
        )


def _unescape(path: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), path)
