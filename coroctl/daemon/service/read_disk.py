"""Probes shared disks once (U3): ``python -IS read_disk.py PATIENCE_S [MOUNT_POINT SOURCE MAJOR:MINOR]...``.

It prints the position of the first disk that has failed, counted from 0, or nothing. It only reads. It is a process of
its own because each call may hang in the kernel, and it imports little because the master runs it every few seconds.
"""

from __future__ import annotations

import errno
import mmap
import os
import stat
import sys
import time

_AGAIN_S = 0.5
_BLOCK_BYTES = 4096
_DEVICE_ERRORS = frozenset({errno.EIO, errno.ENXIO, errno.ENODEV, errno.ENOLINK, errno.EREMOTEIO, errno.EBADE})
"""A file system passes each of these on as EIO: the device is offline, its path or target has failed, or another host
has reserved it."""


def has_failed(where: str, source: str, device: str, patience_s: float) -> bool:
    """Return True if the file system was shut down, or if the device fails for `patience_s`."""
    until = time.monotonic() + patience_s
    is_first = True
    while (is_shut_down := _is_shut_down(where)) or _is_unreadable(source, device):
        # A single error is not worth a failover.
        if not is_first and (is_shut_down or time.monotonic() >= until):
            return True
        is_first = False
        time.sleep(_AGAIN_S)
    return False


def _is_shut_down(where: str) -> bool:
    try:
        # ext4 still lists cached directories after a shutdown, but refuses this. The attribute need not exist.
        os.getxattr(where, "user.corolistener")
    except OSError as error:
        return error.errno == errno.EIO
    return False


def _is_unreadable(source: str, device: str) -> bool:
    try:
        _read_first_block(source, device)
    except OSError as error:
        return error.errno in _DEVICE_ERRORS
    return False


def _read_first_block(source: str, device: str) -> None:
    status = os.stat(source)  # noqa: PTH116 - pathlib costs each run 4 ms
    # A file system with another number, such as btrfs, may have more devices, and work without this one.
    if not stat.S_ISBLK(status.st_mode) or f"{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}" != device:
        return
    descriptor = os.open(source, os.O_RDONLY | os.O_DIRECT)
    try:
        with mmap.mmap(-1, _BLOCK_BYTES) as aligned:
            os.readv(descriptor, [aligned])
    finally:
        os.close(descriptor)


def main(patience_s: str, *words: str) -> None:
    for position, disk in enumerate(zip(words[::3], words[1::3], words[2::3], strict=True)):
        if has_failed(*disk, float(patience_s)):
            print(position)
            return


if __name__ == "__main__":
    main(*sys.argv[1:])
