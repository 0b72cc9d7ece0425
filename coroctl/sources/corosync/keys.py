"""Convert corosync's keys to the model's values, whether they come from the libraries or from corosync-cmapctl.

Keys that a reload can delete are read by name, as far as corosync's tools allow. A listing holds a reference to
its current key, which libqb drops with each deletion. After two reloads in a row, as when several nodes ask for one,
it continues from freed memory, and corosync can crash. Even the reload of an unchanged file deletes keys that corosync
has added itself: ``nodelist.local_node_pos``, and ``totem.interface.N.bindnetaddr`` the first time.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import starmap, zip_longest

from coroctl.model import Link, Node, NodeId, NodeStatus, Pause, Qdevice, Quorum

Value = int | float | str | bytes
CONFIGURED = "nodelist.node."
MEMBERS = "runtime.members."
SETTINGS = (
    "config.reload_error_message",
    "config.reload_status",
    "quorum.auto_tie_breaker_node",
    "quorum.device.model",
    "quorum.device.net.algorithm",
    "quorum.device.net.host",
    "quorum.device.net.port",
    "quorum.provider",
    "totem.cluster_name",
    "totem.transport",
)
"""All keys of ``config``, ``quorum`` and ``totem`` that are read. node.sh has the same list."""
NODE_SETTINGS = ("nodeid", "name", "prio", "witness", "quorum_votes", *(f"ring{link}_addr" for link in range(8)))
"""All keys of a node in the nodelist that are read."""
PAUSES = "stats.schedmiss."
TOTEM_TIMEOUT = "runtime.config.totem.token"
TOTEM_COUNTERS = ("mtt_rx_token", "operational_token_lost", "mcast_retx")
"""The statistics in a `Token`, in its order; corosync 3 has them below ``stats.srp.``."""


def nodes(configured: Mapping[str, Value], members: Mapping[str, Value]) -> tuple[Node, ...]:
    """Return the configured nodes and the members, by nodeid, from ``nodelist.node.*`` and ``runtime.members.*``."""
    seen = {NodeId(nodeid): keys for nodeid, keys in numbered(members, MEMBERS).items()}
    ids = {address: nodeid for nodeid, keys in seen.items() for address in _links(keys)[:1] if address}
    found: dict[NodeId, Node] = {}
    for keys in numbered(configured, CONFIGURED).values():
        nodeid = whole(keys.get("nodeid")) or ids.get(text(keys.get("ring0_addr")))
        if nodeid:
            found[NodeId(nodeid)] = _node(NodeId(nodeid), keys, seen.pop(NodeId(nodeid), None))
    others = {nodeid: _node(nodeid, {}, member) for nodeid, member in seen.items()}
    if found:  # corosync keeps the keys of a removed node until it restarts
        others = {nodeid: node for nodeid, node in others.items() if node.status is NodeStatus.JOINED}
    found.update(others)
    return tuple(found[nodeid] for nodeid in sorted(found))


def _node(nodeid: NodeId, conf: Mapping[str, Value], member: Mapping[str, Value] | None) -> Node:
    addresses = tuple(starmap(_address, zip_longest(_written(conf), _links(member or {}), fillvalue="")))
    status = NodeStatus.ABSENT if member is None else _status(text(member.get("status")))
    joins = whole((member or {}).get("join_count"))
    return Node(
        nodeid=nodeid,
        name=text(conf.get("name")),
        address=addresses[0] if addresses else "",
        status=status,
        prio=whole(conf.get("prio")),
        witness=conf.get("witness") == "on",
        votes=whole(conf.get("quorum_votes"), 1) if conf else None,
        addresses=addresses,
        config_version=whole((member or {}).get("config_version")),
        departures=0 if member is None else joins and joins - (status is NodeStatus.JOINED),
    )


def _address(written: str, reported: str) -> str:
    """Prefer the nodelist's address, unless it is a name: corosync goes on reporting that of an ID's first owner."""
    is_numeric = ":" in written or written.replace(".", "").isdecimal()
    return written if is_numeric else reported or written


def reload_error(keys: Mapping[str, Value]) -> str:
    """Return why corosync refused its last reload, from ``config.*``; empty if it did not.

    The status is a cs_error_t. Only corosync 3.1.9 and later have a message, and only for errors of knet.
    """
    status = whole(keys.get("config.reload_status"), 1)
    name = "CS_ERR_INVALID_PARAM" if status == 7 else f"error {status}"
    return "" if status == 1 else text(keys.get("config.reload_error_message")).strip() or name


def _status(word: str) -> NodeStatus:
    match word:
        case "joined":
            return NodeStatus.JOINED
        case "left":
            return NodeStatus.LEFT
        case _:
            return NodeStatus.UNKNOWN


def _written(conf: Mapping[str, Value]) -> tuple[str, ...]:
    """Return the node's ``ringN_addr`` values from ``ring0_addr`` up to its last link."""
    texts = [text(conf.get(f"ring{link}_addr")) for link in range(8)]
    while texts and not texts[-1]:
        texts.pop()
    return tuple(texts)


def _links(member: Mapping[str, Value]) -> tuple[str, ...]:
    """Return the addresses in ``r(0) ip(10.0.0.7) r(1) ip(10.1.0.7)``; empty for a link with ``no interface``."""
    parts = text(member.get("ip")).split("r(")[1:]
    return tuple(part.partition("ip(")[2].partition(")")[0] for part in parts)


def links(counters: Mapping[str, Value], ends: Mapping[int, tuple[str, str]]) -> tuple[Link, ...]:
    """Return a node's links from keys like ``linkN.latency_ave``; `ends` has (local, remote) addresses per link."""
    return tuple(
        Link(
            number=number,
            local=ends.get(number, ("", ""))[0],
            remote=ends.get(number, ("", ""))[1],
            enabled=True,
            connected=bool(whole(keys.get("connected"))),
            mtu=whole(keys.get("mtu")),
            latency_us=whole(keys.get("latency_ave")),
            ups=whole(keys.get("up_count")),
            downs=whole(keys.get("down_count")),
            pings=None if whole(keys.get("connected")) else whole(keys.get("rx_ping_packets")),
        )
        for number, keys in numbered(counters, "link").items()
        if whole(keys.get("enabled"))  # knet reports eight links, whether they are used or not
    )


def quorum_device(keys: Mapping[str, Value]) -> Qdevice:
    """Return the quorum device as ``quorum.device.*`` configures it; the caller adds its state."""
    host, port = text(keys.get("quorum.device.net.host")), whole(keys.get("quorum.device.net.port"), 5403)
    server = f"{host}:{port}" if host else ""
    model = text(keys.get("quorum.device.model"))
    algorithm = text(keys.get("quorum.device.net.algorithm")) or ("ffsplit" if model == "net" else "")
    return Qdevice(model, 0, False, False, registered=False, server=server, algorithm=algorithm)


def with_tie_breaker(quorum: Quorum, keys: Mapping[str, Value]) -> Quorum:
    """Return the votes with the node that auto_tie_breaker prefers, if that option is in force."""
    chosen = str(keys.get("quorum.auto_tie_breaker_node", "lowest"))
    return quorum._replace(tie_breaker=chosen) if "AutoTieBreaker" in quorum.flags else quorum


def pauses(keys: Mapping[str, Value]) -> tuple[Pause, ...]:
    """Return the times at which corosync was not scheduled, the last one first."""
    records = sorted(numbered(keys, PAUSES).items())
    found = ((whole(one.get("timestamp")), one.get("delay")) for _, one in records)
    return tuple(Pause(at / 1000, int(delay)) for at, delay in found if at and isinstance(delay, int | float))


def numbered(keys: Mapping[str, Value], prefix: str) -> dict[int, dict[str, Value]]:
    """Turn ``PREFIX<number>.<name>`` keys into number -> name -> value, sorted by number."""
    found: dict[int, dict[str, Value]] = {}
    for key, value in keys.items():
        number, _, name = key.removeprefix(prefix).partition(".")
        if key.startswith(prefix) and number.isdigit() and name:
            found.setdefault(int(number), {})[name] = value
    return dict(sorted(found.items()))


def text(value: Value | None) -> str:
    """Return the value if it is a string, else an empty string."""
    return value if isinstance(value, str) else ""


def whole(value: Value | None, default: int | None = None) -> int | None:
    """Return the value as a number, else `default`; corosync stores keys unknown to it, such as prio, as strings."""
    if isinstance(value, int):
        return value
    return int(value) if isinstance(value, str) and value.isascii() and value.isdigit() else default
