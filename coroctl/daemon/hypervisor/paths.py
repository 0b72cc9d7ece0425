"""Looks at paths, on one mount at a time: a symbolic link is reported and not followed, since its target may hang."""

from __future__ import annotations

import errno
import os
import posixpath
import stat
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.hypervisor.lane import Fault

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from coroctl.daemon.service.mounts import Mount

BLOCK_DEVICES = Path("/sys/dev/block")
_DRBD_MAJOR = 147


class Link(NamedTuple):
    target: str
    """The same file, by a path that has one symbolic link or one `..` less."""


class Found(NamedTuple):
    identity: tuple[int, ...] = ()
    """Changes when the file is replaced, emptied or given away, but not while a guest writes to it.

    It is empty if root may not look, as with NFS's root_squash. QEMU's user may still be allowed to.
    """
    modified_ns: int = 0
    drives: str = ""
    """For a block device, the names of the drives that hold its data. Devices on the same drives hang together."""
    may_open: bool = True


def mount_of(path: str, mounts: Mapping[str, Mount]) -> Mount:
    """Return the mount on which the search for a path begins. Touches no file system."""
    prefix = posixpath.normpath(f"{path}/".partition("/../")[0] or "/")
    while prefix not in mounts and prefix.strip("/"):
        prefix = posixpath.dirname(prefix)
    return mounts.get(prefix) or mounts["/"]


def look(mount_point: str, paths: Iterable[str]) -> dict[str, Found | Link | Fault]:
    """Return what is at each of these paths on one mount. Blocks, on a hung mount for ever."""
    try:
        os.statvfs(mount_point)  # NFS and FUSE answer `stat` from a cache, but pass this call to their server.
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EPERM, errno.ENOSYS):
            return dict.fromkeys(paths, _fault(error))
    folders: dict[str, os.stat_result] = {}
    return {path: _look_at(path, folders) for path in paths}


def _look_at(path: str, known: dict[str, os.stat_result]) -> Found | Link | Fault:
    parts = [part for part in path.split("/") if part not in ("", ".")] or [""]
    prefix = ""
    try:
        for number, part in enumerate(parts, 1):
            folder = prefix or "/"
            if part == "..":
                return Link(posixpath.join(posixpath.dirname(folder), *parts[number:]))
            prefix = f"{prefix}/{part}"
            if prefix not in known:
                known[prefix] = os.lstat(prefix)
            if stat.S_ISLNK(known[prefix].st_mode):
                return Link(posixpath.join(folder, os.readlink(prefix), *parts[number:]))  # noqa: PTH115
        return _found(known[prefix])
    except PermissionError:
        return Found()
    except OSError as error:
        return _fault(error)


def _found(status: os.stat_result) -> Found:
    identity = (status.st_dev, status.st_ino, status.st_mode, status.st_uid, status.st_gid, min(status.st_size, 1))
    if not stat.S_ISBLK(status.st_mode):
        return Found(identity, status.st_mtime_ns)
    major = os.major(status.st_rdev)
    drives = _drives((BLOCK_DEVICES / f"{major}:{os.minor(status.st_rdev)}").resolve())
    # DRBD refuses a reader while another node is primary, and a reader here keeps other nodes from becoming primary.
    return Found(identity, drives=" ".join(sorted(drives)), may_open=major != _DRBD_MAJOR)


def _drives(device: Path) -> set[str]:
    if (device / "partition").exists():
        return _drives(device.parent)
    return {drive for lower in device.glob("slaves/*") for drive in _drives(lower.resolve())} or {device.name}


def _fault(error: OSError) -> Fault:
    return Fault("" if error.errno in (errno.ENOENT, errno.ENOTDIR) else error.strerror or str(error))
