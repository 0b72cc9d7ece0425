"""Describe the progress of a configuration change, as a corolistener reports it: stored, loaded, taken over."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from coroctl.changes import KEEP_THE_FILE, OF_A_PAUSE, ChangeKind
from coroctl.control.preflight import PORT
from coroctl.control.role_outcome import RoleOutcome
from coroctl.model import NodeId, NodeStatus, Role, label

if TYPE_CHECKING:
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import Node, Snapshot
    from coroctl.sources.corolistener.snapshot import DaemonStatus

SETTLE_S = 60.0
"""How long to wait, once the change is in force, for every node's reload and for the address to move."""
_MAY_BE_MEMBER = (NodeStatus.JOINED, NodeStatus.UNKNOWN)
"""A node that is no member is not waited for: it loads the file when it comes back."""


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
    """The progress of a change, updated by `take`."""

    settle_s = SETTLE_S
    failed = "failed"
    """The report's verdict if `failure` returns a reason."""

    def __init__(self, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._operation = operation
        self._preflight = preflight
        self._adopts = operation.action is ChangeKind.ADOPT
        """Whether one node takes over an existing file; every other change makes a new version."""
        self._readmits = any(check.name == PORT for check in preflight.checks)
        self._keeps_file = operation.action in KEEP_THE_FILE or self._readmits
        self._version = preflight.seen.version + (0 if self._keeps_file else 1)
        self._role: RoleOutcome | None = None
        """It has the latest status; None until the daemon has sent one."""
        self._lines: set[str] = set()

    def take(self, status: DaemonStatus) -> list[str]:
        """Return what is new in the status, in words."""
        self._role = self._role or RoleOutcome(self._operation, self._preflight, status)
        self._role.take(status)
        found = [line for line in self._said(self._role) if line not in self._lines]
        self._lines.update(found)
        return found

    def missing(self) -> str:
        """Return what has not happened yet; empty if everything has."""
        if self._role is None:
            return "this node's corolistener does not report the outcome"
        status = self._role.status
        snapshot = status.snapshot
        if self._operation.action in OF_A_PAUSE:
            is_paused = snapshot.mastership is not None and snapshot.mastership.pause is not None
            is_wanted = self._operation.action is ChangeKind.PAUSE
            return "" if is_paused == is_wanted else "the master does not report it"
        if self._preflight.removes_this_node:
            # The other nodes no longer talk to this one, which keeps its file.
            return f"{self._preflight.name} is still master" if snapshot.master == snapshot.local else ""
        awaited = (node for node in self._concerned(snapshot) if self._adopts or node.status in _MAY_BE_MEMBER)
        if late := [label(node) for node in awaited if node.config_sha256 and not self._has_loaded(node, status)]:
            return f"not loaded by {', '.join(late)}"
        if self._readmits and (node := snapshot.node(self._operation.node)) and node.storage_fenced:
            return f"{label(node)} is still out of service"
        if move := self._role.missing():
            return move
        node = snapshot.node(self._operation.node) if self._operation.action is ChangeKind.SUSPEND else None
        # A suspended lease holder is shown as slave, because it holds the lease; its own reason is in `barred`.
        if node and node.role not in (None, Role.SUSPENDED) and node.barred != "suspended":
            return f"{label(node)} is not suspended yet"
        return ""

    def failure(self) -> str:
        """Return why the intended master does not serve; empty if it still may, or if any other node would do."""
        return "" if self._role is None or self._preflight.removes_this_node else self._role.failure()

    def unreleased_disk(self) -> str:
        """Return why the handover is stuck on the former master's disk; empty if it is not."""
        return "" if self._role is None else self._role.unreleased_disk()

    def vacancy_s(self) -> float:
        """Return how long the change may take because the role is being handed over; 0 while a master serves."""
        if self._role is None or (self._role.status.snapshot.master is not None and not self._role.is_stopping):
            return 0.0
        return self._role.handover.limit_s

    def awaits_answer(self) -> bool:
        return self._role is not None and self._role.awaits_answer()

    def about_master(self) -> bool:
        """Whether the change was to decide who serves, or the master has changed anyway; not while it stops."""
        if self._role is not None and self._role.is_stopping:
            return False
        is_meant = self._operation.action is ChangeKind.PROMOTE or self._preflight.may_move
        return is_meant or (self._role is not None and self._role.has_moved)

    def nodes(self, *, made: bool) -> tuple[NodeReport, ...]:
        """Return what each node has loaded now. `made`: whether the change was made."""
        if self._operation.action in OF_A_PAUSE:
            return ()
        if self._role is None or (made and self._preflight.removes_this_node):
            return ()
        status = self._role.status
        concerned = {node.nodeid for node in self._concerned(status.snapshot) if made}
        return tuple(
            NodeReport(
                node.nodeid,
                label(node),
                f"{node.config_version}:{node.config_sha256[:8]}" if node.config_sha256 else "",
                self._has_loaded(node, status) if node.nodeid in concerned else node.current is True,
                node.role.value if node.role else "-",
            )
            for node in status.snapshot.nodes
        )

    def _said(self, role: RoleOutcome) -> Iterator[str]:
        status = role.status
        nodes = [] if self._keeps_file else self._concerned(status.snapshot)
        stored = [label(node) for node in nodes if status.staged.get(node.nodeid, 0) >= self._version]
        loaded = [label(node) for node in nodes if self._has_loaded(node, status)]
        # Name the file by its version only: it may come from another operator who was quicker.
        what = "the file" if self._adopts else f"version {self._version}"
        if loaded:
            yield f"{what} is loaded by {', '.join(loaded)}"
        elif stored and not self._adopts:
            yield f"{what} is stored by {', '.join(stored)}"
        yield from role.steps(loaded=bool(loaded))

    def _concerned(self, snapshot: Snapshot) -> list[Node]:
        """Return the nodes that the change concerns: for adopting only this one, otherwise all that are listed."""
        if self._adopts:
            return [node for node in snapshot.nodes if node.nodeid == snapshot.local]
        return [node for node in snapshot.nodes if node.prio is not None]

    def _has_loaded(self, node: Node, status: DaemonStatus) -> bool:
        """Whether the node has loaded the file that the change made, or a newer one."""
        if not self._adopts:
            return node.config_version is not None and node.config_version >= self._version
        return (node.current is True or node.config_sha256 == self._preflight.seen.digest) and not status.has_conflict
