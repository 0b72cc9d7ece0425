"""The client of corolistener's sockets with the names of release 0.1, kept for other programs (compatibility.md)."""

from __future__ import annotations

import re
import socket
from contextlib import suppress

from coroctl.sources.corolistener import client
from coroctl.sources.corolistener.client import (
    ANSWER_S,
    CONTROL,
    RUN,
    STATUS,
    VERSION,
    Denied,
    Json,
    NoDaemon,
    OtherVersion,
    Outcome,
    ProtocolError,
    Rejected,
    Silent,
    Stream,
)

__all__ = [
    "ANSWER_S",
    "CONTROL",
    "REFUSED",
    "RUN",
    "STATUS",
    "VERSION",
    "Client",
    "Denied",
    "Json",
    "NoDaemon",
    "OtherVersion",
    "Outcome",
    "ProtocolError",
    "Rejected",
    "Silent",
    "Stream",
]

REFUSED = "refused.sock"


class Client(client.Client):
    """A client for the sockets in one directory. Each call opens a new connection."""

    def machines(self, timeout_s: float = ANSWER_S) -> Json:
        """Return the managed VMs and the state of the inventory (docs/reference/sockets.md)."""
        return self.vms(timeout_s)

    def tell_refused(self, verb: str, origin: str = "") -> None:
        """Report that a user without any rights has asked for a change. Does not wait, and never fails."""
        address = origin.partition("%")[0]
        report = f"1 {verb} {address if re.fullmatch('[0-9A-Fa-f:.]{2,45}', address) else '-'}"
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as sender:
            sender.sendto(report.encode(), f"{self._run}/{REFUSED}")
