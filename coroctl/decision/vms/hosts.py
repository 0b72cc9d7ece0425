"""Chooses the host for a VM. Recovery, maintenance and forecasts all decide by `best_host`. Pure."""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.vms.types import LACKS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.decision.vms.types import VmStatus
    from coroctl.model import NodeId

LACKS_MAX = 128
"""A heartbeat names at most this many VMs that its sender could not start. A full list stands for all VMs."""


class Offer(NamedTuple):
    """What a node that accepts VMs has to offer for one of them."""

    node: NodeId
    free_mib: int
    is_lacking: bool = False
    """The node lacks something that the VM needs, or could not find out."""
    is_busy: bool = False
    """The node cannot take the VM at this moment, but will soon."""


def best_host(offers: Iterable[Offer], memory_mib: int | None, *, last_resort: bool = False) -> NodeId | None:
    """Return the node with the most free memory among those that can start the VM; None if there is none now.

    `memory_mib` is None for a VM that stays off. With `last_resort`, as in a recovery, a node that lacks something is
    chosen if no other fits, because the VM is down anyway and the check may be wrong.
    """
    fitting = [offer for offer in offers if memory_mib is None or offer.free_mib >= memory_mib]
    suitable = [offer for offer in fitting if not offer.is_lacking]
    if last_resort and not suitable:
        suitable = fitting
    available = [offer for offer in suitable if not offer.is_busy]
    if not available:
        return None
    return max(available, key=lambda offer: (offer.free_mib, -offer.node)).node


def digests(names: Iterable[str]) -> tuple[int, ...]:
    """Return the value of `VmStatus.lacks` for these VMs. Their names would not fit into a heartbeat."""
    return tuple(sorted(set(map(_digest, names))))[:LACKS_MAX]


def lacks(vm_status: VmStatus, name: str) -> bool:
    """Return True if the node with this status says that it could not start the VM."""
    if len(vm_status.lacks) >= LACKS_MAX or (vm_status.lacks and _digest(name) in vm_status.lacks):
        return True
    return any(notice.name == name and notice.text.startswith(LACKS) for notice in vm_status.notices)


def _digest(name: str) -> int:
    return zlib.crc32(name.encode("utf-8", "replace"))
