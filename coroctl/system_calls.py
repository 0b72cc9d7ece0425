"""System calls that the module os lacks in a Python that was built for an old C library, such as conda's."""

from __future__ import annotations

import os

_PIDFD_OPEN = 434
"""The C library has a function for this call only since glibc 2.36."""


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


def _call(function: str, *arguments: bytes | int) -> int:
    import ctypes

    result: int = ctypes.CDLL(None, use_errno=True)[function](*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
