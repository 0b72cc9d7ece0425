"""Carry out one change: run its preflight, send the request, follow its progress, and report the result.

The daemon completes the change even if no client follows it: a lost connection only ends the reports. The functions
block; the console calls them on a thread. This module knows the daemon's snapshot format, and prints nothing.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from typing import NamedTuple

from coroctl.changes import ABOUT_VMS
from coroctl.control.config_progress import ConfigProgress, NodeReport
from coroctl.control.operations import OperationRequest, check_force
from coroctl.control.preflight import FORECAST, FORECAST_S, PreflightResult, from_json
from coroctl.control.vm_progress import VmProgress
from coroctl.errors import CoroctlError
from coroctl.sources.corolistener.client import CONTROL, GROUPS, Client, Denied, Outcome, ProtocolError

EXIT_REFUSED = 4
"""The exit code of a command that has changed nothing."""
COPIED_S = 900.0
"""How long a live migration is followed while the VM is still being copied."""
LOOK_AGAIN_S = 0.5
ATTEMPTS = 3
"""How often a preflight is requested if its forecast is late. The daemon goes on computing it meanwhile."""


class Step(NamedTuple):
    at_s: float
    """Seconds since the change was requested."""
    text: str


class Report(NamedTuple):
    verdict: str
    """How the change has ended, with the reason in `why`.

    ok, refused, unknown; withdrawn: it was accepted, and has failed without changing anything; failed: it is in force,
    and the node that was to be master could not serve.
    """
    why: str
    missing: str
    """What had not happened within the time limit although the change was accepted; empty if everything had."""
    nodes: tuple[NodeReport, ...]
    took_s: float
    about_master: bool
    """Whether the change was to decide who serves."""

    @property
    def done(self) -> bool:
        return self.verdict == "ok" and not self.missing

    @property
    def sentence(self) -> str:
        """How the change has ended: done, unknown or FAILED, why, and who serves now, if it was about that."""
        master = next(
            (f"{node.name} serves" for node in self.nodes if node.role == "master"), "no reachable node is master"
        )
        now = f". Now {master}" if self.about_master else ""
        match self.verdict:
            case "ok" if self.missing:
                how = f"UNKNOWN: the change is in force, but after {self.took_s:.0f} s {self.missing}"
            case "ok":
                how = f"done after {self.took_s:.2f} s{self.why and f': {self.why}'}"
            case "refused" | "withdrawn":
                how = f"FAILED, and nothing was changed: {self.why}"
            case "failed":
                how = f"FAILED after {self.took_s:.1f} s: {self.why}"
            case _:
                how = f"UNKNOWN after {self.took_s:.0f} s: {self.why}"
        return f"{how}{now}"


class ChangeClient:
    """Carries out changes for an operator, through this node's corolistener."""

    def __init__(self, client: Client, asked_by: str = "") -> None:
        """`asked_by` is logged instead of the user's name."""
        self._client, self._asked_by = client, asked_by

    def preflight(self, operation: OperationRequest) -> PreflightResult:
        """Return what the change would do.

        Raises the client's errors, Denied with the group that may make changes, and ActionError for checks that cannot
        be forced.
        """
        now = self._client.clock.now
        try:
            for _ in range(ATTEMPTS):
                begin = now()
                found = from_json(self._client.preflight(operation.action.verb, operation.node, operation.arguments()))
                if not found.lacks_forecast or FORECAST in operation.force or now() < begin + FORECAST_S:
                    break
        except Denied:
            raise Denied(GROUPS[CONTROL]) from None
        except (KeyError, TypeError, ValueError):
            raise ProtocolError(
                "corolistener sent a preflight in a format that this coroctl does not support"
            ) from None
        check_force(found, operation.force)
        return found

    def carry_out(
        self, operation: OperationRequest, preflight: PreflightResult, on_step: Callable[[Step], object]
    ) -> Report:
        """Request the change and follow it; `on_step` is called with each step."""
        now = self._client.clock.now
        begin = now()

        def tell(lines: Iterable[str]) -> None:
            for line in lines:
                on_step(Step(now() - begin, line))

        # Create this before the request: it reports VMs by comparing them with their state before the change.
        progress = (
            VmProgress(self._client, operation)
            if operation.action in ABOUT_VMS
            else ConfigProgress(self._client, operation, preflight)
        )
        asked = iter(["requested"])  # told once, and only after it is sent: a stopped terminal must not hold it up

        def follow(answer: int) -> None:
            tell(asked)
            tell(progress.look(LOOK_AGAIN_S, answer))

        try:
            outcome = self._ask(operation, preflight, follow)
            tell(asked)
            tell(progress.look(0))
            made = outcome.verdict == "ok"
            missing = _settle(progress, tell, now) if made else ""
            if not made:
                progress.look(LOOK_AGAIN_S)
            took_s, moves = now() - begin, isinstance(progress, ConfigProgress) and progress.about_master()
            moves = moves and not (made and preflight.removes_this_node)  # this node cannot see who serves then
            if missing and (why := progress.failure()):
                return Report(progress.failed, why, "", progress.nodes(made=True), took_s, moves)
            return Report(outcome.verdict, outcome.why, missing, progress.nodes(made=made), took_s, moves)
        finally:
            progress.close()

    def _ask(
        self, operation: OperationRequest, preflight: PreflightResult, meanwhile: Callable[[int], object]
    ) -> Outcome:
        user, origin = claimed_origin()
        more = {**operation.arguments(), "force": sorted(operation.force)}
        try:
            return self._client.change(
                operation.action.verb,
                operation.node,
                preflight.seen,
                more,
                user=self._asked_by[:128] or user,
                origin=origin,
                meanwhile=meanwhile,
            )
        except CoroctlError as error:  # the client returns `unknown` if the request may have been taken
            return Outcome("refused", str(error))


def claimed_origin() -> tuple[str, str]:
    """Return the user and the remote address according to the environment; the daemon logs them as claimed."""
    user = os.environ.get("SUDO_USER") or os.environ.get("LOGNAME") or os.environ.get("USER") or ""
    return user[:128], (os.environ.get("SSH_CONNECTION") or "").partition(" ")[0][:128]


def _settle(
    progress: ConfigProgress | VmProgress, tell: Callable[[Iterable[str]], object], now: Callable[[], float]
) -> str:
    """Wait for the outcome of an accepted change; return what is missing when the time is up."""
    begun = now()
    end = begun + progress.settle_s
    while missing := progress.missing():
        if progress.failure() or (isinstance(progress, VmProgress) and progress.start_failed()):
            return missing
        if isinstance(progress, VmProgress) and progress.under_way():
            end = min(now() + progress.settle_s, begun + COPIED_S)
        left = end - now()
        if left <= 0:
            return missing
        tell(progress.look(min(left, LOOK_AGAIN_S)))
    return ""
