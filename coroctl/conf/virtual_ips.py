"""Read and write the list of virtual IPs that the key cloud_ip holds."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import ip_address

from coroctl.model import VirtualIp as VirtualIp
from coroctl.words import quoted

MOST = 16
"""The most addresses in the list."""
_ITEM = re.compile(r"(?P<ip>[^/@]*)(?:/(?P<prefix>[^@]*))?(?:@(?P<device>.*))?", re.DOTALL)
_DEVICE = re.compile(r"[!-~]{1,15}")
_NOT_IN_A_DEVICE = frozenset('/:@"\\')


def items(text: str) -> list[str]:
    """Return the items of a list with commas or blanks between them."""
    return text.replace(",", " ").split()


def parse(text: str) -> tuple[VirtualIp, ...]:
    """Return the addresses that a value of cloud_ip lists. Raises ValueError, whose message names the bad item."""
    return tuple(map(parse_one, items(text)))


def parse_one(item: str) -> VirtualIp:
    """Return the value of ``ADDRESS[/PREFIX][@DEVICE]``. Raises ValueError, with a message for the operator."""
    parts = _ITEM.fullmatch(item)
    assert parts is not None
    ip, prefix, device = parts.groups()
    if "%" in ip:
        raise ValueError(f"{quoted(item)} has a zone; write the device after @")
    try:
        address = ip_address(ip)
    except ValueError:
        raise ValueError(f"{quoted(ip or item)} is not an IPv4 or IPv6 address") from None
    if prefix is not None and not (re.fullmatch("[0-9]{1,3}", prefix) and 1 <= int(prefix) <= address.max_prefixlen):
        raise ValueError(f"the prefix length of {quoted(item)} is not a number from 1 to {address.max_prefixlen}")
    if device is not None and (not _DEVICE.fullmatch(device) or set(device) & _NOT_IN_A_DEVICE):
        raise ValueError(f"{quoted(item)} has no valid device name after @")
    return VirtualIp(str(address), int(prefix or 0), device or "")


def usable(text: str | None) -> tuple[VirtualIp, ...]:
    """Return the valid items of a value, each address once. Lint reports the others."""
    found: dict[str, VirtualIp] = {}
    for item in items(text or ""):
        with suppress(ValueError):
            one = parse_one(item)
            found.setdefault(one.ip, one)
    return tuple(found.values())


def first_ip(text: str | None) -> str:
    """Return the first address, which recipes use; empty if there is none."""
    return next((one.ip for one in usable(text)), "")


def written(ips: Iterable[VirtualIp]) -> str:
    """Return the value for cloud_ip. It has no blanks, because Proxmox VE cannot parse a value with blanks."""
    return ",".join(map(str, ips))
