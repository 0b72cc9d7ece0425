"""Define the exceptions that this library raises on purpose. Any other exception is a bug.

``str(error)`` is one line that an operator can act on.
"""

from __future__ import annotations


class PycorosyncError(Exception):
    """The base class of all the others."""


class LibraryMissing(PycorosyncError):
    """A client library of corosync is not installed."""

    def __init__(self, library: str, package: str) -> None:
        super().__init__(f"{library} is not installed (Debian package {package})")
        self.library = library
        self.package = package


class LibraryTooOld(PycorosyncError):
    """A client library of corosync lacks a function that a later release added."""

    def __init__(self, library: str, verb: str, since: str) -> None:
        super().__init__(f"{library} has no {verb}" + (f" (corosync {since} or newer is needed)" if since else ""))
        self.library = library
        self.verb = verb


class CorosyncError(PycorosyncError):
    """A call into corosync failed.

    ``verb`` is the name of the C function (see its man page), ``status`` the name of the cs_error_t (corotypes.h)
    without its prefix, such as ``NOT_EXIST``. ``detail`` explains it in words, and may be empty.
    """

    def __init__(self, verb: str, status: str, detail: str = "") -> None:
        super().__init__(f"{verb}: {detail or status}")
        self.verb = verb
        self.status = status
        self.detail = detail


class CorosyncLost(CorosyncError):
    """The connection is lost (LIBRARY, BAD_HANDLE), because corosync ended or was restarted. Connect again."""


class CorosyncImpostor(CorosyncLost):
    """Another user's process listens in corosync's place (SECURITY). No connection was made."""


class CorosyncBusy(CorosyncError):
    """corosync cannot answer now (TRY_AGAIN): a ring is forming, or a queue is full. The call may succeed later."""


class CorosyncDenied(CorosyncError):
    """corosync does not allow the caller this request (ACCESS)."""


class NoSuchKey(CorosyncError):
    """The named key or object does not exist (NOT_EXIST)."""


class BadArgument(CorosyncError):
    """corosync rejected a value (INVALID_PARAM, NAME_TOO_LONG, TOO_BIG ...): a bug in the calling code."""
