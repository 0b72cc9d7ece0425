"""Define the interface of every live source: it publishes updates as they happen. Imports no source and no screen."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple, Protocol

if TYPE_CHECKING:
    from coroctl.analysis.history.snapshot_diff import Observation
    from coroctl.model import Snapshot


class Update(NamedTuple):
    """A snapshot, and the time at which it was true."""

    snapshot: Snapshot
    at: float
    """When the source last answered, as time.monotonic() seconds. The age of the data counts from here."""
    notes: tuple[Observation, ...] = ()
    """Events that the source itself reports, in addition to those found by comparing two snapshots."""


class Feed(Protocol):
    """A live source. It works on its own thread and never blocks its user."""

    def start(self, publish: Callable[[Update], object]) -> None:
        """Start; ``publish`` is called on the source's thread, after every change and at least every few seconds."""

    def stop(self) -> None:
        """Stop, and return at once, even if a call into a frozen corosync still hangs."""

    def latest(self) -> Update | None:
        """Return the present state, which also shows if the source stopped answering; None before the first answer."""
