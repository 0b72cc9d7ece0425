"""Convert a snapshot to JSON. ``status --json`` prints this format, which docs/status-json.md documents.

The schema's version rises when a key changes its meaning or is removed; new keys may be added at any time.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum
from typing import Any

from coroctl.model import Manager, Mastership, Snapshot, Trouble, VmSummary

VERSION = 1

Json = dict[str, Any]


def to_json(snapshot: Snapshot) -> Json:
    """Return the snapshot as plain JSON values. Unknown values are null, and ``unknown`` has the reasons."""
    return {
        "schema": VERSION,
        "source": snapshot.source.value,
        "corosync": snapshot.availability.value,
        "reason": snapshot.reason,
        "cluster_name": snapshot.cluster_name,
        "local_nodeid": snapshot.local,
        "transport": snapshot.transport,
        "quorate": snapshot.quorate,
        "quorum": plain_json(snapshot.quorum),
        "can_lose": snapshot.can_lose,
        "qdevice": plain_json(snapshot.qdevice),
        "token": plain_json(snapshot.token),
        "configuration": plain_json(snapshot.configuration),
        "nodes": [{**plain_json(node), **_troubles("alarm", node.alarms)} for node in snapshot.nodes],
        "mastership": _mastership(snapshot.mastership) if snapshot.mastership else None,
        "machines": _vm_summary(snapshot.vm_summary) if snapshot.vm_summary else None,
        "manager": _manager(snapshot.manager) if snapshot.manager else None,
        "pauses": plain_json(snapshot.pauses),
        "unknown": plain_json(snapshot.gaps),
    }


def plain_json(value: Any) -> Any:
    """Return a value of the model with objects in place of named tuples, and lists in place of other tuples."""
    if isinstance(value, Enum):
        return value.value
    if not isinstance(value, tuple):
        return value
    if hasattr(value, "_asdict"):
        return {name: plain_json(one) for name, one in value._asdict().items()}
    return [plain_json(one) for one in value]


def _mastership(mastership: Mastership) -> Json:
    return {
        **plain_json(mastership),
        **_troubles("warning", mastership.warnings),
        **_troubles("alarm", mastership.alarms),
        "dropped": dict(mastership.dropped),
    }


def _troubles(name: str, found: Iterable[Trouble]) -> dict[str, list[str]]:
    """Return alarms or warnings as two arrays, one with the texts and one with the codes."""
    return {f"{name}s": [trouble.text for trouble in found], f"{name}_codes": [trouble.code for trouble in found]}


def _vm_summary(summary: VmSummary) -> Json:
    """Return the summary about VMs as the daemon's snapshots have it."""
    return {
        "managed": summary.managed,
        "recovery": [
            {
                "node": wait.node,
                "code": wait.code,
                "waits_for": wait.waits_for,
                "by_hand": wait.by_hand,
                "until_s": wait.until,
                "why": wait.why or None,
            }
            for wait in summary.recovery
        ],
        "failures": plain_json(summary.failures),
        "paused": plain_json(summary.paused),
        "notices": plain_json(summary.notices),
        "alarms": plain_json(summary.troubles),
    }


def _manager(manager: Manager) -> Json:
    return {
        "name": manager.name,
        "facts": dict(manager.facts),
        "nodes": plain_json(manager.nodes),
        "problems": [{"code": code, "about": about} for code, about in manager.problems],
    }
