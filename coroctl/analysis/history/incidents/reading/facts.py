"""Translate the clues of all sources into one vocabulary, and index them by kind, node and time."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from coroctl.analysis.history.incidents.reading.clocks import RINGS
from coroctl.analysis.history.incidents.reading.names import Names, without_domain
from coroctl.analysis.history.incidents.reading.vocabulary import fact_of, is_grave
from coroctl.analysis.history.incidents.values import number_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from coroctl.analysis.history.incidents.values import Boot, Clue, Evidence

AT: Final = attrgetter("at")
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
        return number_in(self.fields, key)

    def with_fields(self, **fields: object) -> Fact:
        return self._replace(fields={**self.fields, **fields})

    @property
    def code(self) -> str:
        """The message or event that it comes from."""
        return self.clues[0].code if self.clues else ""

    @property
    def resource(self) -> str:
        """The resource that it is about, without the number of a clone's instance."""
        name = str(self.fields.get("resource", ""))
        return name if name.startswith(("vm:", "ct:")) else name.partition(":")[0]

    @property
    def workload(self) -> str:
        """The VM or resource that it is about, as the line names it."""
        return str(self.fields.get("machine") or self.fields.get("resource"))

    @property
    def recorded(self) -> bool:
        """Whether it comes from corolistener's events, and not from a log."""
        return bool(self.clues) and self.clues[0].recorded


class Facts:
    """All facts of a period."""

    def __init__(self, evidence: Evidence) -> None:
        self.evidence = evidence
        names = Names(evidence)
        self.names, self.named = names.usual, names.of
        hosts = (*{clue.node for clue in evidence.clues}, *self.names.values())
        self._full_names = {without_domain(name).lower(): name for name in hosts}
        self._boots: dict[str, list[Boot]] = defaultdict(list)
        for boot in sorted(evidence.boots, key=attrgetter("first")):
            self._boots[boot.node].append(boot)
        self._logged: dict[str, list[Clue]] = defaultdict(list)
        for clue in sorted(evidence.clues, key=AT):
            self._logged[clue.node].append(clue)
        self.readable = frozenset({*self._logged, *self._boots})
        """The nodes of which there is a log."""
        self._index: dict[tuple[str, str | None], list[Fact]] = defaultdict(list)
        self.add(fact for clue in evidence.clues for fact in self._translated(clue))
        self.add(self._reboots())

    def add(self, facts: Iterable[Fact]) -> None:
        changed = set()
        for fact in facts:
            for key in ((fact.kind, fact.node), (fact.kind, None)):
                self._index[key].append(fact)
                changed.add(key)
        for key in changed:
            self._index[key].sort(key=AT)

    def replace(self, kind: str, facts: Iterable[Fact]) -> None:
        """Put others in the place of all facts of a kind."""
        for key in [key for key in self._index if key[0] == kind]:
            del self._index[key]
        self.add(facts)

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

    def near(self, kinds: str, fact: Fact, before_s: float, after_s: float) -> Fact | None:
        """Return the first fact of some kinds about the same node, around the time of another."""
        return self.first(kinds, fact.node, fact.at - before_s, fact.at + after_s)

    def last(self, kinds: str, node: str, before: float) -> Fact | None:
        """Return the last fact of some kinds about a node before a time."""
        lists = (self._index.get((kind, node), ()) for kind in kinds.split())
        lasts = (facts[place - 1] for facts in lists if (place := bisect_left(facts, before, key=AT)))
        return max(lasts, key=AT, default=None)

    def host(self, name: object) -> str:
        """Return the nodelist's spelling of a host name."""
        if name in self._full_names.values():
            return str(name)
        return self._full_names.get(without_domain(name).lower(), without_domain(name))

    def last_sign(self, node: str, before: float) -> float | None:
        """Return when a node last logged anything before a time, as far as that is known."""
        clues, boots = self._logged.get(node, []), self._boots.get(node, [])
        signs = []
        if place := bisect_left(clues, before, key=AT):
            signs.append(clues[place - 1].at)
        if place := bisect_left(boots, before, key=attrgetter("first")):
            signs.append(min(boots[place - 1].last, before))
        return max(signs, default=None)

    def is_unread(self, node: str, at: float) -> bool:
        """Whether nothing could be read of a node from a time on. A console keeps what it had read before that."""
        if node not in self.readable:
            return True
        return node in self.evidence.missing and (self.last_sign(node, inf) or -inf) < at

    def last_ring(self, node: str, before: float) -> Clue | None:
        """Return the last membership that a node logged before a time. Its clock was measured there."""
        clues = self._logged.get(node, [])
        places = reversed(range(bisect_left(clues, before, key=AT)))
        return next((clues[place] for place in places if clues[place].code in RINGS), None)

    def _translated(self, clue: Clue) -> Iterator[Fact]:
        kind, _, subject = fact_of(clue).partition(" ")
        nodes: Iterable[str] = (clue.node,)
        if subject.startswith("#"):
            nodes = sorted(self.named(clue.fields.get(subject[1:]), clue)) or nodes
        elif subject in clue.fields:
            nodes = (self.host(clue.fields[subject]),)
        elif subject and "nodeid" in clue.fields:
            nodes = self.named(clue.fields["nodeid"], clue)
        elif subject and kind.startswith(("fence", "node-lost", "member")):  # about another node, but which?
            nodes = ()
        fields = {"resource": clue.fields["failed"], **clue.fields} if "failed" in clue.fields else clue.fields
        for node in nodes if kind else ():
            yield Fact(clue.at, kind, node, clue.node, fields, (clue,))
        if not clue.recorded and is_grave(clue.code, kind):
            message = clue.fields.get("reason") if "program" in clue.fields else clue.code
            yield Fact(clue.at, "logged", clue.node, clue.node, {"message": message}, (clue,))

    def _reboots(self) -> Iterator[Fact]:
        """Yield each boot that follows earlier lines of its node, once."""
        for node, boots in self._boots.items():
            for now in boots[1:]:
                place = bisect_left(self._logged[node], now.first, key=AT)
                first = tuple(self._logged[node][place : place + 1])  # The line before it would read like the cause.
                yield Fact(now.first, "booted", node, node, {}, first)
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
