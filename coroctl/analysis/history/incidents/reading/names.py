"""Learn from the logs which node has which node ID, for logs that come without a nodelist."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import TYPE_CHECKING, Final

from coroctl.model import NodeId

if TYPE_CHECKING:
    from coroctl.analysis.history.incidents.values import Clue, Evidence

_PEERS: Final = {"link-down": "node", "link-up": "node", "membership-left": "left"}
"""The fields in which a node never names itself."""
_NAMED_WITHIN_S: Final = 1.0


def node_ids(text: object) -> list[NodeId]:
    """Return the node IDs in a field such as ``1 2 3``."""
    return [NodeId(int(word)) for word in str(text).split() if word.isdecimal() and len(word) <= 10]


def learnt_names(evidence: Evidence) -> dict[NodeId, str]:
    """Return the nodelist, with every node whose ID follows from the logs."""
    names = dict(evidence.names)
    hosts = {clue.node for clue in evidence.clues} | {boot.node for boot in evidence.boots}
    if names and hosts <= set(names.values()):
        return names
    names = {**_named_by_managers(evidence.clues), **names}
    candidates, seen = _candidates(evidence.clues, hosts)
    for _ in hosts:
        for host in sorted(hosts - set(names.values())):
            if len(free := candidates[host] - names.keys()) == 1:
                names[free.pop()] = host
    numbers = {host: _number(host) for host in hosts | set(names.values())}
    if (
        len(set(numbers.values())) == len(numbers)
        and all(numbers[host] == node for node, host in names.items())
        and all(numbers[host] in candidates[host] for host in hosts if candidates[host])
    ):  # as far as the logs show, the nodes are numbered like their names
        names |= {NodeId(number): host for host, number in numbers.items() if number in seen}
    return names


def _number(host: str) -> int | None:
    found = re.search(r"\d{1,9}$", host)
    return int(found[0]) if found else None


def _candidates(clues: tuple[Clue, ...], hosts: set[str]) -> tuple[dict[str, set[NodeId]], set[NodeId]]:
    """Return the IDs that each host may have, and all IDs. A node is in each of its memberships, and never its peer."""
    always: dict[str, set[NodeId]] = {}
    peers: dict[str, set[NodeId]] = defaultdict(set)
    seen: set[NodeId] = set()
    for clue in clues:
        if clue.code in ("quorum-members", "members", "sample"):
            if members := set(node_ids(clue.fields.get("nodes"))):
                always[clue.node] = always.get(clue.node, members) & members
                seen |= members
        elif clue.code in _PEERS:
            named = node_ids(clue.fields.get("of" if clue.recorded else _PEERS[clue.code]))
            peers[clue.node].update(named)
            seen.update(named)
    return {host: always.get(host, set()) - peers[host] for host in hosts}, seen


def _named_by_managers(clues: tuple[Clue, ...]) -> dict[NodeId, str]:
    """Return the nodes that Pacemaker or Proxmox VE call by name when they are the only one that has left."""
    names: dict[NodeId, str] = {}
    left: dict[str, tuple[float, list[NodeId]]] = {}
    for clue in clues:
        if clue.code in ("membership-left", "membership-joined"):
            at, before = left.get(clue.node, (0.0, []))
            gone = node_ids(clue.fields.get("left"))
            left[clue.node] = (clue.at, [*before, *gone] if gone and clue.at - at < 60 else gone)
        elif clue.code.startswith("pcmk-node-") and (given := node_ids(clue.fields.get("nodeid"))):
            if name := short_name(clue.fields.get("node", "")):
                names[given[0]] = name
        elif name := _lost_name(clue):
            at, gone = left.get(clue.node, (0.0, []))
            within = _NAMED_WITHIN_S if clue.code == "pcmk-node-lost" else 20.0  # Proxmox VE looks every 10 s
            if len(gone) == 1 and 0 <= clue.at - at <= within:
                names.setdefault(gone[0], name)
    return {node: name for node, name in names.items() if node}


def _lost_name(clue: Clue) -> str:
    lost = clue.code == "pcmk-node-lost" or (clue.code == "pve-ha-node-state" and clue.fields.get("to") == "unknown")
    return short_name(clue.fields.get("node", "")) if lost else ""


def short_name(name: object) -> str:
    """Return a host name without its domain."""
    return str(name).partition(".")[0]
