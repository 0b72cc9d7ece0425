"""Conclude from rounds of pings whether this node is cut off from one service network (S1 and S2 in lease.md)."""

from __future__ import annotations

from typing import NamedTuple

from coroctl.decision.settings import MS

ROUNDS = 4
PING_SILENCE_US = 1600 * MS
"""After so long without an answer, ping_target is unreachable."""


def round_us(heartbeat_us: int) -> int:
    """Return the length of a round. What another node has found out must arrive within one."""
    return max(400 * MS, heartbeat_us)


class Contact(NamedTuple):
    answered: int = 0
    """How many rounds in a row were answered, up to ROUNDS."""
    outdone: int = 0
    """How many rounds in a row were not, while another node reached the network."""
    cut_off: bool = False

    @property
    def reaches(self) -> bool:
        return self.answered == ROUNDS

    def after(self, *, answered: bool, another_reaches: bool) -> Contact:
        if answered:
            count = min(self.answered + 1, ROUNDS)
            return Contact(count, 0, self.cut_off and count < ROUNDS)
        count = self.outdone + 1 if another_reaches else 0
        return Contact(0, count, self.cut_off or count >= ROUNDS)
