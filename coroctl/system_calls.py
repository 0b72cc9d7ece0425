"""System calls that the module os lacks, in any Python or in one that was built for an old C library, as conda's."""

from __future__ import annotations

import os
import signal

_AT_FDCWD = -100
_RENAME_EXCHANGE = 2
_PIDFD_OPEN, _PIDFD_SEND_SIGNAL = 434, 424
"""The C library has functions for these calls only since glibc 2.36."""


def memfd_create(name: str) -> int:
    """Return the descriptor of a new file in memory. Raises OSError."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _call("memfd_create", name.encode(), 1)  # MFD_CLOEXEC


def pidfd_open(pid: int) -> int:
    """Return a descriptor that becomes readable when the process ends. Raises OSError."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _call("syscall", _PIDFD_OPEN, pid, 0)


def pidfd_send_signal(handle: int, number: int) -> None:
    """Send a signal to the process of such a descriptor. Raises OSError."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(handle, number)
    else:
        _call("syscall", _PIDFD_SEND_SIGNAL, handle, number, None, 0)


def exchange(one: os.PathLike[str], other: os.PathLike[str]) -> None:
    """Give each of two files the name of the other, atomically. Raises OSError."""
    _call("renameat2", _AT_FDCWD, os.fsencode(one), _AT_FDCWD, os.fsencode(other), _RENAME_EXCHANGE)


def _call(function: str, *arguments: bytes | int | None) -> int:
    import ctypes

    result: int = ctypes.CDLL(None, use_errno=True)[function](*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
