"""Warns of a guest's I/O errors. By default QEMU passes them on to the guest, and libvirt shows the VM as running."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.vms.types import Notice

if TYPE_CHECKING:
    from coroctl.daemon.event_log.entries import Note
    from coroctl.daemon.hypervisor.interface import DiskError
    from coroctl.daemon.hypervisor.passing_notices import PassingNotices

QUIET_S = 600.0
"""The warning ends when the disk has had no error for this time."""
UNSPECIFIED = "a read or write failed"
REASONS = {"enospc": "no space left", "": UNSPECIFIED, "other": UNSPECIFIED, "message": UNSPECIFIED}
"""By libvirt's word. It tells only a full disk from the other errors."""


def warn(name: str, error: DiskError, notices: PassingNotices, note: Note) -> None:
    """Raise or prolong the warning about a disk of the VM `name`. Only its beginning is logged."""
    # The path comes last, because a heartbeat may cut the text off.
    text = f"I/O errors on its disk {error.alias} ({REASONS.get(error.reason, error.reason)}); check "
    text += error.path or "the disk's storage"
    subject = f"disk {error.alias}"
    if not notices.stands(error.uuid, subject):
        note("machine-io-error", machine=name, text=text)
    notices.renew(error.uuid, subject, Notice(name, text), QUIET_S)
