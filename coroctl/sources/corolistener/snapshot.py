"""Add roles and reasons from this node's corolistener to corosync's answer, or use its data if corosync denies access.

Whatever state the daemon is in, callers wait at most `ANSWER_S`. This module knows the daemon's snapshot format
(docs/control-sockets.md). ``coroctl -l`` uses it, so it must stay fast.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Mapping, Sequence
from itertools import zip_longest

from coroctl.control.client import Client, Denied, Json, NoDaemon, ProtocolError, Rejected, Silent, Stream
from coroctl.errors import CoroctlError
from coroctl.model import (
    Availability,
    Cause,
    Failure,
    Lease,
    Load,
    Mastership,
    MissingData,
    Node,
    NodeId,
    NodeStatus,
    Paused,
    Quorum,
    Reachability,
    Role,
    Snapshot,
    Source,
    Transition,
    Trouble,
    VmNotice,
    VmSummary,
    Wait,
)

ANSWER_S = 0.3
SILENT_S = 2.5
"""The daemon sends something every second; if nothing arrives for this long, it counts as frozen."""
RETRY_S = 1.0
SCHEMA = 1
TROUBLE = "corolistener"
"""Names the gap in a snapshot if a daemon exists but does not answer."""
ORIGINAL, ORIGINAL_ANSWER_S = "/usr/local/mgr5/sbin/corolistener", 0.4
_LETTERS = {"M": Role.MASTER, "S": Role.SLAVE}
_ROLES: dict[str, Role | None] = {"-": None, **{role.value: role for role in Role}}
_UNTOLD: Json = dict.fromkeys(("role", "heard_ms", "current", "skew_ms"), None) | {"reason": ""}


def with_daemon(snapshot: Snapshot, client: Client | None = None) -> Snapshot:
    """Add the daemon's data to the snapshot; if corosync denies access, return the daemon's own snapshot."""
    try:
        status = (client or Client()).snapshot(ANSWER_S)
    except CoroctlError as error:
        return without(snapshot, error)
    return combined(snapshot, status)


def with_roles(snapshot: Snapshot, client: Client | None = None) -> Snapshot:
    """Like `with_daemon`, but read only the roles."""
    if snapshot.availability is Availability.DENIED:
        return with_daemon(snapshot, client)
    try:
        status = (client or Client()).roles(ANSWER_S)
        nodes = tuple(node._replace(role=_ROLES[status.get(node.nodeid, "-")]) for node in snapshot.nodes)
    except KeyError as error:
        return without(snapshot, ProtocolError(f"corolistener tells a role that this coroctl does not know: {error}"))
    except CoroctlError as error:
        return without(snapshot, error)
    return snapshot._replace(nodes=nodes)


def combined(snapshot: Snapshot, status: Json) -> Snapshot:
    """Like `with_daemon`, with an answer that the daemon has already given."""
    try:
        if (schema := status["schema"]) != SCHEMA:
            told = f"corolistener's snapshots have schema {schema!r}, this coroctl knows {SCHEMA}"
            return without(snapshot, ProtocolError(told))
        if snapshot.availability is Availability.DENIED:
            return snapshot_of(status)
        return _merged(snapshot, status)
    except (KeyError, TypeError, ValueError, AttributeError):
        return without(snapshot, ProtocolError("corolistener's snapshot makes no sense to this coroctl"))


def without(snapshot: Snapshot, error: CoroctlError) -> Snapshot:
    """Return the snapshot without the daemon's data, with the reason; an original corolistener may know the roles."""
    bare = snapshot._replace(
        nodes=tuple(_with_role(node, _UNTOLD) for node in snapshot.nodes),
        gaps=_other_gaps(snapshot),
        mastership=None,
        vm_summary=None,
    )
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
        return snapshot._replace(gaps=(*snapshot.gaps, MissingData("roles", "no corolistener runs on this node")))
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


def _merged(snapshot: Snapshot, status: Json) -> Snapshot:
    """Combine both answers: membership and votes from corosync, roles from the daemon."""
    rows = {row["nodeid"]: row for row in status["nodes"]}
    nodes = tuple(_with_role(node, rows.get(node.nodeid, _UNTOLD)) for node in snapshot.nodes)
    return snapshot._replace(
        nodes=nodes,
        gaps=_other_gaps(snapshot),
        mastership=mastership_of(status),
        vm_summary=vm_summary_of(status.get("machines")),
    )


def _other_gaps(snapshot: Snapshot) -> tuple[MissingData, ...]:
    return tuple(gap for gap in snapshot.gaps if gap.what not in ("roles", TROUBLE))


def _with_role(node: Node, row: Json) -> Node:
    return node._replace(
        role=Role(row["role"]) if row["role"] else None,
        reason=row["reason"],
        cause=Cause(row["cause"]["code"], row["cause"]["fields"]) if row.get("cause") else None,
        heard_ms=row["heard_ms"],
        current=row["current"],
        skew_ms=row["skew_ms"],
        key=row.get("key", ""),
        fenced_at=row.get("fenced_at") if node.status is not NodeStatus.JOINED else None,
        alarms=_alarms(row.get("alarms", ())),
        can_vote=row.get("can_vote"),
        eligible=None if row.get("may_be") is None else row["may_be"] == "master",
        hears=_hears(row.get("hears")),
        config_sha256=(row.get("configuration") or {}).get("digest", ""),
        load=Load(**row["load"]) if row.get("load") else None,
    )


def _hears(status: list[Json] | None) -> tuple[Reachability, ...] | None:
    return None if status is None else tuple(Reachability(NodeId(one["node"]), one["ms"]) for one in status)


def snapshot_of(status: Json) -> Snapshot:
    """Return a snapshot from the daemon's data alone. Raises KeyError, TypeError or ValueError for malformed data."""
    corosync = status["corosync"]
    connected = corosync["connected"]
    votes = corosync["votes"]
    lost_s = (corosync["lost_ms"] or 0) / 1000
    return Snapshot(
        source=Source.DAEMON,
        availability=Availability.ANSWERED if connected else Availability.DOWN,
        reason="" if connected else f"corosync does not run on this node (corolistener lost it {lost_s:.0f} s ago)",
        cluster_name=status["cluster_name"],
        nodes=tuple(_node(row) for row in status["nodes"]),
        quorate=corosync["quorate"] if connected else None,
        local=NodeId(status["node"]),
        transport=corosync["transport"],
        quorum=_quorum(votes, quorate=corosync["quorate"]) if votes else None,
        gaps=(MissingData("links", "corosync lets only root ask for links, token and quorum device"),),
        mastership=mastership_of(status),
        vm_summary=vm_summary_of(status.get("machines")),
    )


def _node(row: Json) -> Node:
    addresses = tuple(row["addresses"])
    loaded = row["configuration"]
    plain = Node(
        nodeid=NodeId(row["nodeid"]),
        name=row["name"],
        address=addresses[0] if addresses else "",
        status=NodeStatus(row["status"]),
        prio=row["prio"],
        votes=row["votes"],
        addresses=addresses,
        config_version=loaded["version"] if loaded else None,
    )
    return _with_role(plain, row)


def _quorum(votes: Json, *, quorate: bool) -> Quorum:
    flags = ("Quorate",) if quorate else ()
    expected = votes["expected"]
    return Quorum(votes["present"], votes["needed"], expected, expected, flags, votes["ring_id"])


def _alarms(status: Iterable[Json]) -> tuple[Trouble, ...]:
    return tuple(
        Trouble(": ".join(filter(None, (one["alarm"], one["detail"]))), code=one.get("code", "")) for one in status
    )


def mastership_of(status: Json) -> Mastership:
    """Return who is master, the lease, the address, and the daemon's alarms and warnings."""
    said, safety, health, lease = (
        status["mastership"],
        status["safety"],
        status["health"],
        status["mastership"]["lease"],
    )
    return Mastership(
        master=said["master"] and NodeId(said["master"]),
        since=said["since"],
        lease=Lease(**{name: lease[name] for name in Lease._fields}) if lease else None,
        address=said["address"],
        device=said["device"],
        service=said["service"],
        dead_man=safety["dead_man"],
        warnings=troubles_of(safety["warnings"], safety.get("warning_codes")),
        alarms=_alarms(status["alarms"]),
        change=_change(status["change"]),
        transitions=tuple(
            Transition(**{name: one[name] for name in Transition._fields}) for one in status["transitions"]
        ),
        stalls=health["stalls"],
        longest_stall_ms=health["longest_stall_ms"],
        dropped=tuple(health["dropped"].items()),
    )


def _change(change: Json | None) -> str:
    if change is None:
        return ""
    words = [str(change[name]) for name in ("verb", "node", "value") if change[name]]
    # Without a node and a request, the lease holder made the change itself, because a file was edited by hand or a vote
    # must move.
    what = " ".join(words) if change["node"] or change["request"] else "a new configuration"
    return f"{what}, for {change['for_ms'] / 1000:.0f} s"


def troubles_of(texts: Sequence[str], codes: Iterable[str] | None) -> tuple[Trouble, ...]:
    """Join texts and codes. `codes` is None if the corolistener does not send any."""
    return tuple(Trouble(text, code=code) for text, code in zip_longest(texts, codes or (), fillvalue=""))


def vm_summary_of(summary: Json | None) -> VmSummary | None:
    """Return the summary as values. Raises KeyError, TypeError or ValueError if the JSON is not a summary."""
    if summary is None:
        return None
    return VmSummary(
        summary["managed"],
        tuple(
            Wait(
                NodeId(one["node"]),
                one["waits_for"],
                one["until_s"],
                one["why"] or "",
                by_hand=one.get("by_hand", False),
                code=one.get("code", ""),
            )
            for one in summary["recovery"]
        ),
        tuple(Failure(NodeId(one["node"]), one["why"], one["at"], one["machines"]) for one in summary["failures"]),
        tuple(
            Trouble(
                one["what"],
                one["about"],
                None if one["node"] is None else NodeId(one["node"]),
                one.get("code", ""),
            )
            for one in summary["alarms"]
        ),
        tuple(Paused(NodeId(one["node"]), one["machines"]) for one in summary.get("paused", ())),
        tuple(VmNotice(*(one[field] for field in VmNotice._fields)) for one in summary.get("notices", ())),
    )


class Listening:
    """The daemon's stream of snapshots, for a source with its own loop. No method waits for the daemon."""

    def __init__(self, client: Client | None = None) -> None:
        self._client = client or Client()
        self._stream: Stream | None = None
        self._latest: Json | None = None
        self._error: CoroctlError | None = None
        """Why there is no answer; None until the first one has come, or is overdue."""
        self._heard_at = 0.0
        self._next_try = 0.0

    def fds(self) -> list[int]:
        """Return the descriptor that becomes readable when `take` has something to read; none without a daemon."""
        return [self._stream.fileno()] if self._stream is not None else []

    def take(self) -> bool:
        """Read the stream, or try to connect; return whether the result of `apply` has changed."""
        now = time.monotonic()
        before = (self._latest, str(self._error))
        if self._stream is None and now >= self._next_try:
            self._connect(now)
        if self._stream is not None:
            self._read(self._stream, now)
        return before != (self._latest, str(self._error))

    def apply(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with the daemon's latest data, or with the reason why there is none."""
        if self._latest is not None:
            return combined(snapshot, self._latest)
        return snapshot if self._error is None else without(snapshot, self._error)

    def close(self) -> None:
        if self._stream is not None:
            self._stream.close()
            self._stream = None

    def _connect(self, now: float) -> None:
        self._next_try = now + RETRY_S
        try:
            self._stream = self._client.watch(ANSWER_S)
        except (NoDaemon, Denied, Silent) as error:
            self._latest, self._error = None, error
        else:
            self._heard_at = now

    def _read(self, stream: Stream, now: float) -> None:
        try:
            answers = stream.take()
        except (Silent, ProtocolError, Rejected) as error:
            self.close()
            self._latest, self._error = None, error
            return
        if answers:
            self._latest, self._heard_at = answers[-1], now
        elif now - self._heard_at >= SILENT_S:
            self._latest, self._error = None, Silent("corolistener does not answer: frozen or starved")
