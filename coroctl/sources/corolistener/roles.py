"""Add only the roles to corosync's answer, and say why corolistener's data is missing.

``coroctl -l`` uses this module, so it reads no JSON.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

from coroctl.errors import CoroctlError
from coroctl.model import FROM_COROSYNC, Availability, MissingData, Node, NodeId, Role, Snapshot
from coroctl.sources.corolistener.client import Client, NoDaemon, ProtocolError

ANSWER_S = 0.3
TROUBLE = "corolistener"
"""Names the gap in a snapshot if a daemon exists but does not answer."""
ORIGINAL, ORIGINAL_ANSWER_S = "/usr/local/mgr5/sbin/corolistener", 0.4
_LETTERS = {"M": Role.MASTER, "S": Role.SLAVE}
_ROLES: dict[str, Role | None] = {"-": None, **{role.value: role for role in Role}}


def with_roles(snapshot: Snapshot, client: Client | None = None) -> Snapshot:
    """Add the daemon's roles to the snapshot, within `ANSWER_S`."""
    try:
        status = (client or Client()).roles(ANSWER_S)
        nodes = tuple(node._replace(role=_ROLES[status.get(node.nodeid, "-")]) for node in snapshot.nodes)
    except KeyError as error:
        return without(snapshot, ProtocolError(f"corolistener reports an unknown role: {error}"))
    except CoroctlError as error:
        return without(snapshot, error)
    return snapshot._replace(nodes=nodes)


def merged(snapshot: Snapshot, reported: Mapping[NodeId, Node]) -> Snapshot:
    """Return corosync's part of the snapshot, with corolistener's fields of the nodes that are `reported`."""
    nodes = []
    for node in snapshot.nodes:
        own = {field: getattr(node, field) for field in FROM_COROSYNC}
        nodes.append(reported[node.nodeid]._replace(**own) if node.nodeid in reported else Node(**own))
    gaps = tuple(gap for gap in snapshot.gaps if gap.what not in ("roles", TROUBLE))
    return snapshot._replace(nodes=tuple(nodes), gaps=gaps, mastership=None, vm_summary=None)


def without(snapshot: Snapshot, error: CoroctlError) -> Snapshot:
    """Return the snapshot without the daemon's data, with the reason; an original corolistener may know the roles."""
    bare = merged(snapshot, {})
    if snapshot.availability is Availability.DENIED:
        return bare._replace(reason=f"{snapshot.reason}; {error}")
    if isinstance(error, NoDaemon):
        if snapshot.availability is not Availability.ANSWERED:
            return bare
        return with_original_roles(bare)
    return bare._replace(gaps=(*bare.gaps, MissingData(TROUBLE, str(error))))


def with_original_roles(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with the original corolistener's roles; if it is not installed, with a gap that says so.

    The output of its ``-l`` is all that it offers.
    """
    if not os.access(ORIGINAL, os.X_OK):
        return snapshot._replace(gaps=(*snapshot.gaps, MissingData("roles", str(NoDaemon()))))
    from coroctl.sources.run_command import ProgramFailed, output

    try:
        roles = read_roles(output([ORIGINAL, "-l"], ORIGINAL_ANSWER_S))
    except ProgramFailed as error:
        return snapshot._replace(gaps=(*snapshot.gaps, MissingData("roles", str(error))))
    if not roles:
        gap = MissingData("corolistener", "corolistener -l lists no master and no slave")
        return snapshot._replace(gaps=(*snapshot.gaps, gap))
    return snapshot._replace(nodes=tuple(node._replace(role=roles.get(node.nodeid)) for node in snapshot.nodes))


def read_roles(listing: str) -> Mapping[NodeId, Role]:
    """Read roles from ``corolistener -l``: the id comes first, M or S last but one; the address may be missing."""
    rows = (line.split() for line in listing.splitlines())
    return {
        NodeId(int(row[0])): _LETTERS[row[-2]]
        for row in rows
        if len(row) >= 4 and row[0].isdigit() and row[-2] in _LETTERS
    }
