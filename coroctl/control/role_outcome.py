"""Judge from corolistener's snapshots what has become of the master role after a change.

The outcome counts, whichever node the preflight has named: the forecast only says whether a switchover is worth waiting
for. Only `promote` requires one particular node, unless the operator has overridden the reason why that node cannot
take over. This module knows the daemon's snapshot format.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind

if TYPE_CHECKING:
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import NodeId
    from coroctl.sources.corolistener.client import Json

PATIENT_S = 10.0
"""If the address moves later than this, the preflight announces the move, but `missing` does not wait for it."""
_PASSING = frozenset({"starting", "leftovers", "holdoff", "backoff", "handed-over", "check-pending"})
"""What bars a node for seconds only."""
_ABOUT_THE_NODE = frozenset({"joined", "eligible", "configuration", "device", "replica"})
"""The checks that fail if the node cannot take over now."""


class RoleOutcome:
    """The master role since a change was requested. Call `take` before any other method."""

    def __init__(self, operation: OperationRequest, preflight: PreflightResult) -> None:
        self._action = operation.action
        self._preflight = preflight
        is_forced = any(check.name in _ABOUT_THE_NODE for check in preflight.failing(()))
        sets_only_priority = is_forced and preflight.gains != operation.node
        self._promotes = operation.action is ChangeKind.PROMOTE and not sets_only_priority
        self._intended = operation.node if self._promotes else preflight.gains
        self._snapshot: Json = {}
        self._former: NodeId | None = None
        """The master when the change was requested."""

    def take(self, snapshot: Json) -> None:
        if not self._snapshot:
            self._former = snapshot["mastership"]["master"]
        self._snapshot = snapshot

    def missing(self) -> str:
        """Return what the role still has to do; empty if it has come to rest, or moves too late to wait for it."""
        if self._promotes:
            return "" if self._master == self._intended else self._not_yet(self._row(self._intended))
        best = self._best()
        if self._master is None:
            if best is not None:
                return self._not_yet(best) if self._former is not None or self._preflight.may_move else ""
            return "" if self._intended is None else "no node is master yet"
        master = self._row(self._master)
        if master is None or not master["prio"] or master["suspended"]:
            return f"{self._name(self._master)} is still master"
        if best is None or best is master or self._is_new_master() or not self._moves_soon():
            return ""
        return self._not_yet(best)

    def failure(self) -> str:
        """Return why the intended master does not serve; empty if it still may, or if any other node would do."""
        if self._master == self._intended or self._intended is None or self._snapshot["mastership"]["lease"] is None:
            return ""  # Without a lease in sight, this node may be the one that is cut off.
        if self._master is None:
            return self._obstacle() if self._best() is None else ""
        if not self._promotes:
            return ""
        if why := self._obstacle():
            return why
        row, best = self._row(self._intended), self._best()
        if row is not None and self._is_new_master():  # A reason that passes may hide its failed promotion.
            return self._failed_promotion(row, "another node was elected")
        if row is not None and best is not None and best is not row and self._is_known(row):
            return f"{called(row)} could not take over ({called(best)} has a higher priority now)"
        return ""

    def steps(self, *, loaded: bool) -> list[str]:
        """Describe the present stage of the role's move. `loaded`: whether a node has loaded the change."""
        found, best = [], self._best()
        if loaded and self._master is not None and not self._is_new_master() and self.missing() and _lags(best):
            found.append(f"waiting for the replica on {called(best or {})} to catch up")
        if loaded and self._former is not None and self._master is None:
            found.append(f"{self._name(self._former)} has stepped down")
        if loaded and self._master != self._intended and self._is_left() and (why := self._obstacle()):
            found.append(why)
        if self._is_new_master():
            found.append(f"{self._name(self._master)} is master")
        return found

    @property
    def concerned(self) -> bool:
        """Whether the change was to decide who serves, or the master has changed anyway."""
        is_meant = self._action is ChangeKind.PROMOTE or self._preflight.may_move
        return is_meant or bool(self._snapshot and self._master != self._former)

    @property
    def _master(self) -> NodeId | None:
        master: NodeId | None = self._snapshot["mastership"]["master"]
        return master

    def _is_new_master(self) -> bool:
        """Whether a master has been elected since the request. It may be the former one, whose data is the newest."""
        lease = self._snapshot["mastership"]["lease"]
        later = lease is not None and 0 < self._preflight.seen.term < lease["term"]
        return self._master is not None and (self._master != self._former or later)

    def _is_left(self) -> bool:
        return self._master is None or self._is_new_master()

    def _moves_soon(self) -> bool:
        """Whether a master that could stay is expected to hand over to a better node."""
        if self._preflight.lacks_forecast:
            return not self._snapshot["configuration"]["failback"]
        return self._preflight.gains is not None and self._preflight.delay_s <= PATIENT_S

    def _best(self) -> Json | None:
        """Return the node with the highest priority of those that may be master, now or within seconds."""
        fit = (row for row in self._snapshot["nodes"] if row["prio"] and not row["suspended"] and self._is_fit(row))
        return max(fit, key=lambda row: (row["prio"], -row["nodeid"]), default=None)

    def _is_fit(self, row: Json) -> bool:
        """Whether the node reports no lasting obstacle. One that the change removes ends when the node learns of it."""
        return bool(row["may_be"] == "master" or row["barred"] in _PASSING | {"suspended", "prio-zero"})

    def _is_known(self, row: Json) -> bool:
        """Whether this node and that one have both loaded the change, so that the row is not about the former file."""
        files = (row["configuration"], self._snapshot["configuration"]["loaded"])
        return all(one and one["version"] > self._preflight.seen.version for one in files)

    def _obstacle(self) -> str:
        """Return why the intended master cannot serve; empty if nothing lasting prevents it."""
        row = self._row(self._intended)
        if row is None or (self._is_fit(row) and not (row["suspended"] and self._is_known(row))):
            return ""
        if row["may_be"] == "last_resort" and row["office"] == "holding":
            return ""
        if row["barred"] != "promotion-failed":
            return f"{called(row)} could not take over ({row['reason']})"
        return self._failed_promotion(row, row["reason"])

    def _failed_promotion(self, row: Json, otherwise: str) -> str:
        snapshot = self._snapshot
        alarms = snapshot["alarms"] if row["nodeid"] == snapshot["node"] else row["alarms"]
        why = next((one["detail"] for one in alarms if one["code"] == "PROMOTION"), "") or otherwise
        service = snapshot["mastership"]["service"]
        return f"{called(row)} could not take over ({why}){f'; there, see journalctl -u {service}' if service else ''}"

    def _not_yet(self, row: Json | None) -> str:
        if row is None:
            return f"{self._name(self._intended)} is not master yet"
        if _lags(row) and self._master is not None:
            return f"{called(row)} is not master yet (the switchover follows when its replica has caught up)"
        reason = f" ({row['reason']})" if row["reason"] else ""
        # L13 postpones a hand-over that follows too soon on the last one to that node.
        postponed = self._action is ChangeKind.PRIORITY and self._master is not None
        force = " --force failback" if self._snapshot["configuration"]["failback"] else ""
        hint = f"; coroctl promote {row['nodeid']}{force} switches over without this delay" if postponed else ""
        return f"{called(row)} is not master yet{reason}{hint}"

    def _row(self, node: NodeId | None) -> Json | None:
        return next((row for row in self._snapshot["nodes"] if row["nodeid"] == node), None)

    def _name(self, node: NodeId | None) -> str:
        return called(self._row(node) or {"name": "", "nodeid": node})


def _lags(row: Json | None) -> bool:
    """Whether the node is a standby whose copy of the service's data is not known to be current."""
    return bool(row and row.get("replica") and row["replica"]["lag_bytes"] != 0 and row["office"] != "holding")


def called(row: Json) -> str:
    return row["name"] or f"node {row['nodeid']}"
