"""Run ``node prove``, which shows on a new node that it takes part in the cluster's changes."""

from __future__ import annotations

from coroctl.analysis.takeover import obstacles
from coroctl.catalogue.alarms.row import Takeover
from coroctl.changes import ChangeKind
from coroctl.control.change import ChangeClient
from coroctl.control.operations import OperationRequest
from coroctl.decision.config.requests import READ_ONLY
from coroctl.errors import CoroctlError
from coroctl.model import label
from coroctl.sources.corolistener.client import Client
from coroctl.sources.corolistener.snapshot import snapshot_of

WAIT_S = 60


def prove(client: Client) -> None:
    """Have every online node store a change. Raises CoroctlError with the last obstacle."""
    end = client.clock.now() + WAIT_S
    while True:
        try:
            return _store_change(client)
        except CoroctlError:
            if client.clock.now() > end:
                raise
        client.clock.wait([], 1)


def _store_change(client: Client) -> None:
    """Give this node the priority that it has. That succeeds only if all members store the new version (C3)."""
    snapshot = snapshot_of(client.snapshot())
    own = snapshot.node(snapshot.local) if snapshot.local else None
    if own is None:
        raise CoroctlError("corosync does not answer")
    change = OperationRequest(ChangeKind.PRIORITY, own.nodeid, 1 if own.prio is None else own.prio)
    preflight = ChangeClient(client).preflight(change)
    force = sorted({check.name for check in preflight.checks if not check.safety})
    if why := "; ".join(check.reason for check in preflight.failing(force)):
        raise CoroctlError(why)
    if absences := obstacles(snapshot, own, {Takeover.ABSENT}):
        raise CoroctlError(f"{label(own)}: {absences[0].text}")
    arguments = {**change.arguments(), "force": force}
    outcome = client.change(change.action.verb, own.nodeid, preflight.seen, arguments, user="coroctl node add")
    if outcome.verdict != "ok" and outcome.why != READ_ONLY:  # A witness may join the nodes of Proxmox VE.
        raise CoroctlError(outcome.why)
