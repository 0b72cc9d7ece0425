"""Read the past from this node's journal alone, where no corolistener answers."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Final

from coroctl.analysis.history.evidence.collect import short_name
from coroctl.analysis.history.evidence.live import blank
from coroctl.errors import CoroctlError
from coroctl.model import Node, NodeId, NodeStatus, label
from coroctl.sources.history.journal import local_lines
from coroctl.sources.history.read import Fetcher, read_story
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
    own = own_node(present)
    nodelist = present.nodes if own in present.nodes else (*present.nodes, own)
    files = [log.path for log in known_logs(conf) if log.name != "journal"]

    def fetch(wanted: Mapping[NodeId, float]) -> Fetched:
        return {**dict.fromkeys(wanted, NOT_ASKED), own.nodeid: local_lines(wanted[own.nodeid], files)}

    story = read_story(Fetcher(blank(nodelist), fetch, present=present), period_s, known)
    if problem := story.missing.get(label(own)):
        raise CoroctlError(f"cannot read this node's journal: {problem}")
    return story


def own_node(present: Snapshot) -> Node:
    """Return this node, by its host name if corosync is down. If the nodelist does not have it, its ID is 0."""
    host = short_name(socket.gethostname()) or "this node"
    by_name = next((node for node in present.nodes if short_name(node.name).lower() == host.lower()), None)
    return present.node(present.local) or by_name or Node(NodeId(0), host, "", NodeStatus.UNKNOWN)
