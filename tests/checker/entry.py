"""Opens sockets inside a node's network for the recorder, which stays outside.

A child of the recorder waits until the node has a network of its own, enters it, and sends back a socket for address
events and one for nftables events, which stay bound to that network, and the hardware addresses of its cables.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import socket
import sys
from typing import TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.lab import node
from coroctl.lab.host.run import until

if TYPE_CHECKING:
    from coroctl.lab.plan import NodePlan, Plan

NETLINK_NETFILTER = 12

_BOOT_S = 60
_ADDRESS_GROUPS = 0x10 | 0x100
"""The netlink groups that report changes of IPv4 and IPv6 addresses."""
_NFTABLES_GROUP = 1 << 6
_RECEIVE_BYTES = 8 << 20
_SO_RCVBUFFORCE = 33
_SIOCGIFHWADDR = 0x8927


def enter(plan: Plan, each: NodePlan, recorder: socket.socket) -> None:
    """Enter a node's network and send its sockets to the recorder: all that the child process does."""
    try:
        init = until(lambda: node.init_pid(plan, each), _BOOT_S, f"{each.name} to have a network", every_s=0.01)
    except LabError as error:
        sys.exit(str(error))  # the recorder sees the socket close
    network = os.open(f"/proc/{init}/ns/net", os.O_RDONLY)
    # os.setns is new in Python 3.12.
    if ctypes.CDLL(None, use_errno=True).setns(network, 0):
        sys.exit(f"the network of {each.name}: {os.strerror(ctypes.get_errno())}")
    first = "wan0" if each.witness else "eth0"
    _hand_over(recorder, [first, *(f"eth{k}" for k in range(1, len(plan.networks)))])


def _hand_over(recorder: socket.socket, cables: list[str]) -> None:
    with (
        _subscribed(socket.NETLINK_ROUTE, _ADDRESS_GROUPS) as addresses,
        _subscribed(NETLINK_NETFILTER, _NFTABLES_GROUP) as nftables,
    ):
        macs = until(lambda: _macs(addresses, cables), _BOOT_S, "the node to have its cables", every_s=0.005)
        socket.send_fds(recorder, [macs], [addresses.fileno(), nftables.fileno()])


def _subscribed(protocol: int, groups: int) -> socket.socket:
    """Return a socket that is subscribed before anything is requested, so that no event is missed."""
    opened = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
    opened.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _RECEIVE_BYTES)
    opened.bind((0, groups))
    return opened


def _macs(within: socket.socket, cables: list[str]) -> bytes | None:
    try:
        return b"".join(hardware_address(within, cable) for cable in cables)
    except OSError:
        return None


def hardware_address(within: socket.socket, interface: str) -> bytes:
    """Return the six bytes of an interface's hardware address, in the socket's network."""
    answer = fcntl.ioctl(within, _SIOCGIFHWADDR, interface.encode().ljust(40, b"\0"))
    return answer[18:24]
