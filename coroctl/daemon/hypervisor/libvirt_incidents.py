"""Turns libvirt's events into incidents: why a VM's process has ended, and which of its disks has failed or moved.

The callbacks run on libvirt's event thread. The other methods block, and raise libvirt's own errors.

I/O errors are taken from QEMU's own event, which libvirt passes on. libvirt's IO_ERROR_REASON must not be registered:
libvirtd 9.0 cannot encode it for a disk without a path, such as NBD's default export, and spends so long on each
attempt that a guest which keeps trying stops it from answering at all. That event also lacks the reason.
"""

from __future__ import annotations

import json
import threading
import time
from importlib import import_module
from typing import TYPE_CHECKING, Any

from coroctl.daemon.hypervisor.definition import parsed
from coroctl.daemon.hypervisor.interface import DiskError, Pivoted, StopCause, Stopped

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.daemon.hypervisor.interface import Incident

WINDOW_S = 1.0
"""Within this time, only the first error of each disk is passed on."""
STORM = 50
"""So many I/O errors within the window are a storm. Each costs time that the daemon needs for its lease."""


class IncidentListener:
    """Belongs to one connection. `flooded` is called in a storm of I/O errors, and should have it muted for a while."""

    def __init__(
        self, virt: Any, connection: Any, happened: Callable[[Incident], None], flooded: Callable[[], None]
    ) -> None:
        self._virt = virt
        self._qemu = import_module("libvirt_qemu")  # a part of libvirt-python
        self._connection = connection
        self._happened = happened
        self._flooded = flooded
        self._causes = _causes(virt)
        self._shutdowns: dict[str, int] = {}
        """For each VM that is ending, libvirt's detail that says who has asked for that."""
        self._job_paths: dict[str, str] = {}
        """For each VM, the path in the first of the two events about a block job."""
        self._window_ends = 0.0
        self._errors = 0
        self._failed_disks: set[tuple[str, str]] = set()
        self._registering = threading.Lock()
        self._callback: int | None = None
        self._is_closed = False

    def lifecycle(self, uuid: str, event: int, detail: int) -> None:
        virt = self._virt
        if event == virt.VIR_DOMAIN_EVENT_SHUTDOWN:
            # The first one counts: after a guest's own shutdown, libvirt ends QEMU with a signal.
            self._shutdowns.setdefault(uuid, detail)
        elif event == virt.VIR_DOMAIN_EVENT_STOPPED:
            cause = self._causes.get(detail, StopCause.UNKNOWN)
            # QEMU ends in good order on SIGTERM, and libvirt calls that a shutdown, too.
            by_signal = self._shutdowns.pop(uuid, None) == virt.VIR_DOMAIN_EVENT_SHUTDOWN_HOST
            self._happened(Stopped(uuid, StopCause.TERMINATED if by_signal and cause is StopCause.SHUTDOWN else cause))
        elif event in (virt.VIR_DOMAIN_EVENT_STARTED, virt.VIR_DOMAIN_EVENT_RESUMED):
            self._shutdowns.pop(uuid, None)  # A reboot may begin with a shutdown.

    def note_job_path(self, _connection: Any, domain: Any, path: str, *_event: Any) -> None:
        """Take the first event about a block job, which names the disk by its present path, unless it is remote."""
        self._job_paths[domain.UUIDString()] = path

    def report_pivot(self, _connection: Any, domain: Any, disk: str, *event: Any) -> None:
        """Take the second event about a block job, which names the disk by its target."""
        virt = self._virt
        kind, status, _opaque = event
        path = self._job_paths.pop(domain.UUIDString(), "")
        can_move = kind in (virt.VIR_DOMAIN_BLOCK_JOB_TYPE_COPY, virt.VIR_DOMAIN_BLOCK_JOB_TYPE_ACTIVE_COMMIT)
        if path and can_move and status == virt.VIR_DOMAIN_BLOCK_JOB_COMPLETED:
            self._happened(Pivoted(domain.UUIDString(), disk, path))

    def listen(self) -> None:
        """Have libvirtd send I/O errors."""
        with self._registering:
            # A callback that is registered after `close` would keep the connection open for ever.
            if self._callback is not None or self._is_closed:
                return
            try:
                register = self._qemu.qemuMonitorEventRegister
                self._callback = register(self._connection, None, "BLOCK_IO_ERROR", self._io_error, None)
            except self._virt.libvirtError as error:
                if error.get_error_code() != self._virt.VIR_ERR_NO_SUPPORT:  # a driver without QEMU
                    raise

    def mute(self) -> None:
        with self._registering:
            if self._callback is not None:
                self._qemu.qemuMonitorEventDeregister(self._connection, self._callback)
                self._callback = None

    def close(self) -> None:
        self._is_closed = True
        self.mute()

    def _io_error(self, _connection: Any, domain: Any, *event: Any) -> None:
        _name, _seconds, _microseconds, text, _opaque = event
        details = json.loads(text)
        node = details.get("node-name") or details.get("device", "")
        now = time.monotonic()
        if now >= self._window_ends:
            self._window_ends = now + WINDOW_S
            self._errors = 0
            self._failed_disks.clear()
        uuid = domain.UUIDString()
        if (uuid, node) not in self._failed_disks:
            self._failed_disks.add((uuid, node))
            self._happened(DiskError(uuid, node, details.get("reason", "no reason given")))
        self._errors += 1
        if self._errors == STORM:
            self._flooded()


def disk_name(live_xml: str, node: str) -> str:
    """Return the target of the disk whose image QEMU calls "libvirt-INDEX-..."; empty if there is none."""
    for disk in parsed(live_xml).iterfind("devices/disk"):
        target = disk.find("target")
        if target is not None and any(node.startswith(f"libvirt-{part.get('index')}-") for part in disk.iter()):
            return target.get("dev", "")
    return ""


def _causes(virt: Any) -> dict[int, StopCause]:
    return {
        virt.VIR_DOMAIN_EVENT_STOPPED_SHUTDOWN: StopCause.SHUTDOWN,
        virt.VIR_DOMAIN_EVENT_STOPPED_DESTROYED: StopCause.DESTROYED,
        virt.VIR_DOMAIN_EVENT_STOPPED_CRASHED: StopCause.CRASHED,
        virt.VIR_DOMAIN_EVENT_STOPPED_MIGRATED: StopCause.MIGRATED,
        virt.VIR_DOMAIN_EVENT_STOPPED_SAVED: StopCause.SAVED,
        virt.VIR_DOMAIN_EVENT_STOPPED_FAILED: StopCause.FAILED,
        virt.VIR_DOMAIN_EVENT_STOPPED_FROM_SNAPSHOT: StopCause.SNAPSHOT,
    }
