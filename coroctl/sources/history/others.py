"""Tell the events that need no others to be understood: changes by people, VMs, alarms. Pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping

from coroctl.model import NodeId
from coroctl.sources.history.values import STARTS_S, Happening, Past, Record, listed
from coroctl.sources.snapshot_diff import Level

TEMPLATES = {
    "incarnation": (Level.INFO, "corolistener was started on {who}"),
    "corosync-lost": (Level.WARNING, "corosync does not run on {who} any more"),
    "lease-lost": (Level.WARNING, "{who} gave up serving: {why}"),
    "alarm": (Level.BAD, "{who}: {text}"),
    "systemd-silent": (Level.WARNING, "systemd does not answer on {who}"),
    "systemd-back": (Level.INFO, "systemd answers again on {who}"),
    "unreachable": (Level.WARNING, "{who} cannot reach the cluster address: {why}"),
    "service-back": (Level.INFO, "the service works again on {who}"),
    "fencing-failed": (Level.BAD, "{of} could not be fenced: {text}"),
    "node-failed": (Level.WARNING, "{of} surely runs nothing any more: {text}"),
    "machine-stayed": (Level.WARNING, "{machine} was not moved: {text}"),
    "machine-command-failed": (Level.WARNING, "libvirt on {who} failed for {machine}: {text}"),
    "machine-adopted": (Level.INFO, "{machine} on {of} is managed now"),
    "machine-definition-kept": (Level.WARNING, "{who} had another definition of {machine}; it is kept in {file}"),
    "machine-forgotten": (Level.INFO, "{machine} is managed no more"),
}
"""The sentences. `words` has what they may ask for."""
TOLD_ELSEWHERE = frozenset(
    {"suspended", "members", "link-down", "claim-failed", "step-failed", "step-error", "answered"}
)
"""Events of some urgency that other sentences tell already."""
CHANGES = {
    "priority": "{node} was given priority {value}",
    "promote": "{node} was promoted",
    "suspend": "{node} was suspended",
    "resume": "{node} was resumed",
    "node add": "{node} was added to the cluster",
    "node remove": "{node} was removed from the cluster",
}
WHAT = re.compile(rf"(?P<verb>{'|'.join(CHANGES)})(?: of node)? (?P<node>\d+)(?: to (?P<value>\d+))?")
"""What corolistener writes down about a change (coroctl/daemon/config_files/worker.py)."""
NO_STATE = "does not exist"
"""What a daemon records of its state file when a node starts for the first time."""
GRANTED_S = 60.0
"""VMs that are given to a node within this time belong together."""


def tell_others(past: Past) -> Iterator[Happening]:
    """Yield a sentence for each event that has one, and for every other warning what its record says."""
    known: set[str] = set()
    for record in past.records:
        if record.event == "changed":
            if record.text("configuration") not in known:  # each node records it
                known.add(record.text("configuration"))
                yield _change(past, record)
        elif record.event == "answered" and record.text("verdict") == "refused":
            text = f"a change was refused{_author(record)}: {record.text('why')}"
            yield Happening(record.at, Level.WARNING, text, (record,))
        elif record.event == "suspended" and record.level == "warning" and not past.starts(record):
            text = f"{past.name(record.node)} is out of service: {record.text('reason')}"
            yield Happening(record.at, Level.WARNING, text, (record,))
        elif record.event == "start" and NO_STATE in record.text("text"):
            text = f"{past.name(record.node)} started without a state file: it is new, or the file was removed"
            yield Happening(record.at, Level.INFO, text, (record,))
        elif record.text("what") == "state-lost" and _has_no_state(past, record):
            continue
        elif record.event in TEMPLATES:
            level, template = TEMPLATES[record.event]
            yield Happening(record.at, level, template.format_map(words(past, record)), (record,))
        elif record.level in ("warning", "alert") and record.event not in TOLD_ELSEWHERE:
            level = Level.BAD if record.level == "alert" else Level.WARNING
            text = f"{past.name(record.node)}: {record.event.replace('-', ' ')}: {_said(past, record)}".rstrip(": ")
            yield Happening(record.at, level, text, (record,))
    yield from _granted(past)


def _has_no_state(past: Past, record: Record) -> bool:
    """Whether a daemon found no state file when it started, which its first record tells already."""
    starts = (one for one in past.records if one.event == "start" and one.node == record.node)
    return any(NO_STATE in one.text("text") and abs(one.at - record.at) < STARTS_S for one in starts)


def words(past: Past, record: Record) -> Mapping[str, str]:
    """Return a record's details for a template: nodes by their names, configurations by their version only.

    {who} is the node that recorded the event, {text} all that it says. What it does not say is empty.
    """
    found = defaultdict(str, {name: str(value) for name, value in record.details.items()})
    found |= {name: past.name(found[name]) for name in ("of", "to", "node") if name in found}
    found["nodes"] = past.list([NodeId(int(one)) for one in found["nodes"].split() if one.isdecimal()])
    found["configuration"] = found["configuration"].partition(":")[0]
    return found | {"who": past.name(record.node), "text": _said(past, record)}


def _said(past: Past, record: Record) -> str:
    """Return what a record says in words, the general first. An alarm may be about a node, which it names by its ID."""
    names = {str(node): name for node, name in past.names.items()}
    told = (record.text(key) for key in ("text", "about", "detail", "why"))
    return ": ".join(names.get(word, word) for word in told if word)


def _change(past: Past, record: Record) -> Happening:
    found = WHAT.match(record.text("what"))
    if found is None:
        version = record.text("configuration").partition(":")[0]
        text = f"corosync.conf was changed to version {version}{_author(record)}"
    else:
        name = past.name(found["node"])
        text = CHANGES[found["verb"]].format(node=name, value=found["value"]) + _author(record)
    level = Level.WARNING if found is not None and found["verb"] == "suspend" else Level.INFO
    return Happening(record.at, level, text, (record,))


def _author(record: Record) -> str:
    """Return `` by root from 10.1.1.7``: the user as the kernel knew them; their name and origin as they claim."""
    user = re.match(r"uid (\d+)", record.actor)
    if user is None:
        return ""
    who = "root" if user[1] == "0" else f"uid {user[1]}"
    claimed, _, origin = record.origin.partition(" from ")
    if claimed in ("", who):
        return f" by {who}" + (f" from {origin}" if origin else "")
    return f" by {who} ({record.origin})"


def _granted(past: Past) -> Iterator[Happening]:
    """Tell which VMs were given to which node: those of one cause in one sentence."""
    waiting = [record for record in past.records if record.event == "machine-granted"]
    while waiting:
        first = waiting[0]
        together = [
            one
            for one in waiting
            if one.at - first.at < GRANTED_S
            and (one.text("of"), one.text("text")) == (first.text("of"), first.text("text"))
        ]
        waiting = [one for one in waiting if one not in together]
        names = list(dict.fromkeys(one.text("machine") for one in together))  # a failed start is tried again
        belong = "belongs" if len(names) == 1 else "belong"
        text = f"{listed(names)} {belong} to {past.name(first.text('of'))} now: {first.text('text')}"
        yield Happening(first.at, Level.INFO, text.rstrip(": "), tuple(together))
