"""Collect the files of Proxmox VE on this node, as proxmox.sh does over ssh. Blocks."""

from __future__ import annotations

import stat
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from coroctl.analysis.forecast.proxmox_files import UNREADABLE, number_of, usage
from coroctl.errors import CoroctlError
from coroctl.sources.managers.proxmox.status import NOT_MOUNTED, Files, parse
from coroctl.sources.run_command import output

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from coroctl.model import Guest, Manager

SLOW_S: Final = 30.0
"""How long Ceph's health is used, and the guests' configurations while the list of guests does not change."""
CEPH_S: Final = 30.0
_SHARED: Final = (
    *(".version", ".vmlist", ".rrd", "datacenter.cfg", "storage.cfg", "replication.cfg", "ceph.conf"),
    *("ha/resources.cfg", "ha/groups.cfg", "ha/rules.cfg"),
    *("mapping/pci.cfg", "mapping/usb.cfg", "mapping/directory.cfg"),
)


class Reader:
    """Reads one node again and again. Ceph is asked on a thread of its own, since it hangs without its monitors."""

    def __init__(self, root: Path = Path("/")) -> None:
        self._root, self._pve = root, root / "etc/pve"
        self._guests: tuple[Guest, ...] = ()
        self._configurations: tuple[object, dict[str, str]] = None, {}
        self._ceph, self._ceph_due = "", 0.0
        self._ceph_answered = threading.Event()

    def read(self, patience_s: float = CEPH_S) -> Manager | None:
        """Return what Proxmox VE reports; None if this is no node of it. Raises PermissionError for ordinary users."""
        pve, deadline = self._pve, time.monotonic() + patience_s
        try:
            members = (pve / ".members").read_text()
            # Without quorum its file system takes the right to write away from all files and folders.
            is_writable = bool((pve / "nodes").stat().st_mode & stat.S_IWUSR)
        except PermissionError:
            raise
        except OSError:
            return NOT_MOUNTED if (self._root / "usr/bin/pvecm").exists() else None
        texts, resources = _texts(pve, _SHARED), pve / "ha/resources.cfg"
        if "ceph.conf" in texts and time.monotonic() >= self._ceph_due:
            self._ceph_due = float("inf")
            threading.Thread(target=self._ask_ceph, name="asks Ceph", daemon=True).start()
        occasion = texts.get(".vmlist"), texts.get("ha/resources.cfg"), time.monotonic() // SLOW_S
        if self._configurations[0] != occasion:
            self._configurations = occasion, _configurations(pve, texts)
        if "ceph.conf" in texts:
            self._ceph_answered.wait(deadline - time.monotonic())
        files = Files(
            members,
            is_writable,
            _content(pve / "corosync.conf"),
            _content(self._root / "etc/corosync/corosync.conf"),
            _content(pve / "ha/manager_status").decode(),
            resources.stat().st_mtime if resources.exists() else 0,
            {node.name: _content(node / "lrm_status").decode() for node in (pve / "nodes").iterdir()},
            time.time(),
            texts | self._configurations[1],
            _content(self._root / "var/lib/pve-manager/pve-replication-state.json").decode(errors="replace"),
            self._ceph,
        )
        found = parse(files, self._guests)
        self._guests = found.guests
        return found

    def _ask_ceph(self) -> None:
        try:
            self._ceph = ask_ceph(["health"], str(self._root / "usr/bin/ceph"))
        except CoroctlError as error:
            self._ceph = str(error)
        self._ceph_due = time.monotonic() + SLOW_S / 2
        self._ceph_answered.set()


THIS_NODE: Final = Reader()


def ask_ceph(words: Sequence[str], program: str = "ceph") -> str:
    """A node without daemons of Ceph may lack the link /etc/ceph/ceph.conf."""
    return output([program, "--conf=/etc/pve/ceph.conf", "--connect-timeout=10", "--format=json", *words], CEPH_S)


def listing(pve: Path) -> str:
    """Return the files that a forecast needs, in lines of the form ``NAME:LINE``."""
    texts = _texts(pve, _SHARED)
    texts |= _configurations(pve, texts)
    return "\n".join(f"{name}:{line}" for name, text in texts.items() for line in text.split("\n"))


def _texts(pve: Path, names: Iterable[str]) -> dict[str, str]:
    texts: dict[str, str] = {}
    for name in names:
        try:
            texts[name] = (pve / name).read_bytes().decode(errors="replace")
        except FileNotFoundError:
            continue
        except OSError:
            texts[UNREADABLE] = name
    return texts


def _configurations(pve: Path, texts: dict[str, str]) -> dict[str, str]:
    """Return those of all guests and, if one is locked, this node's tasks. The parser reports what lacks."""
    found, locked = {}, []
    with suppress(ValueError):
        for name, status in usage(texts).guests.items():
            number = number_of(name)
            file = pve / f"nodes/{status.node}/{'lxc' if name.startswith('ct:') else 'qemu-server'}/{number}.conf"
            with suppress(OSError):
                found[number] = file.read_bytes().decode(errors="replace")
                if "lock:" in found[number]:
                    locked.append(f"{file} {file.stat().st_mtime:.0f}")
    if locked:
        with suppress(OSError):
            tasks = (pve / "../../var/log/pve/tasks/active").read_text(errors="replace")
            found |= {"locked": "\n".join(locked), "tasks": tasks}
    return found


def _content(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except (FileNotFoundError, NotADirectoryError):
        return b""
