"""Combine log files that somebody has sent, and find out whose lines they have."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.history.evidence.collect import Collector, Excerpt, Span, short_name
from coroctl.analysis.history.evidence.merge import boots_of, clues_of
from coroctl.analysis.history.incidents.values import Evidence

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from coroctl.conf.cluster import NodeConf

NO_FILE: Final = "not among the files"
_NOT_A_NAME: Final = re.compile(
    r"corosync|corolistener|pacemaker|journal(?:ctl)?|syslog|messages|daemon|kern|logs?|txt|json|gz|xz|bz2|var|tmp"
)


class SentLog(NamedTuple):
    path: str
    node: str
    """The node that the user has named for it; empty if the lines are to name it."""
    collector: Collector


class Sent(NamedTuple):
    evidence: Evidence
    periods: Mapping[str, tuple[float, float]]
    """The nodes that have lines, each with the times of its first and its last."""
    notes: tuple[str, ...] = ()
    """What the reader should know about the files."""


def combined(logs: Sequence[SentLog], nodelist: Sequence[NodeConf], since: float, until: float) -> Sent:
    excerpts, spans = _by_node(logs, [node.name for node in nodelist])
    periods = {node: (min(one.first for one in own), max(one.last for one in own)) for node, own in excerpts.items()}
    evidence = Evidence(
        clues=tuple(clue for node, own in excerpts.items() for clue in clues_of(node, own)),
        names={node.nodeid: node.name for node in nodelist if node.nodeid and node.name},
        since=max(since, min(first for first, _ in periods.values())),
        until=min(until, max(last for _, last in periods.values())),
        boots=tuple(boot for node, own in spans.items() for boot in boots_of(node, own)),
        missing={node.name: NO_FILE for node in nodelist if node.name and node.name not in excerpts},
        addresses={address: node.name for node in nodelist for address in node.addresses if address and node.name},
        witnesses=frozenset(node.name for node in nodelist if node.witness),
    )
    return Sent(evidence, periods)


def _by_node(
    logs: Sequence[SentLog], configured: Sequence[str]
) -> tuple[dict[str, list[Excerpt]], dict[str, list[Span]]]:
    """Assign excerpts and spans to nodes. A node has the name that the nodelist gives it, if there is one."""
    hosts = [one.host for log in logs for one in log.collector.excerpts if one.host]
    names = {(short_name(name) or name).lower(): name for name in (*reversed(hosts), *configured)}
    excerpts: dict[str, list[Excerpt]] = defaultdict(list)
    spans: dict[str, list[Span]] = defaultdict(list)
    for path, given, collector in logs:
        named = {one.host for one in collector.excerpts if one.host}
        default = given or (named.pop() if len(named) == 1 else _name_in(path, names))
        for host, excerpt in ((one.host or default, one) for one in collector.excerpts):
            node = names.get((short_name(host) or host).lower(), host)
            excerpts[node].append(excerpt)
            spans[node] += excerpt.all_spans()
        spans[names.get(default.lower(), default)] += collector.listed
    return excerpts, spans


def _name_in(path: str, known: dict[str, str]) -> str:
    """Return the node of a file whose lines do not name it: a known one in its path, else what its name has left."""
    for part in reversed(path.split("/")):
        for name in sorted(known, key=len, reverse=True):
            if re.search(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", part.lower()):
                return known[name]
    for part in reversed(path.split("/")):
        words = re.split(r"[-_. ]+", re.sub(r"[.-]\d+(?=\.[a-z2]+$|$)(?<!-\d)(?<!-\d\d)", "", part))
        if left := [word for word in words if word and not _NOT_A_NAME.fullmatch(word.lower())]:
            return "-".join(left)
    return next(iter(known.values())) if len(known) == 1 else "unnamed"
