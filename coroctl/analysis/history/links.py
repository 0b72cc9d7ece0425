"""Work out when links were down or slow. Pure. Each node records the links from its own side."""

from __future__ import annotations

from collections.abc import Iterator

from coroctl.analysis.history.values import Happening, Latency, Past, Period, PeriodState, Record
from coroctl.model import NodeId

TOGETHER_S = 90.0
"""Both ends of a link notice its failure within this time."""
SAMPLE_S = 900.0
SLOW_US = 10_000
"""A latency that is worth a sentence. In a local network it is below 1000."""


class _Failure:
    """A link number that failed between some nodes at about the same time."""

    def __init__(self, record: Record) -> None:
        self.link = record.number("link")
        self.begin = record.at
        self.down = {_ends(record)}
        self.ends: frozenset[int] = _ends(record)
        """The nodes that all failed connections have in common."""
        self.records = [record]
        self.over: float | None = None

    def fits(self, record: Record) -> bool:
        return self.over is None and self.link == record.number("link") and record.at - self.begin < TOGETHER_S

    def add(self, record: Record) -> None:
        self.down.add(_ends(record))
        self.ends &= _ends(record)
        self.records.append(record)


def _ends(record: Record) -> frozenset[int]:
    return frozenset({record.node, record.number("of") or 0})


def _failures(past: Past) -> list[_Failure]:
    found: list[_Failure] = []
    for record in past.records:
        if record.event == "link-down":
            known = next((one for one in found if one.fits(record)), None)
            if known is not None:
                known.add(record)
            else:
                found.append(_Failure(record))
        elif record.event == "link-up":
            for one in found:
                if one.link == record.number("link") and _ends(record) in one.down:
                    one.down.discard(_ends(record))
                    one.over = record.at
                    one.records.append(record)
    return found


def link_events(past: Past) -> tuple[list[Happening], list[Period]]:
    """Return a sentence for each failure, and when each concerned node had trouble with its links."""
    happenings, periods = [], []
    for one in _failures(past):
        nodes = [node for node in past.names if node in one.ends]
        ended = one.over if one.over is not None and not one.down else None
        ends = {"node": nodes[0]} if len(nodes) == 1 else {"nodes": sorted(nodes)}
        code, seconds = ("link/down", None) if ended is None else ("link/was-down", ended - one.begin)
        happenings.append(past.derived(one.begin, code, one.records, link=one.link, seconds=seconds, **ends))
        periods += [Period(one.begin, ended or past.until, PeriodState.TROUBLE, node) for node in nodes]
    return happenings, periods


def latencies(past: Past) -> Iterator[Latency]:
    """Yield the highest latency of every quarter of an hour, as each node has sampled it."""
    before: dict[NodeId, float] = {}
    for record in past.records:
        if record.event == "sample" and (latency := record.number("latency_us")) is not None:
            begin = max(before.get(record.node, 0.0), record.at - SAMPLE_S)
            yield Latency(begin, record.at, latency)
            before[record.node] = record.at


def latency_events(past: Past) -> Iterator[Happening]:
    """Yield a sentence for each time in which links were slow."""
    slow = [one for one in latencies(past) if one.latency_us >= SLOW_US]
    while slow:
        begin, end, most = slow.pop(0)
        while slow and slow[0].begin <= end:
            _, until, latency = slow.pop(0)
            end, most = max(end, until), max(most, latency)
        yield past.derived(begin, "link/slow", ms=round(most / 1000), seconds=end - begin)
