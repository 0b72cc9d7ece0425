"""systemd's journal as a log like any other: what this node's cluster software, systemd and the kernel say.

journalctl reads the journal and follows it; its lines are kept in memory.
"""

from __future__ import annotations

import errno
import os
import select
import subprocess
from contextlib import suppress
from glob import glob
from typing import Final

from coroctl_widgets.logfile.memory_file import MemoryFile

JOURNAL: Final = "journal"
"""Stands for the journal wherever the path of a log is expected."""
MOST_LINES: Final = 50_000
"""The newest so many lines are read: journalctl needs a second of processor time for 70,000."""
FOLDERS: Final = "/var/log/journal", "/run/log/journal"
UNITS: Final = (
    *("corosync", "corosync-qdevice", "corolistener", "corolistener-guard", "pacemaker", "pacemaker_remote", "sbd"),
    *("pve-cluster", "pve-ha-lrm", "pve-ha-crm", "watchdog-mux", "dlm"),
)
"""Units that this node does not have cost nothing."""
MATCHES: Final = (
    *(f"_SYSTEMD_UNIT={unit}.service" for unit in UNITS),
    *("+", "_PID=1", *(f"UNIT={unit}.service" for unit in UNITS)),
    *("+", "_TRANSPORT=kernel", *(f"PRIORITY={level}" for level in range(4))),
)
"""What the units say, what systemd says of them, and the kernel's errors, among them those of watchdogs."""
_JOURNALCTL: Final = "journalctl", "--no-pager", "--no-hostname", "--output=short-iso-precise"


class Journal(MemoryFile):
    """The newest lines of the journal, and those that it gets."""

    def __init__(self, lines: int = MOST_LINES) -> None:
        """Raises OSError if there is no journalctl, or if this user may not read the journal."""
        check_access()
        command = [*_JOURNALCTL, f"--lines={max(lines, 1)}", "--show-cursor", *MATCHES]
        said = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False).stdout
        text, found, cursor = said.rpartition(b"-- cursor: ")
        self._after = [f"--after-cursor={cursor.decode().strip()}"] if found else []
        if found and _boot_id() not in cursor:
            # Otherwise --follow shows only this boot, and in a container a sandboxed service sees the host's boot ID.
            self._after.append("--merge")
        self._follower: subprocess.Popen[bytes] | None = None
        super().__init__(text if found else said)

    def receive(self, timeout_s: float) -> bytes:
        if self._follower is None:
            command = [*_JOURNALCTL, "--follow", "--no-tail", *self._after, *MATCHES]
            self._follower = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        pipe = self._follower.stdout
        assert pipe is not None
        if not select.select([pipe], [], [], timeout_s)[0]:
            return b""
        if data := os.read(pipe.fileno(), 1 << 16):
            return data
        raise OSError("journalctl has ended")

    def close(self) -> None:
        super().close()
        if self._follower is not None:
            self._follower.kill()
            self._follower.communicate()


def _boot_id() -> bytes:
    with suppress(OSError), open("/proc/sys/kernel/random/boot_id", "rb") as file:  # noqa: PTH123
        return file.read().strip().replace(b"-", b"")
    return b""


def check_access() -> None:
    """Raise PermissionError if this user may not read the system's journal: journalctl would just show less."""
    if journal_folders() and not is_readable():
        raise PermissionError(errno.EACCES, "only root and members of the group systemd-journal may read it")


def is_readable() -> bool:
    return any(os.access(f"{folder}/system.journal", os.R_OK) for folder in journal_folders())


def journal_folders() -> list[str]:
    """Return the folders with journals, one for each machine id; none if systemd-journald does not run here."""
    return [path for folder in FOLDERS for path in glob(f"{folder}/*")]  # noqa: PTH207 - pathlib costs a command 5 ms
