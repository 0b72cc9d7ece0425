"""Read the past from this node's journal alone, where no corolistener answers."""

from __future__ import annotations

import socket
import time
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.evidence.collect import short_name
from coroctl.analysis.history.evidence.live import blank, read_logs
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past
from coroctl.errors import CoroctlError
from coroctl.model import Node, NodeId, NodeStatus
from coroctl.sources.history.journal import local_lines
from coroctl.sources.history.read import reusable
from coroctl.sources.logs.known_logs import known_logs

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.analysis.history.evidence.live import Fetched
    from coroctl.analysis.history.values import Story
    from coroctl.model import Snapshot

NOT_ASKED: Final = "only this node's journal was read"


def read_own_story(period_s: float, known: Story | None, present: Snapshot, conf: str) -> Story:
    """Return the last `period_s` seconds as this node has logged them. Raises CoroctlError if it cannot read that."""
    if not present.nodes:
        raise CoroctlError(present.reason or "this host is not a node of a cluster")
    known, until, own = reusable(known, period_s), time.time(), own_node(present)
    nodelist = present.nodes if own in present.nodes else (*present.nodes, own)
    files = [log.path for log in known_logs(conf) if log.name != "journal"]

    def fetch(wanted: Mapping[NodeId, float]) -> Fetched:
        return {**dict.fromkeys(wanted, NOT_ASKED), own.nodeid: local_lines(wanted[own.nodeid], files)}

    logs = read_logs(blank(nodelist, until - period_s, until), fetch, known.logs if known else None)
    if problem := logs.missing.get(logs.names[own.nodeid]):
        raise CoroctlError(f"cannot read this node's journal: {problem}")
    names = {node: name for node, name in logs.names.items() if node}
    records = tuple(one for one in (known.past.records if known else ()) if one.node != own.nodeid)
    return story_of(Past(records, names, logs.since, until), logs, present)


def own_node(present: Snapshot) -> Node:
    """Return this node, by its host name if corosync is down. If the nodelist does not have it, its ID is 0."""
    host = short_name(socket.gethostname()) or "this node"
    by_name = next((node for node in present.nodes if short_name(node.name).lower() == host.lower()), None)
    return present.node(present.local) or by_name or Node(NodeId(0), host, "", NodeStatus.UNKNOWN)
