"""Simulates a node's kernel as far as the virtual IP is concerned: the address, and the dead-man before it (L6).

As measured on nftables: a ticket element lives 100 ms; the transaction that deletes the ticket and sets the lease
element fails as a whole if the ticket has expired; elements expire by themselves, whatever is frozen. As measured on
addresses: a lifetime counts whole seconds, and the kernel removes the address 0.03 to 0.25 s after its end. Arguments
are durations on the node's clock; moments are stored in true time.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from coroctl.sim.clock import MS, SECOND, Clock, Timeline

TICKET_US = 100 * MS
SWEEP_US = (30 * MS, 250 * MS)
NEVER = 1 << 62


class Kernel:
    """The kernel of one boot. It calls `changed` when clients may get another answer from the address."""

    def __init__(
        self,
        timeline: Timeline,
        clock: Clock,
        random: Random,
        changed: Callable[[], None],
        *,
        nftables: bool = True,
    ) -> None:
        self.timeline = timeline
        self.clock = clock
        self.random = random
        self.changed = changed
        self.nftables = nftables
        self.address = False
        self.wanted = False
        """Whether the address was added and not deleted since. If only its lifetime ended, a new one creates it again.
        """
        self.gone_at = NEVER
        """When the address's lifetime removes it."""
        self.swept = True
        """Whether no check of the address's lifetime is on the timeline."""
        self.element = 0
        """When the lease element expires; 0 if there is none."""
        self.speaks_until = 0
        """When the last lease that let the address speak here ends."""
        self.dead_man = nftables
        """Whether the nftables table is in place. Without the table, nothing silences the address."""
        self.tickets: dict[int, int] = {}

    def speaks(self, now: int) -> bool:
        """Return whether clients get an answer from the address on this node."""
        return self.address and (self.element > now or not self.dead_man)

    # The dead-man

    def set_ticket(self, ticket: int) -> None:
        self.tickets[ticket] = self.timeline.now + self.clock.lasts(TICKET_US)

    def let_speak(self, ticket: int, remaining_us: int, *, checked: bool) -> bool:
        """Replace the ticket with the lease element, then renew the address. If the ticket has expired, do nothing."""
        now = self.timeline.now
        alive = (self.dead_man and self.tickets.pop(ticket, 0) > now) or not self.nftables
        if checked and not alive:
            return False
        self.speaks_until = now + self.clock.lasts(remaining_us)
        if self.nftables:
            self.element = self.speaks_until
            self.timeline.at(self.element, self.changed)
        if self.wanted:
            self.add_address(remaining_us)
        self.changed()
        return True

    def silence(self) -> None:
        """Delete the lease element and all tickets. Without nftables, remove the address: nothing else silences it."""
        self.element = 0
        self.tickets.clear()
        if not self.nftables:
            self.remove_address()

    def restore(self) -> None:
        """Create the table again. It silences the address."""
        self.dead_man = self.nftables

    # The address

    def add_address(self, lifetime_us: int) -> None:
        """Add the address, or renew its lifetime: at least `lifetime_us`, rounded up to whole seconds."""
        seconds = -(-lifetime_us // SECOND)
        self.address = self.wanted = True
        self.gone_at = self.timeline.now + self.clock.lasts(seconds * SECOND) + self.random.randint(*SWEEP_US)
        self.watch()

    def remove_address(self) -> None:
        self.address = self.wanted = False
        self.gone_at = NEVER

    def watch(self) -> None:
        """Schedule a check for the moment when the address's lifetime may be over."""
        if self.swept:
            self.swept = False
            self.timeline.at(self.gone_at, self.sweep)

    def sweep(self) -> None:
        """Remove the address if its lifetime is over."""
        self.swept = True
        if self.gone_at > self.timeline.now:
            if self.gone_at != NEVER:
                self.watch()
            return
        self.address = False
        self.gone_at = NEVER
        self.changed()
