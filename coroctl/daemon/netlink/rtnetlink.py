"""Query and change IPv4 addresses, and query devices, by the kernel's routing netlink.

The functions block, and raise OSError if the kernel refuses. They wait for the kernel's one lock over all devices, so
call them on a thread (`kernel_threads.ROUTES`).
pyroute2 does the same and much more, but costs 0.4 s at start, 14 MiB, and six times the time per call.
"""

from __future__ import annotations

import os
import socket
import struct
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.netlink.monitor import ATTRIBUTE, NETLINK_ROUTE, Message, attribute, messages

if TYPE_CHECKING:
    from collections.abc import Iterator

RTM_NEWLINK = 16
RTM_DELLINK = 17
RTM_NEWADDR = 20
RTM_DELADDR = 21
RTNLGRP_LINK = 1
RTNLGRP_IPV4_IFADDR = 5

_RTM_GETLINK = 18
_RTM_SETLINK = 19
_RTM_GETADDR = 22
_NLMSG_ERROR = 2
_NLMSG_DONE = 3
_REQUEST = 0x1
_ACK = 0x4
_REPLACE = 0x100
_CREATE = 0x400
_DUMP = 0x300
_DUMP_INTERRUPTED = 0x10
_DUMPS = 10
_IFA_ADDRESS = 1
_IFA_LOCAL = 2
_IFA_CACHEINFO = 6
_IFA_FLAGS = 8
_IFA_RT_PRIORITY = 9
_IFLA_ADDRESS = 1
_IFLA_AF_SPEC = 26
_IFLA_INET_CONF = 1
_DEVCONF_PROMOTE_SECONDARIES = 20
_METRIC = 65535
"""Of the route to the address's network: any route that the node has there itself is preferred."""
_IFA_F_NOPREFIXROUTE = 0x200
_UP_RUNNING_LOWER_UP = 0x1 | 0x40 | 0x10000
_HEADER = struct.Struct("=IHHII")
_IFADDR = struct.Struct("=BBBBI")
_IFINFO = struct.Struct("=BxHiII")
_DATAGRAM = 65536


class Held(NamedTuple):
    """An IPv4 address of this node, with its device (by number) and its mask."""

    device: int
    address: str
    prefix: int


class Link(NamedTuple):
    """A device's number, whether it is up and has carrier, and its MAC address. Number 0: there is no such device."""

    device: int
    up: bool
    mac: bytes = b""


NO_LINK = Link(0, up=False)


def addresses(device: int = 0) -> list[Held]:
    """Return all IPv4 addresses of this node, or of one device."""
    found = (_held(one.body) for one in dump(_RTM_GETADDR, _IFADDR.pack(socket.AF_INET, 0, 0, 0, 0)))
    return [one for one in found if one is not None and device in {0, one.device}]


def set_address(held: Held, seconds: int, *, route: bool = False) -> None:
    """Add an address, with or without a route to its network, or change its lifetime."""
    kind, value = (_IFA_RT_PRIORITY, _METRIC) if route else (_IFA_FLAGS, _IFA_F_NOPREFIXROUTE)
    flags = attribute(kind, struct.pack("=I", value))
    lifetime = attribute(_IFA_CACHEINFO, struct.pack("=IIII", 0, seconds, 0, 0))
    for _ in _exchange(RTM_NEWADDR, _ACK | _CREATE | _REPLACE, _address(held) + flags + lifetime):
        pass


def delete_address(held: Held) -> None:
    """Remove an address. Raises OSError with EADDRNOTAVAIL or ENODEV if it did not exist."""
    for _ in _exchange(RTM_DELADDR, _ACK, _address(held)):
        pass


def promote_secondaries(device: int) -> None:
    """Set net.ipv4.conf.DEVICE.promote_secondaries. The daemon's sandbox cannot write to /proc/sys."""
    setting = attribute(_IFLA_INET_CONF, attribute(_DEVCONF_PROMOTE_SECONDARIES, struct.pack("=I", 1)))
    body = _IFINFO.pack(socket.AF_UNSPEC, 0, device, 0, 0) + attribute(
        _IFLA_AF_SPEC, attribute(socket.AF_INET, setting)
    )
    for _ in _exchange(_RTM_SETLINK, _ACK, body):
        pass


def link(name: str) -> Link:
    try:
        device = socket.if_nametoindex(name)
        for one in _exchange(_RTM_GETLINK, 0, _IFINFO.pack(socket.AF_UNSPEC, 0, device, 0, 0)):
            return link_of(one.body)
    except OSError:
        # The device may disappear between the two calls.
        return NO_LINK
    return NO_LINK


def links() -> list[Link]:
    return [link_of(one.body) for one in dump(_RTM_GETLINK, _IFINFO.pack(socket.AF_UNSPEC, 0, 0, 0, 0))]


def link_of(body: bytes) -> Link:
    if len(body) < _IFINFO.size:
        return NO_LINK
    _, _, device, flags, _ = _IFINFO.unpack_from(body)
    mac = attributes(body, _IFINFO.size).get(_IFLA_ADDRESS, b"")
    return Link(device, flags & _UP_RUNNING_LOWER_UP == _UP_RUNNING_LOWER_UP, mac)


def _address(held: Held) -> bytes:
    packed = socket.inet_aton(held.address)
    return (
        _IFADDR.pack(socket.AF_INET, held.prefix, 0, 0, held.device)
        + attribute(_IFA_LOCAL, packed)
        + attribute(_IFA_ADDRESS, packed)
    )


def _held(body: bytes) -> Held | None:
    _, prefix, _, _, device = _IFADDR.unpack_from(body)
    local = attributes(body, _IFADDR.size).get(_IFA_LOCAL)
    return Held(device, socket.inet_ntoa(local), prefix) if local else None


def attributes(body: bytes, at: int) -> dict[int, bytes]:
    """Return the values of a message's attributes, which begin at `at`, by their types."""
    found = {}
    while at + ATTRIBUTE.size <= len(body):
        length, kind = ATTRIBUTE.unpack_from(body, at)
        found[kind] = body[at + ATTRIBUTE.size : at + length]
        at += max(length + 3 & ~3, ATTRIBUTE.size)
    return found


def dump(kind: int, body: bytes, protocol: int = NETLINK_ROUTE) -> list[Message]:
    """Return a whole list. One that has changed while it was read may lack entries, and is read again."""
    for _ in range(_DUMPS):
        found = list(_exchange(kind, _DUMP, body, protocol))
        if not any(one.flags & _DUMP_INTERRUPTED for one in found):
            break
    return [one for one in found if one.kind != _NLMSG_DONE]


def _exchange(kind: int, flags: int, body: bytes, protocol: int = NETLINK_ROUTE) -> Iterator[Message]:
    """Send a request, and yield the kernel's answers until it reports the end."""
    request = _HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | flags, 1, 0) + body
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, protocol) as route:
        route.send(request)
        while True:
            # The kernel answers within `send`, and goes on with a dump within `recv`: there is nothing to wait for.
            for one in messages(route.recv(_DATAGRAM, socket.MSG_DONTWAIT)):
                if one.kind == _NLMSG_ERROR:
                    code = -struct.unpack_from("=i", one.body)[0]
                    if code:
                        raise OSError(code, os.strerror(code))
                    return
                yield one
                if one.kind == _NLMSG_DONE:
                    return
