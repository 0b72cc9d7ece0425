"""Tells people on every node which nodes are off because they were fenced. No decision depends on it. Pure.

The daemon that has fenced a node says so among the alarms of its heartbeats, until it hears that node again.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from coroctl.model import NodeId

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

CODE = "FENCED"
NODES_MAX = 6
"""More do not fit into the detail of an alarm."""
_ONE = re.compile(r"node (\d{1,10}) fenced at (\d{1,11})")
"""Nodes of earlier releases show the detail as it is."""


class FencedAt(NamedTuple):
    clock_us: int
    """This node's clock."""
    wall_s: int


def still_off(fenced: Mapping[NodeId, FencedAt], heard_at: Mapping[NodeId, int]) -> dict[NodeId, int]:
    """Return the wall clock time of each fence since which the node was not heard. `heard_at` has the present nodes."""
    return {node: at.wall_s for node, at in fenced.items() if node in heard_at and heard_at[node] < at.clock_us}


def as_alarms(fenced: Mapping[NodeId, int]) -> list[tuple[str, str]]:
    """Return code and detail for a heartbeat; nothing if no node is fenced."""
    detail = ", ".join(f"node {node} fenced at {at}" for node, at in sorted(fenced.items())[:NODES_MAX])
    return [(CODE, detail)] if detail else []


def from_alarms(alarms: Iterable[tuple[str, str]]) -> dict[NodeId, int]:
    """Return what `as_alarms` has written."""
    details = (detail for code, detail in alarms if code == CODE)
    return {NodeId(int(node)): int(at) for detail in details for node, at in _ONE.findall(detail)}
