"""Parse the files of /etc/pve that describe the guests, whole or as proxmox.sh has shortened them."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final, NamedTuple

Texts = Mapping[str, str]
"""Files by their paths in /etc/pve. A guest's configuration is under its number, and `UNREADABLE` lists failures.
If guests are locked, ``locked`` has the times of their files, and ``tasks`` the node's list of tasks."""

UNREADABLE: Final = "unreadable"
STALE_S: Final = 60
"""pvestatd reports every 10 s. If it hangs, its last lines stay in .rrd for five minutes."""
VOLUME: Final = re.compile(r"(?:ide|sata|scsi|virtio|efidisk|tpmstate|mp|unused)\d+|rootfs")
_HEADER: Final = re.compile(r"([\w-]+):\s*(\S+)")
_KEY: Final = re.compile(r"pve[\d.]*-(vm|node)[\d.-]*/([^:]+)")
"""The first field in .rrd: pve2.3-vm/ID or, since release 9, pve-vm-9.0/ID."""


class Section(NamedTuple):
    kind: str
    name: str
    values: dict[str, str]
    """The values of a repeated key are joined with commas."""

    def words(self, key: str) -> list[str]:
        return re.findall(r"[^\s,;]+", self.values.get(key, ""))

    def is_on(self, key: str) -> bool:
        return is_true(self.values.get(key))


class Status(NamedTuple):
    """What pvestatd reports of a guest."""

    node: str
    title: str = ""
    word: str = ""
    """``stopped``, ``template`` or a run state of QEMU; empty if there is no recent report."""
    started: int | None = None
    memory: int = 0
    """Bytes in use, not the configured maximum. A forecast needs this much free on the guest's target."""

    @property
    def is_active(self) -> bool:
        return self.word not in ("", "stopped", "template")


class Usage(NamedTuple):
    guests: dict[str, Status]
    """By names such as ``vm:100``, in the order of their numbers."""
    free: dict[str, int]
    """The bytes of memory that no guest uses, for each node that reports its memory."""


def texts_in(listing: str) -> dict[str, str]:
    """Return the files in lines of the form ``NAME:LINE``."""
    files: dict[str, list[str]] = {}
    for name, _, text in (line.partition(":") for line in listing.split("\n")):
        files.setdefault(name, []).append(text)
    return {name: "\n".join(lines) for name, lines in files.items()}


def is_true(value: str | None) -> bool:
    """Whether a flag is set. A key without a value is."""
    return value is not None and value.lower() not in ("0", "no", "off", "false")


def number_of(name: str) -> str:
    return name.rpartition(":")[2]


@lru_cache(maxsize=16)
def sections(text: str) -> tuple[Section, ...]:
    found: list[Section] = []
    for line in map(str.rstrip, text.split("\n")):
        if header := _HEADER.fullmatch(line):
            found.append(Section(header[1], header[2], {}))
        elif found and line[:1].isspace():
            key, value = [*line.split(None, 1), ""][:2]
            values = found[-1].values
            values[key] = f"{values[key]},{value}" if key in values else value
    return tuple(found)


def settings(text: str) -> dict[str, str]:
    """Return the keys of datacenter.cfg or of a guest, without those of snapshots and pending changes."""
    current = f"\n{text}".partition("\n[")[0]
    return {key: value.strip() for key, value in re.findall(r"\n([a-z][\w-]*):(.*)", current)}


def options(value: str) -> dict[str, str]:
    """Return the parts of ``nas:disk,size=8G``. The one without a key is under the empty string."""
    parts = (part.strip().partition("=") for part in value.split(",") if part.strip())
    return dict((key, rest) if sign else ("", key) for key, sign, rest in parts)


def replica_of(job: Section, node: str) -> str:
    """Return where a job replicates a guest on `node` to. It changes direction when the guest moves to its target."""
    return job.values.get("source" if job.values.get("target") == node else "target", "")


def volume_of(drive: Mapping[str, str]) -> str:
    return drive.get("") or drive.get("file") or drive.get("volume", "")


def storages_of(configuration: str) -> set[str]:
    """Return the storages of the disks that a guest uses."""
    keys = settings(configuration)
    drives = (options(keys[key]) for key in keys if VOLUME.fullmatch(key) and not key.startswith("unused"))
    return {volume_of(drive).partition(":")[0] for drive in drives if drive.get("media") != "cdrom"}


def active_storages(texts: Texts) -> dict[str, dict[str, int]]:
    """Return them by node, with the percentage in use. pvestatd omits the others, whose last lines grow old."""
    rrd = "\n" + texts.get(".rrd", "")
    lines = re.findall(r"\npve[\d.]*-storage[\d.-]*/([^/:]+)/([^:]+):(\d+):?(\d*):?(\d*)", rrd)
    newest: dict[str, int] = {}
    active: dict[str, dict[str, int]] = {}
    for node, name, at, total, used in sorted(lines, key=lambda line: -int(line[2])):
        if newest.setdefault(node, int(at)) - int(at) <= STALE_S:
            percent = int(_count(used) * 100 / _count(total) + 0.5) if _count(total) else 0
            active.setdefault(node, {}).setdefault(name, percent)
    return active


def usage(texts: Texts) -> Usage:
    """Return what runs where. Raises ValueError without a list of guests."""
    return _usage(texts.get(".vmlist", ""), texts.get(".rrd", ""))


@lru_cache(maxsize=8)
def _usage(vmlist: str, rrd: str) -> Usage:
    keyed = ((_KEY.match(line), line.split(":") + [""] * 9) for line in rrd.split("\n"))
    lines = [(_count(fields[5 if key[1] == "vm" else 3]), key[1], key[2], fields) for key, fields in keyed if key]
    lines.sort()  # After an upgrade, there is a line in each format.
    oldest = lines[-1][0] - STALE_S if lines else 0
    reports = {name: fields for _, kind, name, fields in lines if kind == "vm"}
    try:
        guests = {
            f"{'vm' if one['type'] == 'qemu' else 'ct'}:{number}": _status(one["node"], reports.get(number), oldest)
            for number, one in sorted(json.loads(vmlist).get("ids", {}).items(), key=lambda item: int(item[0]))
        }
    except (KeyError, TypeError, AttributeError, ValueError):
        raise ValueError("/etc/pve/.vmlist is missing or invalid") from None
    free = {}
    for _, kind, name, fields in lines:
        if kind == "node" and _count(fields[8]):
            # The node's figure includes the cache of ZFS, and those of the guests count shared pages twice.
            of_guests = sum(one.memory for one in guests.values() if one.node == name)
            free[name] = _count(fields[8]) - min(_count(fields[9]), of_guests)
    return Usage(guests, free)


def _status(node: str, fields: list[str] | None, oldest: int) -> Status:
    if fields is None:
        return Status(node)
    _, uptime, title, word, template, at, _, _, _, memory = fields[:10]
    if template == "1":
        return Status(node, title, "template")
    if _count(at) < oldest:
        return Status(node, title)
    return Status(node, title, word, None if word == "stopped" else _count(at) - _count(uptime), _count(memory))


def _count(field: str) -> int:
    """Return a number of .rrd, which has U for an unknown one."""
    whole = field.strip().partition(".")[0]
    return int(whole) if whole.isdecimal() else 0
