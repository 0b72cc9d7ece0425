"""Defer a request to stop, such as Ctrl-C, while stopping could leave the cluster without a service.

The work says when that is. The command line and the console only pass the requests on (docs/internals/planned-work.md).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, runtime_checkable

from coroctl.control.take_back import may_take_back

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.control.access.interface import Changes
    from coroctl.control.change import Step
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult


class Interrupted(Exception):
    """The work ends here, because it was asked to stop."""


class Interruption:
    """The request to stop one piece of work.

    It has no lock, since signal handlers call it. Instead, the caller of `request` and the work each set their own flag
    before they read the other's. So either the request waits for the handover, or the handover does not begin.
    """

    def __init__(self, awaited: str = "the switchover has ended") -> None:
        self.awaited = awaited
        """What a deferred request waits for, as a clause."""
        self.is_requested = False
        self.was_deferred = False
        self._is_deferring = False

    def request(self) -> bool:
        """Ask the work to stop, from any thread. Return True if the caller must wait for its report."""
        self.is_requested = True
        if self._is_deferring:
            self.was_deferred = True
        return self.was_deferred  # A second Ctrl-C must not cut off the report either.

    def defer(self) -> None:
        """Make requests wait until `allow`. The work must then look at `is_requested` before it changes anything."""
        self._is_deferring = True

    def allow(self) -> None:
        self._is_deferring = False

    def check(self) -> None:
        """Raise Interrupted if the work is to stop now."""
        if self.is_requested and not self._is_deferring:
            raise Interrupted

    def guard_output(self, on_step: Callable[[Step], object]) -> Callable[[Step], None]:
        """Return `on_step`, but with the loss of the terminal (EIO) or of a pipe (EPIPE) as a request to stop."""

        def tell(step: Step) -> None:
            try:
                on_step(step)
            except OSError:
                if not self.request():
                    raise

        return tell


@runtime_checkable
class Interruptible(Protocol):
    """A sequence of changes, which decides for itself when it may be stopped."""

    interruption: Interruption


def interruption_of(changes: Changes, operation: OperationRequest, preflight: PreflightResult) -> Interruption:
    """Return what takes the requests to stop a change that is about to be carried out."""
    if isinstance(changes, Interruptible):
        return changes.interruption
    interruption = Interruption()
    if may_take_back(operation, preflight):
        interruption.defer()
    return interruption
