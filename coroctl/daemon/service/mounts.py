"""Finds out whether a shared disk is still mounted anywhere on this node, and how a path is mounted.

The end of its mount unit does not prove that: a bind mount, or a copy in another mount namespace, keeps the file system
in use. The functions block.
"""

from __future__ import annotations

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
            return Mount(f"{os.major(found.st_rdev)}:{os.minor(found.st_rdev)}", PurePosixPath("/"))
    return None


def still_mounted(disks: Collection[Mount]) -> str:
    """Return where a part of one of the disks is mounted, such as "at /srv/export"; nothing if none is."""
    pids = sorted((path.name for path in _PROC.iterdir() if path.name.isdecimal()), key=int) if disks else ()
    for pid in pids:
        for mount in _mounts(pid):
            if any(mount.device == disk.device and mount.root.is_relative_to(disk.root) for disk in disks):
                return f"at {mount.where}" + ("" if pid == "1" else f" in the mount namespace of process {pid}")
    return ""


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
    try:
        text = (_PROC / pid / "mountinfo").read_text(errors="replace")
    except OSError:  # the process has ended
        return
    for line in text.splitlines():
        device, root, where, own, *_, shared = line.split(" ")[2:]
        where = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), where)
        yield Mount(device, PurePosixPath(root), where, tuple(f"{own},{shared}".split(",")))
