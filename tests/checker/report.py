"""What the checker saw in a window of time, as one value: which promises were broken, how precisely that is known, and
the proof that the run's fault took effect. Pure functions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from tests.checker import histories
from tests.checker.excuse import own_us
from tests.checker.intervals import Interval, Overlap, intersect, overlaps, subtract
from tests.checker.records import Blind, View
from tests.safety import must_hold

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from tests.checker.histories import Silence
    from tests.checker.records import Records


_SHOWN = 12
_JUST_US = 100_000
_STILL_S = 1


class Twice(NamedTuple):
    """A VM ran on two nodes at once."""

    vm: str
    overlap: Overlap

    def __str__(self) -> str:
        return f"{self.vm} ran on {self.overlap}"


class Report(NamedTuple):
    """What the checker saw in one window of time."""

    window: Interval
    holders: tuple[Overlap, ...]
    """P1: two nodes had a virtual IP, the same or not, and a dead-man that let them speak."""
    speakers: tuple[Overlap, ...]
    """P1: two hardware addresses spoke for one virtual IP, as seen by the probe."""
    services: tuple[Overlap, ...]
    """P1b: two nodes had processes of the service, outside of what was excused."""
    excused: tuple[Overlap, ...]
    """P1b: two nodes had processes of the service while a whole node was frozen, which only fencing covers."""
    mounts: tuple[Overlap, ...]
    """Two nodes had the shared disk mounted. Nothing excuses that."""
    terms: tuple[str, ...]
    """P8: leases whose terms do not rise. C2: entries that differ under one ballot."""
    vms: tuple[Twice, ...]
    """P2: a VM wrote on two nodes."""
    silences: tuple[Silence, ...]
    """Of each virtual IP."""
    starved: tuple[Interval, ...]
    """When processes of the nodes waited for a processor."""
    answered: tuple[str, ...]
    """The nodes that answered a client for the first virtual IP, in order, from the last one before the window."""
    period_us: int
    """The time between two requests of the probe."""
    late_us: int
    """The recorder's greatest delay: overlaps are known to this precision, silences to this plus the period."""
    blind: tuple[str, ...]
    """Nodes of which messages were lost: the run proves nothing about them."""
    proofs: tuple[str, ...] = ()

    @property
    def broken(self) -> tuple[str, ...]:
        """Every broken promise, except P5, whose bound the test sets."""
        return (
            *(f"P1: {each} hold the address" for each in self.holders),
            *(f"P1: {each} answer for {each.about}" for each in self.speakers),
            *(f"P1b: {each} run the manager" for each in self.services),
            *(f"{each} have the shared disk mounted" for each in self.mounts),
            *self.terms,
            *(f"P2: {each}" for each in self.vms),
        )

    @property
    def violations(self) -> tuple[str, ...]:
        """Every broken promise, and every reason why the run proves nothing."""
        return (*self.broken, *(f"messages about {node} were lost" for node in self.blind), *self._stood_still())

    def must_be_safe(self) -> None:
        """Raise SafetyViolation, with the whole report, if a promise is broken."""
        must_hold(not self.broken, f"{'; '.join(self.broken)}\n{self}")

    def must_be_clean(self) -> None:
        """As `must_be_safe`, and fail if the run proves nothing."""
        self.must_be_safe()
        assert not self.violations, f"{'; '.join(self.violations)}\n{self}"

    def must_be_silent_at_most(self, silence_ms: float) -> None:
        known_to = (self.late_us + self.period_us) / 1e3
        assert self.own_silence_ms <= silence_ms + known_to, f"silent for more than {silence_ms:g} ms\n{self}"

    def _stood_still(self) -> tuple[str, ...]:
        """Return a message if the recorder stood still for long: a host that is paused stops its checker, too."""
        late = self.late_us / 1e6
        return (f"the recorder stood still for {late:.1f} s and missed what was shorter",) if late > _STILL_S else ()

    @property
    def overlap_us(self) -> int:
        """How long the address overlapped: the sum of `holders` and `speakers`."""
        return sum(each.interval.length_us for each in (*self.holders, *self.speakers))

    @property
    def longest(self) -> Silence | None:
        return max(self.silences, key=lambda silence: silence.interval.length_us, default=None)

    @property
    def silence_ms(self) -> float:
        """The longest time without an answer; 0 if none was longer than two and a half periods of the probe."""
        return self.longest.interval.length_us / 1e3 if self.longest else 0.0

    @property
    def own_silence_ms(self) -> float:
        """The longest time without an answer, less what a busy host excuses (excuse.py). Tests judge this one."""
        return max((own_us(each.interval, self.starved) / 1e3 for each in self.silences), default=0.0)

    def _who(self) -> str:
        shown = self.answered[:_SHOWN]
        return " -> ".join(shown) + (" -> ..." if len(self.answered) > _SHOWN else "") or "nobody"

    def __str__(self) -> str:
        resolution = f"resolution {self.late_us / 1e3:.1f} ms, probe every {self.period_us / 1e3:g} ms"
        lines = [
            f"overlap {self.overlap_us / 1e3:g} ms, silence {self.longest or '0 ms'}, {resolution}",
            f"less what waiting for a processor excuses: silence {self.own_silence_ms:.1f} ms",
            f"answered by {self._who()}",
            *(f"violated: {each}" for each in self.violations),
            *(f"excused while frozen: {each} ran the manager" for each in self.excused),
            *(f"proof: {each}" for each in self.proofs),
        ]
        return "\n".join(lines)


def judge(
    records: Records,
    window: Interval,
    ips: Sequence[str],
    period_us: int,
    frozen: Mapping[str, Sequence[Interval]],
    terms: tuple[str, ...],
    proofs: tuple[str, ...],
) -> Report:
    """Return the report on a window. ``frozen``: node -> when nothing on it could run, plus its time to recover."""
    end = window.end_us
    answers = histories.answers(records, ips[0])
    services = overlaps(histories.within(histories.services(records, end), window))
    return Report(
        window=window,
        holders=overlaps(histories.within(histories.holders(records, end), window)),
        speakers=tuple(
            overlap._replace(about=ip)
            for ip in ips
            for view in View
            for overlap in overlaps(histories.within(histories.speakers(records, ip, view), window))
        ),
        services=tuple(part for each in services for part in _outside(each, frozen)),
        excused=tuple(part for each in services for part in _inside(each, frozen)),
        mounts=overlaps(histories.within(histories.mounts(records, end), window)),
        terms=terms,
        vms=tuple(
            Twice(vm, overlap)
            for vm, nodes in sorted(histories.vms(records).items())
            for overlap in overlaps(histories.within(nodes, window))
        ),
        silences=tuple(each for ip in ips for each in histories.silences(histories.answers(records, ip), window)),
        starved=histories.starved(records),
        answered=histories.answering([each for each in answers if window.start_us - _JUST_US <= each[0] < end]),
        period_us=period_us,
        late_us=histories.latest(records, window),
        blind=tuple(sorted({each.node for each in records.of(Blind)})),
        proofs=proofs,
    )


def _excuses(overlap: Overlap, frozen: Mapping[str, Sequence[Interval]]) -> list[Interval]:
    return [*frozen.get(overlap.first, ()), *frozen.get(overlap.second, ())]


def _outside(overlap: Overlap, frozen: Mapping[str, Sequence[Interval]]) -> list[Overlap]:
    parts = subtract([overlap.interval], _excuses(overlap, frozen))
    return [overlap._replace(interval=part) for part in parts]


def _inside(overlap: Overlap, frozen: Mapping[str, Sequence[Interval]]) -> list[Overlap]:
    parts = intersect([overlap.interval], _excuses(overlap, frozen))
    return [overlap._replace(interval=part) for part in parts]
