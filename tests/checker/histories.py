"""Turns records into intervals: which node held what, and when. Pure functions."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple

from coroctl.lab.vms import guest_firmware
from tests.checker.intervals import FOREVER, Interval, intersect, levels, merge, runs
from tests.checker.records import Attached, Held, Late, Mounted, Open, ServiceProcesses, Spoken, Starved, View, Wrote

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from tests.checker.records import Records

COUNTS_APART_US = 6 * guest_firmware.PERIOD_US
"""A VM that has not written for longer stood still in between, or its host had no time for it."""
APART_US = 25_000
"""Answers to probes belong together if they are at most two and a half periods of the probe apart."""


class Silence(NamedTuple):
    """A time in which no node answered for the address."""

    interval: Interval
    before: str
    """The node that had answered last; "" if none had."""
    after: str
    """The node that answered next; "" if none did."""

    def __str__(self) -> str:
        return f"{self.interval.length_us / 1e3:.1f} ms ({self.before or 'nobody'} -> {self.after or 'nobody'})"


def names_by_mac(records: Records) -> dict[str, str]:
    """Return the node of each hardware address."""
    return {record.mac: record.node for record in records.of(Attached)}


def holders(records: Records, end_us: int) -> dict[str, tuple[Interval, ...]]:
    """Return node -> when it had the address while its dead-man let it speak."""
    held, opened = records.of(Held), records.of(Open)
    return {
        node: intersect(
            levels([(one.moment, FOREVER if one.present else 0) for one in held if one.node == node], end_us),
            levels([(one.moment, one.until) for one in opened if one.node == node], end_us),
        )
        for node in {one.node for one in held}
    }


def addresses(records: Records, end_us: int) -> dict[str, tuple[Interval, ...]]:
    """Return node -> when it had the address, whether its dead-man let it speak or not."""
    held = records.of(Held)
    return {
        node: levels([(one.moment, FOREVER if one.present else 0) for one in held if one.node == node], end_us)
        for node in {one.node for one in held}
    }


def services(records: Records, end_us: int) -> dict[str, tuple[Interval, ...]]:
    """Return node -> when it had processes of the service."""
    counted = records.of(ServiceProcesses)
    return {
        node: levels([(one.moment, FOREVER if one.processes else 0) for one in counted if one.node == node], end_us)
        for node in {one.node for one in counted}
    }


def mounts(records: Records, end_us: int) -> dict[str, tuple[Interval, ...]]:
    """Return node -> when it had the shared disk mounted."""
    mounted = records.of(Mounted)
    return {
        node: levels([(one.moment, FOREVER if one.present else 0) for one in mounted if one.node == node], end_us)
        for node in {one.node for one in mounted}
    }


def vms(records: Records) -> dict[str, dict[str, tuple[Interval, ...]]]:
    """Return VM -> node -> when it ran there for certain: from its first write to its last, without longer stops."""
    wrote: dict[str, dict[str, list[Wrote]]] = {}
    for one in records.of(Wrote):
        wrote.setdefault(one.vm, {}).setdefault(one.node, []).append(one)
    return {vm: {node: _ran(each) for node, each in nodes.items()} for vm, nodes in wrote.items()}


def _ran(wrote: Sequence[Wrote]) -> tuple[Interval, ...]:
    """A write lies somewhere between two looks, so a run begins with the later of them and ends with the earlier."""
    ends: list[tuple[Wrote, Wrote]] = []
    for one in wrote:
        if ends and one.moment - ends[-1][1].moment <= COUNTS_APART_US:
            ends[-1] = (ends[-1][0], one)
        else:
            ends.append((one, one))
    return merge(Interval(first.moment, last.since) for first, last in ends)


def speakers(records: Records, address: str, view: View) -> dict[str, tuple[Interval, ...]]:
    """Return node, or a hardware address that no node has -> when it spoke for the address."""
    names = names_by_mac(records)
    moments: dict[str, list[int]] = {}
    for one in records.of(Spoken):
        if one.address == address and one.view == view.value:
            moments.setdefault(names.get(one.mac, one.mac), []).append(one.moment)
    return {who: runs(each, APART_US) for who, each in moments.items()}


def answers(records: Records, address: str) -> list[tuple[int, str]]:
    """Return (moment, node) of each answer that a client got."""
    names = names_by_mac(records)
    return [(one.moment, names.get(one.mac, one.mac)) for one in records.of(Spoken) if one.answers(address)]


def silences(answers: Sequence[tuple[int, str]], window: Interval, apart_us: int = APART_US) -> tuple[Silence, ...]:
    """Return the parts of the window without an answer that are longer than ``apart_us``. Answers before the window
    only show which node had answered last.
    """
    within = [each for each in answers if window.start_us <= each[0] < window.end_us]
    before = [who for moment, who in answers if moment < window.start_us][-1:] or [""]
    marks = [(window.start_us, before[0]), *within, (window.end_us, "")]
    return tuple(
        Silence(Interval(start, end), last, following)
        for (start, last), (end, following) in pairwise(marks)
        if end - start > apart_us
    )


def answering(answers: Sequence[tuple[int, str]]) -> tuple[str, ...]:
    """Return the nodes that answered, in order, each named once until another one answers."""
    return tuple(who for at, (_, who) in enumerate(answers) if at == 0 or answers[at - 1][1] != who)


def starved(records: Records) -> tuple[Interval, ...]:
    """Return when processes of any node waited for a processor."""
    return merge(Interval(one.moment - one.waited_us, one.moment) for one in records.of(Starved))


def latest(records: Records, window: Interval) -> int:
    """Return the recorder's greatest delay in the window, in microseconds."""
    late = records.of(Late)
    return max((one.by_us for one in late if window.start_us <= one.moment < window.end_us), default=0)


def within(held: Mapping[str, Sequence[Interval]], window: Interval) -> dict[str, tuple[Interval, ...]]:
    """Return only the parts that lie in the window."""
    return {who: intersect(each, [window]) for who, each in held.items()}
