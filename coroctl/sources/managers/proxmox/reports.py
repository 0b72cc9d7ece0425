"""Join the reports of proxmox.sh into a `Manager`. Those on Ceph and on the guests' configurations come separately."""

from __future__ import annotations

import base64
import re
import zlib
from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast.proxmox_files import texts_in
from coroctl.model import Manager, MissingData
from coroctl.sources.managers.proxmox import status as proxmox

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.sources.sections import Sections

NAMES: Final = ("proxmox", "configurations", "ceph")
UNPACKED_MAX: Final = 16 << 20


def is_readable(main: Sections) -> bool:
    """Return whether the main report has come from a mounted /etc/pve."""
    return "now" in main


def joined(reports: Mapping[str, Sections], before: Manager | MissingData | None) -> Manager | MissingData:
    """Return what the current reports say, or why they cannot be used. `before`: the last result."""
    main = reports["proxmox"]
    if "denied" in main:
        return MissingData("manager", "only root may read /etc/pve")
    if "unmounted" in main:
        return proxmox.NOT_MOUNTED
    if "hung" in main:
        return proxmox.HUNG
    last = before if isinstance(before, Manager) else Manager(proxmox.NAME, ())
    configurations = reports.get("configurations", {})
    try:
        found = proxmox.parse(_files(main, configurations, reports.get("ceph", {})), last)
    except Exception as error:  # noqa: BLE001 - whatever a host answers, the console goes on
        return MissingData("manager", str(error) or type(error).__name__)
    is_behind = "changed" in configurations and configurations["changed"].strip() != main["changed"].strip()
    if is_behind and found.losses is None and last.losses is not None:  # A guest has just been added to HA.
        return found._replace(losses=last.losses, unexamined="")
    return found


def _files(main: Sections, configurations: Sections, ceph: Sections) -> proxmox.Files:
    texts = {name: data.decode(errors="replace") for name, data in main.items()}
    listing = _unpacked(configurations["listing.gz"]) if "listing.gz" in configurations else ""
    ring_changed, ring = _last_ring(texts["rings"])
    return proxmox.Files(
        members=texts["members"],
        is_writable=texts["mode"][2:3] == "w",
        shared_conf=main["etc/pve/corosync.conf"],
        own_conf=main["etc/corosync/corosync.conf"],
        manager_status=_unpacked(main["status.gz"]),
        resources_changed=int(texts["changed"] or 0),
        lrm_status={name.split("/")[-2]: text for name, text in texts.items() if name.endswith("/lrm_status")},
        now=int(texts["now"]),
        texts=texts_in(_unpacked(main["shared.gz"]) + listing),
        replication=_unpacked(main["replication.gz"]),
        ceph=ceph.get("health", b"").decode(errors="replace"),
        ring=ring,
        ring_changed=ring_changed,
    )


def _last_ring(lines: str) -> tuple[int, int | None]:
    """Return when corosync stored its last membership, and its number. A former node ID leaves an older file."""
    stored = [(int(at), int(number)) for at, number in re.findall(r"(?m)^(\d+) (\d+)$", lines)]
    return max(stored) if stored else (0, None)


def _unpacked(data: bytes) -> str:
    gzip = zlib.decompressobj(zlib.MAX_WBITS | 16)
    text = gzip.decompress(base64.b64decode(data), UNPACKED_MAX)
    if not gzip.eof:
        raise ValueError("the report on /etc/pve is incomplete or too large")
    return text.decode(errors="replace")
