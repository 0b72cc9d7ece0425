"""List the listening TCP sockets of this network namespace with their control groups, as `ss -ltn --cgroup` does.

Unlike a search in /proc/PID/fd, this needs no right to trace other users' processes.
"""

from __future__ import annotations

import socket
import struct
from typing import NamedTuple

from coroctl.daemon.netlink.rtnetlink import attributes, dump

_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY = 20
_TCP_LISTEN = 10
_INET_DIAG_CGROUP_ID = 21
_REQUEST = struct.Struct("=BBxxI48x")
_ANSWER = struct.Struct("!4xH2x16s48x")


class Listener(NamedTuple):
    address: str
    port: int
    group: int
    """The inode of the cgroup2 directory of the process that made the socket; 0 before Linux 5.8."""


def listeners() -> list[Listener]:
    """Return all listening TCP sockets. Raises OSError if the kernel cannot list them."""
    found = []
    for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
        request = _REQUEST.pack(family, socket.IPPROTO_TCP, 1 << _TCP_LISTEN)
        for one in dump(_SOCK_DIAG_BY_FAMILY, request, _NETLINK_SOCK_DIAG):
            port, address = _ANSWER.unpack_from(one.body)
            group = attributes(one.body, _ANSWER.size).get(_INET_DIAG_CGROUP_ID, bytes(8))
            found.append(Listener(socket.inet_ntop(family, address[:size]), port, struct.unpack("=Q", group)[0]))
    return found
