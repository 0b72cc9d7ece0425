"""Probes shared disks once (U3): ``python -IS read_disk.py [MOUNT_POINT SOURCE MAJOR:MINOR]...``.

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


def has_failed(where: str, source: str, device: str) -> bool:
    try:
        # ext4 still lists cached directories after a shutdown, but refuses this. The attribute need not exist.
        os.getxattr(where, "user.corolistener")
    except OSError as error:
        if error.errno == errno.EIO:
            return True
    try:
        _read_first_block(source, device)
    except OSError as error:
        return error.errno == errno.EIO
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


def main(words: list[str]) -> None:
    for position, disk in enumerate(zip(words[::3], words[1::3], words[2::3], strict=True)):
        if has_failed(*disk):
            time.sleep(_AGAIN_S)  # A single error, as during a change of paths, is not worth a failover.
            if has_failed(*disk):
                print(position)
                return


if __name__ == "__main__":
    main(sys.argv[1:])
