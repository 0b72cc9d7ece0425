"""Checks that one ballot means one entry (C2), for the simulator's checker and for the lab's."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from coroctl.decision.lease_types import Ballot, Entry


class Ballots:
    """The entries that were seen, by ballot. A ballot has several only if `concede` has allowed them."""

    def __init__(self) -> None:
        self._entries: dict[Ballot, list[Entry]] = {}

    def conflict(self, entry: Entry) -> str:
        """Record an entry. Return how it differs from the one known under its ballot; empty if it does not."""
        if not entry.ballot.term:  # No holder has proposed it: it is what the node's own file says.
            return ""
        known = self._entries.setdefault(entry.ballot, [entry])
        if entry in known:
            return ""
        fields = zip(entry._fields, entry, known[-1], strict=True)
        differences = "; ".join(f"{name} {own} instead of {first}" for name, own, first in fields if own != first)
        return f"another entry under ballot {','.join(map(str, entry.ballot))}: {differences}"

    def concede(self, entry: Entry) -> None:
        """Allow this entry beside those that its ballot has already."""
        self._entries.setdefault(entry.ballot, []).append(entry)
