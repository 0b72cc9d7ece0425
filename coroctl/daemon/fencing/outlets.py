"""Finds nodes whose sections in fence_conf name the same outlet. Pure.

An agent is told nothing but its parameters. If they are the same for two nodes, "off" is true of one of them at most.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.daemon.fencing.fence_conf import Device
    from coroctl.model import NodeId

_FORMER_NAMES = {"port": "plug", "ipaddr": "ip", "login": "username"}
_SELECTS_NOTHING = re.compile(
    r"passw(or)?d(_script)?|delay|power_wait|retry_on|\w+_timeout|stonith_status_sleep|method|verbose\w*|quiet|debug\w*"
)
"""Parameters that say how a device is called, and not which one."""


def sharing(node: NodeId, devices: Mapping[NodeId, Device]) -> list[NodeId]:
    """Return the other nodes that have an outlet in common with this one."""
    own = _outlets(devices[node])
    return [other for other in sorted(devices) if other != node and own & _outlets(devices[other])]


def _outlets(device: Device) -> set[object]:
    """Return one value for each plug of the device: a node with two power supplies has ``plug = 1,2``."""
    spelled = ((key.replace("-", "_"), value.strip('"')) for key, value in device.parameters)
    given = {_FORMER_NAMES.get(key, key): value for key, value in spelled if not _SELECTS_NOTHING.fullmatch(key)}
    plugs = given.pop("plug", "").split(given.pop("plug_separator", "") or ",")
    return {(device.agent, frozenset(given.items()), plug.strip()) for plug in plugs}
