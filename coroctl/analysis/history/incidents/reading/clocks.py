"""Correct the nodes' clocks by the events that several nodes have recorded.

All members log a new membership within milliseconds, with the same ring ID. Such anchors show a clock's offset, be it
drift or a time zone. Where the offset differs between two anchors, the clock was stepped in between.
A cluster that is set up anew may use the same IDs again, so those of the former cluster are no anchors.

After a step back, only the lines that are dated before an anchor which they follow are moved. Other lines keep wrong
times, unless a membership formed while the clock was wrong; so do all lines of a clock that was set forward and back.
Boots that were pasted out of order can look like a step.

A pause that stops the clock shows only in that node's corosync log. It needs an earlier membership, it must exceed the
drift since then (about 9 s a day), and the node must rejoin before its clock is corrected. With only two nodes' logs,
the wrong clock may be trusted.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter, defaultdict
from itertools import pairwise
from math import inf
from statistics import median_low
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.incidents.values import number_in

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.analysis.history.incidents.values import Boot, Clue, Evidence

TICK_S: Final = 1e-6
AGREE_S: Final = 1.0
"""Many logs have whole seconds, so a smaller difference shows nothing."""
LATE_S: Final = 5.0
"""For this long around a start or a stall, corolistener records what the others have recorded earlier."""
NEARBY_S: Final = 30.0
RINGS: Final = frozenset({"membership-left", "membership-joined", "membership-unchanged", "members"})
_STEPS: Final = frozenset({"clock-stepped", "clock-changed"})
_STARTS: Final = frozenset({"machine-started", "journal-unclean", "corosync-started"})
_RING_NUMBER: Final = re.compile(r".*[.:]([0-9a-f]{1,20})")
"""Corosync 2 writes it in decimal after an address. Read as hexadecimal, such numbers keep their order."""
_TERM_NUMBER: Final = re.compile(r"([0-9]{1,20})/")


class _Mark(NamedTuple):
    """A ring or an election in a log."""

    place: int
    name: str
    number: int | None
    """It only grows, unless the cluster is set up anew."""


class _Log(NamedTuple):
    """The log lines of a node, or its recorded events. They may be in different time zones."""

    node: str
    clues: list[Clue]
    anchors: dict[str, int]
    """The position of each anchor in `clues`."""


def corrected(evidence: Evidence) -> tuple[Evidence, dict[str, float]]:
    """Return the evidence by the clock that most nodes agree with, and the last offset of each clock that differs."""
    logs = _logs(evidence.clues)
    offsets = _aligned(logs, evidence.until)
    if not any(any(found) for found in offsets):
        return evidence, {}
    _share_rings(logs, offsets)
    measured: dict[str, list[tuple[float, float]]] = defaultdict(list)
    for log, found in zip(logs, offsets, strict=True):
        measured[log.node] += zip((clue.at for clue in log.clues), found, strict=False)
    last = {log.node: found[-1] for log, found in zip(logs, offsets, strict=True) if found and found[-1]}
    for known in measured.values():
        known.sort()
    clues = [
        clue._replace(at=clue.at - offset, offset=offset)
        for log, found in zip(logs, offsets, strict=True)
        for clue, offset in zip(log.clues, found or [_near(measured[log.node], c.at) for c in log.clues], strict=True)
    ]
    boots = tuple(_corrected_boot(boot, measured[boot.node]) for boot in evidence.boots)
    return evidence._replace(clues=tuple(clues), boots=boots), last


def _share_rings(logs: Sequence[_Log], offsets: Sequence[list[float]]) -> None:
    """Correct the events around a ring that only the node's journal has, as after a pause that the daemon missed."""
    zoned = {(log.node, log.clues[0].recorded): number for number, log in enumerate(logs) if log.clues[0].has_zone}
    for (node, recorded), own in zoned.items():
        if recorded and (other := zoned.get((node, False))) is not None and offsets[own] and any(offsets[other]):
            rings = sorted(
                (logs[other].clues[place].at, offsets[other][place]) for place in logs[other].anchors.values()
            )
            for place, clue in enumerate(logs[own].clues):
                if bisect_left(rings, (clue.at - NEARBY_S,)) < bisect_left(rings, (clue.at + NEARBY_S,)):
                    offsets[own][place] = offsets[own][place] or _near(rings, clue.at)


def set_back(evidence: Evidence) -> frozenset[str]:
    """Return the nodes in whose logs the time goes back."""
    return frozenset(evidence.clues[run[0]].node for run, _ in _backdated(evidence.clues))


def moved_up(evidence: Evidence) -> Evidence:
    """Give the clues of a clock that was set back between two anchors the earliest time that they can have.

    The clock may as well have been wrong before the step. So clues move only if they follow a ring or an election in
    their log, but are dated before any other node knew of it. A run with a ring of its own needs no such guess.
    """
    clues = list(evidence.clues)
    runs = list(_backdated(clues))
    floors = _floors(clues) if runs else []
    moves = [
        (clues[run[0]], clues[run[-1]], run, max(step, early))
        for run, step in runs
        if not any(clues[place].code in RINGS for place in run)
        and (early := max(floors[place] - clues[place].at for place in run)) > LATE_S
    ]
    for first, last, run, _ in moves:  # A node's journal and its events have the same clock.
        step = max(
            by
            for a, b, own, by in moves
            if own is run or (a.node == first.node and a.at <= last.at and first.at <= b.at)
        )
        for place in run:
            clues[place] = clues[place]._replace(at=clues[place].at + step, offset=clues[place].offset - step)
    return evidence._replace(clues=tuple(clues))


def _backdated(clues: Sequence[Clue]) -> Iterator[tuple[list[int], float]]:
    """Yield the positions of each run of clues that are dated before an earlier one of their log, and by how much."""
    latest: dict[tuple[str, bool], int] = {}
    runs: dict[int, list[int]] = defaultdict(list)
    firsts: dict[tuple[str, float, str], int] = {}
    for place, clue in enumerate(clues):
        if firsts.setdefault((clue.node, clue.at, clue.line), place) != place:
            continue  # A repeated line is no evidence of a step.
        before = latest.get((clue.node, clue.recorded), place)
        if clue.at < clues[before].at - LATE_S:
            runs[before].append(place)
        else:
            latest[clue.node, clue.recorded] = place
    return ((run, clues[before].at - clues[run[0]].at) for before, run in runs.items())


def _floors(clues: Sequence[Clue]) -> list[float]:
    """Return for each clue when another node first logged the ring or election that the clue's log has last named."""
    named = [str(clue.fields.get("ring") or clue.fields.get("tenure") or "") for clue in clues]
    firsts: dict[str, dict[str, float]] = defaultdict(dict)
    for clue, name in zip(clues, named, strict=True):
        firsts[name].setdefault(clue.node, clue.at)
    reached: dict[tuple[str, bool], float] = {}
    floors = []
    for clue, name in zip(clues, named, strict=True):
        if name and (others := [at for node, at in firsts[name].items() if node != clue.node]):
            reached[clue.node, clue.recorded] = min(others)
        floors.append(reached.get((clue.node, clue.recorded), -inf))
    return floors


def in_order(evidence: Evidence) -> Evidence:
    """Return the evidence with times that increase as the lines follow each other, also within one second."""
    clues: list[Clue] = []
    reached: dict[str, float] = {}
    for clue in evidence.clues:
        if not clue.recorded:
            if 0 <= reached.get(clue.node, -LATE_S) - clue.at <= LATE_S:
                clue = clue._replace(at=reached[clue.node] + TICK_S)
            reached[clue.node] = clue.at
        clues.append(clue)
    return evidence._replace(clues=tuple(clues))


def _corrected_boot(boot: Boot, measured: Sequence[tuple[float, float]]) -> Boot:
    first, last = (at - _near(measured, at) for at in (boot.first, boot.last))
    return boot._replace(first=first, last=last)


def _near(measured: Sequence[tuple[float, float]], at: float) -> float:
    """Return the offset that was measured closest to a time."""
    place = bisect_left(measured, (at,))
    return min(measured[max(place - 1, 0) : place + 1], key=lambda one: abs(one[0] - at), default=(at, 0.0))[1]


def _logs(clues: Sequence[Clue]) -> list[_Log]:
    found: dict[tuple[str, bool], list[Clue]] = defaultdict(list)
    for clue in clues:
        found[clue.node, clue.recorded].append(clue)
    marks = {key: (list(_rings(own)), list(_terms(own))) for key, own in found.items()}
    former = {name for key, kinds in marks.items() for own in kinds for name in _of_former_cluster(found[key], own)}
    return [_Log(key[0], own, _anchors(own, *marks[key], former)) for key, own in found.items()]


def _rings(clues: Sequence[Clue]) -> Iterator[_Mark]:
    """Yield the rings of a log that other nodes may have, too."""
    is_alone = False
    for place, clue in enumerate(clues):
        if clue.code == "corosync-started":
            is_alone = True  # Its first ring has no other member, and with a default configuration the same ID on all.
        elif clue.code in RINGS:
            if not is_alone:
                ring = str(clue.fields.get("ring"))
                number = _RING_NUMBER.fullmatch(ring)
                yield _Mark(place, f"ring {ring}", int(number[1], 16) if number else None)
            is_alone = False


def _terms(clues: Sequence[Clue]) -> Iterator[_Mark]:
    """Yield the elections that a node took part in."""
    out_of_touch = False
    for place, clue in enumerate(clues):
        if clue.code in ("lease-lost", "suspended"):
            out_of_touch = True  # Its next vote may be for a master that the others elected long before.
        elif clue.code in ("claimed", "granted"):
            if not out_of_touch:
                tenure = str(clue.fields.get("tenure"))
                number = _TERM_NUMBER.match(tenure)
                yield _Mark(place, f"term {tenure}", int(number[1]) if number else None)
            out_of_touch = False


def _of_former_cluster(clues: Sequence[Clue], marks: Sequence[_Mark]) -> list[str]:
    """Return the names of the rings or terms that a log has from before their numbers last started again."""
    count = 0
    for position, (before, mark) in enumerate(pairwise(marks), 1):
        if before.number is None or mark.number is None or mark.number > before.number:
            continue
        if clues[mark.place].recorded:
            is_new = mark.number < before.number  # corolistener may record one ring or term several times
        else:  # Without a start in between, the lines are only out of order.
            is_new = any(clue.code == "corosync-started" for clue in clues[before.place : mark.place])
        if is_new:
            count = position
    return [mark.name for mark in marks[:count]]


def _anchors(clues: Sequence[Clue], rings: Sequence[_Mark], terms: Sequence[_Mark], former: set[str]) -> dict[str, int]:
    """Return the rings of a log. One that has none is anchored by the elections that it took part in.

    A name in `former` may stand for two moments, and the time between them would pass for the error of a clock.
    """
    late = sorted(clue.at for clue in clues if clue.code in ("incarnation", "stalled"))

    def timely(marks: Sequence[_Mark]) -> dict[str, int]:
        anchors: dict[str, int] = {}
        for mark in marks:
            if mark.name not in former:
                anchors.setdefault(mark.name, mark.place)
        return {
            key: place
            for key, place in anchors.items()
            if bisect_left(late, clues[place].at - LATE_S) == bisect_left(late, clues[place].at + LATE_S)
        }

    return timely(rings) or timely(terms)


def _aligned(logs: Sequence[_Log], until: float) -> list[list[float]]:
    """Return the offset of each clue of each log; nothing for a log that shares no anchor with another."""
    times: dict[str, list[float]] = defaultdict(list)
    for log in logs:
        for key, place in log.anchors.items():
            times[key].append(log.clues[place].at)
    usual = {key: median_low(found) for key, found in times.items() if len(found) > 2}
    shared = Counter(key for log in logs for key in log.anchors)

    def doubt(number: int) -> tuple[float, ...]:
        _, clues, anchors = logs[number]
        off = [abs(clues[place].at - usual[key]) > AGREE_S for key, place in anchors.items() if key in usual]
        stepped = any(clue.code in _STEPS for clue in clues) or any(b.at < a.at - LATE_S for a, b in pairwise(clues))
        disagrees = sum(off) / len(off) if off else 0.5
        return not clues[0].has_zone, disagrees, stepped, clues[-1].at > until + AGREE_S, -len(anchors)

    waiting = sorted((n for n, log in enumerate(logs) if any(shared[key] > 1 for key in log.anchors)), key=doubt)
    truth: dict[str, float] = {}
    offsets: list[list[float]] = [[] for _ in logs]
    while waiting:
        number = next((n for n in waiting if not truth.keys().isdisjoint(logs[n].anchors)), waiting[0])
        waiting.remove(number)
        log = logs[number]
        found = offsets[number] = _offsets(log, truth)
        for key, place in log.anchors.items():
            truth.setdefault(key, log.clues[place].at - found[place])
    return offsets


def _offsets(log: _Log, truth: Mapping[str, float]) -> list[float]:
    clues = log.clues
    differences = sorted((place, clues[place].at - truth[key]) for key, place in log.anchors.items() if key in truth)
    known = [(place, offset if abs(offset) > AGREE_S else 0.0) for place, offset in differences] or [(0, 0.0)]
    found: list[float] = []
    offset = known[0][1]
    for (begin, _), (end, following) in pairwise(known):
        if abs(following - offset) > AGREE_S:
            found += [offset] * (_step_between(clues, begin, end) - len(found))
            offset = following
    for clue in clues[len(found) :]:
        step = number_in(clue.fields, "step") if clue.code == "clock-stepped" else 0.0
        if offset and len(found) > known[-1][0] and abs(offset + step) <= AGREE_S:
            offset = 0.0  # the clock was set right after the last anchor
        found.append(offset)
    return found


def _step_between(clues: Sequence[Clue], begin: int, end: int) -> int:
    """Return the position of the first clue after a step of the clock."""

    def sign(place: int) -> tuple[bool, bool, bool, float]:
        clue, gap = clues[place], clues[place].at - clues[place - 1].at
        booted = clue.code in _STARTS and gap > AGREE_S
        return gap < -AGREE_S, clue.code in _STEPS and "offset" not in clue.fields, booted, abs(gap)

    return max(range(begin + 1, end + 1), key=sign)
