"""Find what HA does not notice: a pvestatd that hangs, a storage that is inactive or full, and a stale lock. Pure."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast.proxmox_files import STALE_S, active_storages, number_of, sections, storages_of, usage
from coroctl.model import StorageFault

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.forecast.proxmox_files import Texts
    from coroctl.model import Guest

FULL_PERCENT: Final = 95
"""ext4 keeps the rest for root."""
ENDED_S: Final = 90
"""A configuration may have been read this long before its task ended."""
GRACE_S: Final = {"migrate": 600, "disk": ENDED_S}
"""A migrated guest arrives locked until its former node has cleaned up. A container is locked before its task."""
_PREALLOCATED: Final = ("lvm", "iscsi", "iscsidirect")
"""The types of storage on which a guest never needs more space than it has."""
_WITHOUT_TASK: Final = ("", "suspended", "mounted", "fstrim", "create")
"""``qm importovf`` holds the last of these while it copies the disks."""
_TASK: Final = re.compile(r"(?m)^UPID:(?:[^:]*:){4}([^:]*):([^:]*):[^:]*: \d(?: ([0-9A-F]+))?")
"""The type of a task, its guest, and the time of its end."""


def silent_nodes(texts: Texts, online: set[str], now: float) -> set[str]:
    """Return the nodes whose pvestatd has not finished a round lately. It reports storages last."""
    started = re.search(r'"starttime": (\d+)', texts.get(".version", ""))  # pmxcfs starts with an empty .rrd.
    if (rrd := texts.get(".rrd")) is None or (started and now - int(started[1]) <= STALE_S):
        return set()
    rrd = f"\n{rrd}"  # A pattern that begins with a literal is found much faster.
    of_storages = re.findall(r"\npve[\d.]*-storage[\d.-]*/([^/:]+)/[^:]+:(\d+)", rrd)
    if not (others := re.findall(r"\npve[\d.]*-node[\d.-]*/([^:]+):(?:[^:\n]*:){2}(\d+)", rrd)):
        places = {number_of(name): one.node for name, one in usage(texts).guests.items()}
        of_guests = re.findall(r"\npve[\d.]*-vm[\d.-]*/(\d+):(?:[^:\n]*:){4}(\d+)", rrd)
        others = [(places.get(number, ""), at) for number, at in of_guests]
        online = online & {*places.values(), *dict(of_storages)}
    last: dict[str, int] = {}
    for lines in (others, of_storages):
        last |= sorted((node, int(at)) for node, at in lines)
    return {node for node in online if now - last.get(node, 0) > STALE_S}


def storage_faults(texts: Texts, reporting: set[str], guests: Sequence[Guest]) -> Iterator[StorageFault]:
    active = active_storages(texts)
    for storage in (one for one in sections(texts.get("storage.cfg", "")) if not one.is_on("disable")):
        nodes = sorted(reporting.intersection(active, storage.words("nodes") or active))
        used = {node: active[node][storage.name] for node in nodes if storage.name in active[node]}
        full = [node for node in used if used[node] >= FULL_PERCENT and storage.kind not in _PREALLOCATED]
        for state, where in (("inactive", [node for node in nodes if node not in used]), ("full", full)):
            if where:
                there = (one.name for one in guests if one.node in where and one.state in ("running", "paused"))
                users = tuple(name for name in there if storage.name in storages_of(texts.get(number_of(name), "")))
                percent = max(used.values()) if state == "full" else None
                yield StorageFault(storage.name, state, tuple(where), users, percent)


def stale_locks(texts: Texts, node: str, guests: Sequence[Guest], now: float) -> Iterator[str]:
    """Yield the guests of this node whose lock none of its tasks can hold. Only a node itself knows its tasks."""
    if "tasks" not in texts:
        return
    busy = {
        number if number.isdecimal() and "clone" not in kind else "any"  # A clone's task names only the original.
        for kind, number, end in _TASK.findall(texts["tasks"])
        if not kind.endswith(("proxy", "shell")) and (not end or now - int(end, 16) < ENDED_S)
    }
    written = dict(re.findall(rf"nodes/{re.escape(node)}/[^/]+/(\d+)\.conf (\d+)", texts.get("locked", "")))
    for one in (one for one in guests if one.node == node and one.lock not in _WITHOUT_TASK):
        number = number_of(one.name)
        is_new = one.lock in GRACE_S and now - float(written.get(number, now)) < GRACE_S[one.lock]
        if not is_new and busy.isdisjoint((number, "any")):
            yield one.name
