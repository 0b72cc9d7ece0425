"""Describe the progress of a configuration change, as this node's corolistener reports it: stored, loaded, taken over.

If the stream of snapshots breaks, it is opened again; the change itself is not affected. This module knows the daemon's
snapshot format.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from coroctl.changes import KEEP_THE_FILE, ChangeKind
from coroctl.control.role_outcome import RoleOutcome, called
from coroctl.errors import CoroctlError
from coroctl.model import NodeId, NodeStatus
from coroctl.sources.corolistener.client import Client, Json, Stream

if TYPE_CHECKING:
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult

SETTLE_S = 60.0
"""How long to wait, once the change is in force, for every node's reload and for the address to move."""


class NodeReport(NamedTuple):
    """What a node has loaded at the end, as this node's corolistener knows it."""

    node: NodeId
    name: str
    loaded: str
    """For example ``8:1f2e3d4c``; empty if this node receives no heartbeats from the node."""
    current: bool
    """Whether the node has loaded the change's file or a newer one; if no change was made, the cluster's file."""
    role: str


class ConfigProgress:
    """The progress of a change, updated by `look`. Steps that happen while no daemon answers are missed."""

    settle_s = SETTLE_S
    failed = "failed"
    """The report's verdict if `failure` returns a reason."""

    def __init__(self, client: Client, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._client = client
        self._operation = operation
        self._preflight = preflight
        self._adopts = operation.action is ChangeKind.ADOPT
        """Whether one node takes over an existing file; every other change makes a new version."""
        self._keeps_file = operation.action in KEEP_THE_FILE
        self._version = preflight.seen.version + (0 if self._keeps_file else 1)
        self._stream: Stream | None = None
        self._snapshot: Json | None = None
        self._role = RoleOutcome(operation, preflight)
        self._lines: set[str] = set()
        self._connect()

    def close(self) -> None:
        if self._stream is not None:
            self._stream.close()
            self._stream = None

    def look(self, wait_s: float, other: int | None = None) -> list[str]:
        """Wait for a snapshot, or for the file descriptor `other`; return what is new, in words."""
        if self._stream is None:
            self._connect()
        fds = [fd for fd in (self._stream.fileno() if self._stream else None, other) if fd is not None]
        self._client.clock.wait(fds, wait_s)
        if self._stream is None:
            return []
        try:
            answers = self._stream.take()
        except CoroctlError:
            self.close()
            return []
        return [line for snapshot in answers for line in self._take(snapshot)]

    def missing(self) -> str:
        """Return what has not happened yet; empty if everything has."""
        if self._snapshot is None:
            return "this node's corolistener does not report the outcome"
        if self._preflight.removes_this_node:
            # The other nodes no longer talk to this one, which keeps its file.
            serves = self._snapshot["mastership"]["master"] == self._snapshot["node"]
            return f"{self._preflight.name} is still master" if serves else ""
        awaited = {row["nodeid"] for row in self._snapshot["nodes"] if self._is_awaited(row)}
        late = [
            node.name for node in self.nodes(made=True) if node.loaded and not node.current and node.node in awaited
        ]
        if late:
            return f"not loaded by {', '.join(late)}"
        if move := self._role.missing():
            return move
        action, row = self._operation.action, self._row(self._operation.node)
        # A suspended lease holder is shown as slave, because it holds the lease; its own reason is in `barred`.
        if action is ChangeKind.SUSPEND and row and row["role"] and "suspended" not in (row["role"], row["barred"]):
            return f"{called(row)} is not suspended yet"
        return ""

    def failure(self) -> str:
        """Return why the intended master does not serve; empty if it still may, or if any other node would do."""
        return "" if self._snapshot is None or self._preflight.removes_this_node else self._role.failure()

    def about_master(self) -> bool:
        return self._role.concerned

    def nodes(self, *, made: bool) -> tuple[NodeReport, ...]:
        """Return what each node has loaded now. `made`: whether the change was made."""
        if self._snapshot is None or (made and self._preflight.removes_this_node):
            return ()
        return tuple(self._report(row, made=made) for row in self._snapshot["nodes"])

    def _connect(self) -> None:
        try:
            self._stream = self._client.watch()
        except CoroctlError:
            self._stream = None

    def _take(self, snapshot: Json) -> list[str]:
        """Store the snapshot; return the lines that were not reported before."""
        self._snapshot = snapshot
        self._role.take(snapshot)
        found = [line for line in self._said(snapshot) if line not in self._lines]
        self._lines.update(found)
        return found

    def _said(self, snapshot: Json) -> Iterator[str]:
        rows = [row for row in snapshot["nodes"] if self._concerns(row) and not self._keeps_file]
        stored = [row["name"] for row in rows if not self._adopts and self._has(row, "staged", snapshot)]
        loaded = [row["name"] for row in rows if self._has(row, "configuration", snapshot)]
        # Name the file by its version only: it may come from another operator who was quicker.
        what = "the file" if self._adopts else f"version {self._version}"
        if stored and not loaded:
            yield f"{what} is stored by {', '.join(stored)}"
        if loaded:
            yield f"{what} is loaded by {', '.join(loaded)}"
        yield from self._role.steps(loaded=bool(loaded))

    def _has(self, row: Json, what: str, snapshot: Json) -> bool:
        found = row[what]
        if what == "staged" and row["nodeid"] == snapshot["node"]:
            found = snapshot["configuration"]["staged"]
        return bool(found) and self._reached(row, found)

    def _concerns(self, row: Json) -> bool:
        """Whether the change concerns the node: adopting concerns this node only, other changes all listed nodes."""
        assert self._snapshot is not None
        return row["nodeid"] == self._snapshot["node"] if self._adopts else row["prio"] is not None

    def _is_awaited(self, row: Json) -> bool:
        """Whether to wait until the node has loaded the file. A node that is no member loads it when it comes back."""
        may_be_member = NodeStatus(row["status"]) in (NodeStatus.JOINED, NodeStatus.UNKNOWN)
        return self._concerns(row) and (self._adopts or may_be_member)

    def _reached(self, row: Json, found: Json) -> bool:
        """Whether the file `found` is the one that the change made, or a newer one."""
        if not self._adopts:
            return bool(found["version"] >= self._version)
        assert self._snapshot is not None
        there = row["current"] is True or found["digest"] == self._preflight.seen.digest
        return there and self._snapshot["configuration"]["conflict"] is None

    def _report(self, row: Json, *, made: bool) -> NodeReport:
        loaded = row["configuration"]
        text = f"{loaded['version']}:{loaded['digest'][:8]}" if loaded else ""
        concerned = made and self._concerns(row)
        current = bool(loaded) and (self._reached(row, loaded) if concerned else row["current"] is True)
        return NodeReport(NodeId(row["nodeid"]), called(row), text, current, row["role"] or "-")

    def _row(self, node: NodeId | None) -> Json | None:
        rows = self._snapshot["nodes"] if self._snapshot else []
        return next((row for row in rows if row["nodeid"] == node), None)
