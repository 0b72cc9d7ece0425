"""Find the nodes that the HA groups and rules of Proxmox VE allow for a guest."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast.proxmox_files import is_true, number_of, sections

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.analysis.forecast.proxmox_files import Section, Texts

_TOGETHER: Final = ("resource-affinity", "positive")
_APART: Final = ("resource-affinity", "negative")
_AWAY: Final = ("node-affinity", "negative")
_OF_NODES: Final = (("node-affinity", "positive"), _AWAY, ("group", "positive"))


class Rules:
    def __init__(self, texts: Texts) -> None:
        self._by_guest: dict[str, list[Section]] = {}
        for rule in sections(texts.get("ha/rules.cfg", "")):
            for name in () if rule.is_on("disable") else rule.words("resources"):
                self._by_guest.setdefault(name, []).append(rule)
        groups = {one.name: one for one in sections(texts.get("ha/groups.cfg", ""))}
        self._without_failback: set[str] = set()
        for guest in sections(texts.get("ha/resources.cfg", "")):
            name = f"{guest.kind}:{number_of(guest.name)}"
            if group := groups.get(guest.values.get("group", "")):
                self._by_guest.setdefault(name, []).append(group)
            if not is_true(guest.values.get("failback", "1")) or (group and group.is_on("nofailback")):
                self._without_failback.add(name)

    def fails_back(self, name: str) -> bool:
        """Return True if HA moves the running guest to a better node that has become available."""
        return name not in self._without_failback

    def allowed(self, name: str, usable: set[str], places: Mapping[str, str]) -> set[str]:
        """Return the allowed nodes of the highest priority, apart from the rules that are `unknown`."""
        family, rules = self._shared(name)
        allowed = set(usable)
        for rule in rules:
            if _kind(rule) in _OF_NODES:
                allowed = _preferred(rule, allowed)
        apart = {other for one in rules if _kind(one) == _APART for other in one.words("resources")} - family
        allowed -= {places[other] for other in apart if other in places}
        return allowed & {places[other] for other in family if other in places} or allowed

    def unknown(self, name: str) -> list[str]:
        """Return the names of the guest's rules that are of an unknown kind."""
        return [rule.name for rule in self._shared(name)[1] if _kind(rule) not in (_TOGETHER, _APART, *_OF_NODES)]

    def _shared(self, name: str) -> tuple[set[str], list[Section]]:
        """Return the guests that are kept together with this one, also through others, and their rules."""
        family = [name]
        rules: list[Section] = []
        for member in family:
            for rule in self._by_guest.get(member, ()):
                if rule not in rules:
                    rules.append(rule)
                    family += rule.words("resources") if _kind(rule) == _TOGETHER else ()
        return {*family}, rules


def _preferred(rule: Section, nodes: set[str]) -> set[str]:
    """Return those of the nodes that the rule ranks highest. Unless it is strict, all others are its last resort."""
    listed = (word.partition(":") for word in rule.words("nodes"))
    named = {node: int(rank or 0) for node, _, rank in listed if node in nodes}
    ranks = {} if rule.is_on("strict") or rule.is_on("restricted") else dict.fromkeys(nodes, -1)
    ranks |= dict.fromkeys(nodes - named.keys(), 0) if _kind(rule) == _AWAY else named
    best = max(ranks.values(), default=0)
    return {node for node, rank in ranks.items() if rank == best}


def _kind(rule: Section) -> tuple[str, str]:
    return rule.kind, rule.values.get("affinity", "positive")
