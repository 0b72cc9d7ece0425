"""Format the answer of ``coroctl why``, as text and as JSON. Pure."""

from __future__ import annotations

import textwrap
import time
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from coroctl.analysis.history.incidents import text
from coroctl.analysis.history.incidents.markdown import quoted
from coroctl.words import agreeing, lasting, listed, moment, plain

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from coroctl.analysis.history.incidents.values import Analysis, Boot, Clue, Incident, Step
    from coroctl.analysis.history.values import Story

SCHEMA: Final = 1
EARLIER: Final = 20
"""The number of earlier incidents that the text lists."""
QUOTED: Final = 12
"""The number of log lines that the text quotes."""
COLLECT: Final = "journalctl -o short-iso-precise --since -7d > NODE.log"


class Account(NamedTuple):
    """The incidents of a period, and what they were found in."""

    analysis: Analysis
    since: float
    until: float
    read: Mapping[str, tuple[float, float]]
    """The nodes whose logs were read, each with the period that they cover."""
    boots: Sequence[Boot]
    missing: Mapping[str, str]
    remedy: str
    """How to get the missing logs."""
    notes: Sequence[str] = ()
    cluster: str = ""
    node: str = ""
    """The node that was asked about; empty for all."""

    @property
    def incidents(self) -> list[Incident]:
        """Those of the period and the node, the newest first."""
        return [
            one
            for one in reversed(self.analysis.incidents)
            if one.begin <= self.until and (one.end is None or one.end >= self.since) and self._concerns(one)
        ]

    def _concerns(self, incident: Incident) -> bool:
        return not self.node or self.node in (*incident.nodes, *incident.fenced)


def as_text(account: Account, width: int) -> Iterator[str]:
    """Yield the newest incident in full, the earlier ones in a line each, and what was read."""
    incidents = account.incidents
    if not incidents:
        about = f" of {account.node}" if account.node else ""
        period = f"from {moment(account.since)} to {moment(account.until)}"
        said = f"No incident{about} {period}." if account.since <= account.until else "The logs do not cover that time."
        yield from _wrapped(said, width)
    else:
        yield from _in_full(incidents[0], width)
    if earlier := incidents[1:]:
        yield from ("", "Earlier (show one with --until TIME)")
        for one in earlier[:EARLIER]:
            yield from _wrapped(text.summary(one), width, f"  {moment(one.begin)}  ")
        if len(earlier) > EARLIER:
            yield f"  and {len(earlier) - EARLIER} more"
    yield ""
    for sentence in (*_last_boot(account), *sources(account)):
        yield from _wrapped(sentence, width)
    if account.missing:
        yield account.remedy


def _in_full(incident: Incident, width: int) -> Iterator[str]:
    label = f"{moment(incident.begin)}  "
    yield from _wrapped(text.title(incident), width, label)
    if incident.successor or incident.downtime_s or incident.fenced or incident.restarted:
        yield from _wrapped(text.summary(incident), width, " " * len(label))
    yield ""
    yield from _wrapped(text.cause(incident) + ("" if incident.open else f" {text.ending(incident)}"), width)
    for one in text.still_open(incident):
        yield from _wrapped(one, width, "Still open: ")
    if advice := text.advice(incident):
        yield from _wrapped(advice, width, "Next: ")
    yield from ("", "Sequence")
    column = max((len(plain(step.node)) for step in incident.steps), default=0)
    days = {time.localtime(step.at)[:3] for step in incident.steps}
    for step in incident.steps:
        when = f"{moment(step.at)[5 if len(days) > 1 else 11 :]}.{int(step.at % 1 * 10)}"
        yield from _wrapped(text.sentence(step), width, f"  {when}  {plain(step.node):<{column}}  ")
    clues = incident.cause.evidence or [clue for step in incident.steps for clue in step.clues[:1]]
    if lines := list(dict.fromkeys(quoted(clue) for clue in sorted(clues, key=lambda one: one.at) if clue.line)):
        yield from ("", "Evidence", *(f"  {line}" for line in lines[:QUOTED]))
        if len(lines) > QUOTED:
            yield f"  and {len(lines) - QUOTED} more lines; --markdown has them all"


def _wrapped(words: str, width: int, label: str = "") -> list[str]:
    indents = {"initial_indent": label, "subsequent_indent": " " * len(label)}
    return textwrap.wrap(plain(words), width, break_long_words=False, break_on_hyphens=False, **indents)  # type: ignore[arg-type]


def _last_boot(account: Account) -> Iterator[str]:
    boots = [boot for boot in account.boots if boot.node == account.node and boot.first <= account.until]
    if len(boots) > 1:
        gap = lasting(max(boots[-1].first - boots[-2].last, 0))
        yield f"{account.node} last booted at {moment(boots[-1].first)}, {gap} after the previous boot's last log line."
        for one in account.incidents[1:]:
            if one.begin <= boots[-1].first <= (one.end or account.until):
                yield f"That reboot belongs to the incident of {moment(one.begin)}: {text.title(one)}."
    elif boots:
        yield f"The log of {account.node} shows no reboot since {moment(boots[0].first)}."


def sources(account: Account) -> Iterator[str]:
    """Yield sentences on whose logs were read, whose clocks were corrected, and whose logs are missing."""
    periods: dict[tuple[str, str], list[str]] = {}
    for node, (first, last) in sorted(account.read.items()):
        periods.setdefault((moment(first)[:-3], moment(last)[:-3]), []).append(node)
    for (begin, end), nodes in periods.items():
        yield f"Read the {agreeing(len(nodes), 'log', 'logs')} of {listed(nodes)} from {begin} to {end}."
    for node, offset in sorted(account.analysis.offsets.items()):
        how = "ahead" if offset > 0 else "behind"
        yield f"The clock of {node} was {lasting(abs(offset))} {how}; times are corrected, except in quoted lines."
    yield from account.notes
    reasons: dict[str, list[str]] = {}
    for node, why in sorted(account.missing.items()):
        reasons.setdefault(why, []).append(node)
    for why, nodes in reasons.items():
        yield f"Missing: the {agreeing(len(nodes), 'log', 'logs')} of {listed(nodes)} ({why})."


def as_json(account: Account) -> dict[str, Any]:
    """Return the object that docs/reference/json.md describes."""
    return {
        "schema": SCHEMA,
        "since": account.since,
        "until": account.until,
        "incidents": [_incident(one) for one in account.incidents],
        "logs": [
            {
                "node": node,
                "first": first,
                "last": last,
                "clock_offset_s": account.analysis.offsets.get(node, 0.0),
                "boots": [{"first": boot.first, "last": boot.last} for boot in account.boots if boot.node == node],
            }
            for node, (first, last) in sorted(account.read.items())
        ],
        "missing": dict(account.missing),
        "notes": list(account.notes),
    }


def _incident(one: Incident) -> dict[str, Any]:
    return {
        "begin": one.begin,
        "end": one.end,
        "severity": one.severity.value,
        "title": text.title(one),
        "summary": text.summary(one),
        "nodes": list(one.nodes),
        "cause": {
            "code": one.cause.code,
            "certainty": one.cause.certainty.value,
            "text": text.cause(one),
            "evidence": [_clue(clue) for clue in one.cause.evidence],
        },
        "successor": one.successor or None,
        "downtime_s": one.downtime_s,
        "downtime_at_most": one.downtime_at_most,
        "downtime_at_least": one.downtime_at_least,
        "fenced": list(one.fenced),
        "restarted": list(one.restarted),
        "open": text.still_open(one),
        "advice": text.advice(one),
        "steps": [_step(step) for step in one.steps],
    }


def _step(step: Step) -> dict[str, Any]:
    evidence = [_clue(clue) for clue in step.clues]
    return {"at": step.at, "node": step.node, "code": step.code, "text": text.sentence(step), "evidence": evidence}


def _clue(clue: Clue) -> dict[str, Any]:
    return {"at": clue.at, "node": clue.node, "code": clue.code, "line": clue.line, "repeats": clue.repeats}


def account_of(story: Story, cluster: str, remedy: str) -> Account:
    """Return the account of a running cluster."""
    past, boots = story.past, story.evidence.boots
    firsts: dict[str, float] = {}
    for node, at in (*(boot[:2] for boot in boots), *((clue.node, clue.at) for clue in story.evidence.clues)):
        firsts[node] = min(at, firsts.get(node, at))
    recording = {past.name(record.node) for record in past.records}
    read = {node: (max(at, past.since), past.until) for node, at in firsts.items()}
    missing = {
        node: f"its journal: {why}; its events were read" if node in recording else why
        for node, why in story.missing.items()
    }
    return Account(story.analysis, past.since, past.until, read, boots, missing, remedy, cluster=cluster)
