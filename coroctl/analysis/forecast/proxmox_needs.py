"""Decide from its configuration whether a guest of Proxmox VE can migrate to other nodes, or be recovered there.

HA chooses a node without regard to disks and devices, so a guest must be able to run on each node that it may choose.

Shared storage allows both. Replicated disks do too, but a recovery has only the data of the last replication. Other
local disks prevent a recovery, and make a migration uncertain, since they must be copied. A local CD image, a host
device, an unshared path, and a storage or mapping that a candidate lacks prevent both. A linked clone on local storage,
a mapped device that cannot migrate live, and a lock prevent a migration; only some locks prevent a recovery.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from coroctl.analysis.forecast.proxmox_files import (
    VOLUME,
    Section,
    active_storages,
    is_true,
    number_of,
    options,
    replica_of,
    sections,
    settings,
    storages_of,
    volume_of,
)
from coroctl.catalogue.forecast import Note
from coroctl.words import listed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from coroctl.analysis.forecast.proxmox_files import Texts
    from coroctl.model import Subsystem

DOUBTS: Final = (
    "guest-unread",
    "storage-unknown",
    "disks-copied",
    "replication-fails",
    "vnc-clipboard",
    "rule-unknown",
)
"""The notes after which it is not known whether the guest arrives."""
REMARKS: Final = ("from-replica",)
"""The notes that are no obstacle."""
_SHARED: Final = ("nfs", "cifs", "glusterfs", "rbd", "cephfs", "iscsi", "iscsidirect", "zfs", "drbd", "pbs")
"""The types of storage that are shared without saying so."""
_LOCAL: Final = ("dir", "btrfs", "lvm", "lvmthin", "zfspool")
_SEND_SNAPSHOTS: Final = ("btrfs", "zfspool")
"""The types of local storage from which a container can migrate with its snapshots."""
_DEVICE: Final = re.compile(r"(hostpci|usb|virtiofs|serial|parallel|dev)\d+")
_MAPPINGS: Final = {"hostpci": "pci", "usb": "usb", "virtiofs": "directory"}
_EVERYWHERE: Final = ("socket", "spice", "/dev/net/tun", "/dev/fuse")
_LASTING_LOCKS: Final = ("create", "destroyed", "disk", "fstrim")
"""HA removes all other locks when it recovers a guest."""


class Journey(NamedTuple):
    name: str
    source: str
    targets: frozenset[str]
    is_migration: bool
    is_moving: bool = False
    """Whether HA is moving the guest already, so that the lock ``migrate`` is its own."""

    @property
    def is_live(self) -> bool:
        return self.is_migration and self.name.startswith("vm:")


class Needs:
    """The storages, mapped devices and replicas of a cluster."""

    def __init__(self, texts: Texts, subsystems: Sequence[Subsystem]) -> None:
        self._texts, self._active = texts, active_storages(texts)
        self._unsynced = {job for one in subsystems for job in one.unsynced}
        self._failing = {job for one in subsystems for job in one.failing}
        self._storages = {"local": Section("dir", "local", {})}
        self._storages |= {one.name: one for one in sections(texts.get("storage.cfg", ""))}
        self._mappings = {
            (key, one.name): one
            for key, file in _MAPPINGS.items()
            # Their headers have no type.
            for one in sections(re.sub(r"(?m)^(?=\w)", "mapping: ", texts.get(f"mapping/{file}.cfg", "")))
        }
        self._jobs: dict[str, list[Section]] = {}
        for job in sections(texts.get("replication.cfg", "")):
            if not job.is_on("disable") and "remove_job" not in job.values:
                self._jobs.setdefault(job.name.partition("-")[0], []).append(job)

    def notes(self, journey: Journey) -> Iterator[Note]:
        """Yield the obstacles, `DOUBTS` and `REMARKS`."""
        config = settings(self._texts.get(number_of(journey.name), ""))
        if not config:
            yield Note("guest-unread")
        for key, value in config.items():
            if VOLUME.fullmatch(key):
                if journey.is_migration or not key.startswith("unused"):
                    yield from self._volume(journey, key, options(value), has_snapshots="parent" in config)
            elif device := _DEVICE.fullmatch(key):
                yield from self._device(journey, key, device[1], options(value))
            elif key in ("ivshmem", "amd-sev", "intel-tdx") and journey.is_live:
                yield _note("not-live", key)
            elif key == "vga" and journey.is_live and options(value).get("clipboard") == "vnc":
                yield Note("vnc-clipboard")
            elif key == "lock" and _is_held_up_by_lock(journey, value):
                yield _note("guest-locked", value)

    def is_tied_to_replicas(self, journey: Journey) -> bool:
        """Return True if qm refuses the journey because of the VM's replication jobs, even disabled ones."""
        every = sections(self._texts.get("replication.cfg", ""))
        jobs = [job for job in every if job.name.partition("-")[0] == number_of(journey.name)]
        replicas = {replica_of(job, journey.source) for job in jobs if "remove_job" not in job.values}
        return journey.is_live and bool(jobs) and not journey.targets <= replicas

    def has_local_disks(self, name: str) -> bool:
        """Return True if a disk of the guest is on a storage that is not known to be shared."""
        storages = storages_of(self._texts.get(number_of(name), ""))
        return any(not _is_shared(self._storages[storage]) for storage in storages if storage in self._storages)

    def _volume(self, journey: Journey, key: str, drive: dict[str, str], *, has_snapshots: bool) -> Iterator[Note]:
        volume = volume_of(drive)
        if volume in ("none", "cdrom") or volume.startswith("/"):
            if volume != "none" and not is_true(drive.get("shared")):
                yield _note("host-path", key)
            return
        name = volume.partition(":")[0]
        if (storage := self._storages.get(name)) is None:
            yield _note("storage-unknown", name)
        elif lack := self._lack(storage, journey.targets):
            yield _note("not-available", f"the storage {name} ({lack})")
        elif _is_shared(storage) or re.search(r"vm-\d+-cloudinit", volume):
            return  # A cloud-init drive is generated at each start.
        elif storage.kind not in _LOCAL:
            yield _note("storage-unknown", name)
        elif drive.get("media") == "cdrom":
            yield _note("local-iso", name)
        elif journey.is_migration and re.search(r"[:/]base(vol)?-\d+-[^/]+/", volume):
            yield _note("linked-clone", name)
        elif journey.is_migration and not journey.is_live and has_snapshots and storage.kind not in _SEND_SNAPSHOTS:
            yield _note("snapshot-stays", name)  # pct finds that out only after it has shut the container down.
        else:
            is_replicated = storage.kind == "zfspool" and is_true(drive.get("replicate", "1"))
            jobs = self._jobs.get(number_of(journey.name), []) if is_replicated else []
            yield from self._local_disk(journey, name, jobs, has_snapshots=has_snapshots)

    def _lack(self, storage: Section, targets: frozenset[str]) -> str:
        """Return where or why the storage cannot be used; empty if it can."""
        if storage.is_on("disable"):
            return "disabled"
        if (nodes := storage.words("nodes")) and (lacking := targets - {*nodes}):
            return listed(sorted(lacking))
        inactive = sorted(node for node in targets & self._active.keys() if storage.name not in self._active[node])
        return f"inactive on {listed(inactive)}" if inactive else ""

    def _local_disk(
        self, journey: Journey, storage: str, jobs: list[Section], *, has_snapshots: bool
    ) -> Iterator[Note]:
        replicas = {replica_of(job, journey.source): job.name for job in jobs}
        lacking = sorted(node for node in journey.targets if node not in replicas or replicas[node] in self._unsynced)
        if not lacking:
            if not journey.is_migration:
                yield Note("from-replica")
            elif any(replicas[node] in self._failing for node in journey.targets):
                yield Note("replication-fails")
        elif not journey.is_migration:
            yield _note("no-replica", listed(lacking)) if jobs else _note("local-disk", storage)
        elif journey.is_live and has_snapshots and journey.targets - replicas.keys():
            yield _note("not-live", f"a snapshot on {storage}")
        else:
            yield _note("disks-copied", storage)

    def _device(self, journey: Journey, key: str, kind: str, device: dict[str, str]) -> Iterator[Note]:
        given = device.get("") or device.get("host") or device.get("path") or device.get("dirid", "")
        if not (name := given if kind == "virtiofs" else device.get("mapping")):
            if given.lower() not in _EVERYWHERE:
                yield _note("host-device", key)
            return
        mapping = self._mappings.get((kind, name), Section(kind, name, {}))
        if lacking := [node for node in sorted(journey.targets) if f"node={node}" not in mapping.words("map")]:
            yield _note("not-available", f"the mapping {name} ({listed(lacking)})")
        elif journey.is_live and not mapping.is_on("live-migration-capable"):
            yield _note("not-live", key)


def _is_shared(storage: Section) -> bool:
    return storage.kind in _SHARED or storage.is_on("shared")


def _is_held_up_by_lock(journey: Journey, lock: str) -> bool:
    if not journey.is_migration:
        return lock in _LASTING_LOCKS
    return not (journey.is_moving and lock == "migrate")


def _note(code: str, detail: str) -> Note:
    return Note(code, {"detail": detail})
