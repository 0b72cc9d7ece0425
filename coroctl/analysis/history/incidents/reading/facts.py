"""Translate the clues of all sources into one vocabulary, and index them by kind, node and time."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from itertools import pairwise
from math import inf, isfinite
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from coroctl.analysis.history.incidents.reading.names import node_ids, short_name
from coroctl.analysis.history.incidents.reading.vocabulary import EVENTS, LINES

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from coroctl.analysis.history.incidents.values import Boot, Clue, Evidence
    from coroctl.model import NodeId

AT: Final = attrgetter("at")
_REFINED_BY: Final = ("what", "cause", "verb", "step", "unit", "action", "value", "to", "command")
"""The fields whose value can select a more specific row of the vocabulary."""
_REFINED: Final = frozenset(key.partition("/")[0] for key in (*EVENTS, *LINES) if "/" in key)
_BOOTED_WITHIN_S: Final = 600.0


class Fact(NamedTuple):
    """Something that `observer` has logged about `node`, which is mostly the observer itself."""

    at: float
    kind: str
    node: str
    observer: str
    fields: Mapping[str, Any]
    clues: tuple[Clue, ...] = ()

    def number(self, key: str) -> float:
        """Return a field as a number; 0 if it is none."""
        try:
            value = float(self.fields.get(key, 0))
        except (TypeError, ValueError):
            return 0.0
        return value if isfinite(value) else 0.0

    @property
    def recorded(self) -> bool:
        """Whether it comes from corolistener's events, and not from a log."""
        return bool(self.clues) and self.clues[0].recorded


class Facts:
    """All facts of a period."""

    def __init__(self, evidence: Evidence) -> None:
        self.evidence = evidence
        self.names = evidence.names
        self._named: dict[str, frozenset[str]] = {}
        self._full_names = {short_name(name): name for name in evidence.names.values()}
        self._boots: dict[str, list[Boot]] = defaultdict(list)
        for boot in sorted(evidence.boots, key=attrgetter("first")):
            self._boots[boot.node].append(boot)
        self._logged: dict[str, list[Clue]] = defaultdict(list)
        for clue in sorted(evidence.clues, key=AT):
            self._logged[clue.node].append(clue)
        self.readable = frozenset({*self._logged, *self._boots})
        """The nodes of which there is a log."""
        self._index: dict[tuple[str, str | None], list[Fact]] = defaultdict(list)
        self.add(fact for clue in evidence.clues if (fact := self._translated(clue)))
        self.add(self._reboots())

    def add(self, facts: Iterable[Fact]) -> None:
        """Index facts of kinds that are not indexed yet."""
        for fact in sorted(facts, key=AT):
            self._index[fact.kind, fact.node].append(fact)
            self._index[fact.kind, None].append(fact)

    def find(self, kinds: str, node: str | None = None, begin: float = -inf, end: float = inf) -> list[Fact]:
        """Return the facts of some kinds, separated by spaces, about a node or about any, by time."""
        found: list[Fact] = []
        for kind in kinds.split():
            if facts := self._index.get((kind, node)):
                found += facts[bisect_left(facts, begin, key=AT) : bisect_right(facts, end, key=AT)]
        return sorted(found, key=AT)

    def first(self, kinds: str, node: str | None, begin: float, end: float = inf) -> Fact | None:
        """Return the first fact that `find` would return, without looking at the others."""
        lists = (self._index.get((kind, node), ()) for kind in kinds.split())
        firsts = (facts[place] for facts in lists if (place := bisect_left(facts, begin, key=AT)) < len(facts))
        return min((fact for fact in firsts if fact.at <= end), key=AT, default=None)

    def last(self, kinds: str, node: str, before: float) -> Fact | None:
        """Return the last fact of some kinds about a node before a time."""
        lists = (self._index.get((kind, node), ()) for kind in kinds.split())
        lasts = (facts[place - 1] for facts in lists if (place := bisect_left(facts, before, key=AT)))
        return max(lasts, key=AT, default=None)

    def name(self, node: NodeId) -> str:
        return self.names.get(node) or f"node {node}"

    def named(self, ids: object) -> frozenset[str]:
        """Return the names of the nodes in a field such as ``1 2 3``."""
        if (text := str(ids)) not in self._named:
            self._named[text] = frozenset(map(self.name, node_ids(text)))
        return self._named[text]

    def host(self, name: object) -> str:
        """Return the nodelist's spelling of a host name."""
        if name in self._full_names.values():
            return str(name)
        return self._full_names.get(short_name(name), short_name(name))

    def last_sign(self, node: str, before: float) -> float | None:
        """Return when a node last logged anything before a time, as far as that is known."""
        clues, boots = self._logged.get(node, []), self._boots.get(node, [])
        signs = []
        if place := bisect_left(clues, before, key=AT):
            signs.append(clues[place - 1].at)
        if place := bisect_left(boots, before, key=attrgetter("first")):
            signs.append(min(boots[place - 1].last, before))
        return max(signs, default=None)

    def _translated(self, clue: Clue) -> Fact | None:
        table, fields = EVENTS if clue.recorded else LINES, clue.fields
        meaning = table.get(clue.code)
        if clue.code in _REFINED:
            keys = (f"{clue.code}/{fields[key]}" for key in _REFINED_BY if key in fields)
            meaning = next((table[key] for key in keys if key in table), meaning)
        if not meaning:
            return None
        kind, _, subject = meaning.partition(" ")
        node = clue.node
        if subject.startswith("#"):
            node = min(self.named(fields.get(subject[1:])), default=node)
        elif subject in fields:
            node = self.host(fields[subject])
        return Fact(clue.at, kind, node, clue.node, fields, (clue,))

    def _reboots(self) -> Iterator[Fact]:
        """Yield each boot once. `ended` is the time of the last line before it, if the journal shows that."""
        for node, boots in self._boots.items():
            for past, now in pairwise(boots):
                place = bisect_left(self._logged[node], now.first, key=AT)
                first = tuple(self._logged[node][place : place + 1])  # The line before it would read like the cause.
                yield Fact(now.first, "booted", node, node, {"ended": past.last}, first)
        for node in self.readable:
            last = -inf
            for sign in self.find("kernel-started daemon-started", node):
                at = sign.at - sign.number("uptime_s")
                if sign.kind == "daemon-started" and not 0 < sign.number("uptime_s") < _BOOTED_WITHIN_S:
                    continue
                if not self._has_boot(sign, at) and at > last and self.last_sign(node, at - 1) is not None:
                    yield Fact(at, "booted", node, node, {}, sign.clues)
                last = sign.at

    def _has_boot(self, sign: Fact, at: float) -> bool:
        """Whether the journal shows the boot at `at`. A power cut can take all of it, and leave the daemon's events."""
        boots = self._boots.get(sign.node, ())
        return len(boots) > 1 and (not sign.recorded or any(one.first <= sign.at and at <= one.last for one in boots))
