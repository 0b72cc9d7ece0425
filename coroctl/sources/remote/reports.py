"""Build a node's snapshot from the reports of node.sh.

Time is counted in the script's beats, one a second: a report that stays away while they go on has a tool that hangs.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from coroctl.model import Availability, MissingData, Snapshot
from coroctl.sources import snapshot_json
from coroctl.sources.config.snapshot import from_content, with_content
from coroctl.sources.corosync import tools
from coroctl.sources.corosync.last_error import last_of
from coroctl.sources.live import silenced
from coroctl.sources.managers.proxmox import reports as proxmox_reports
from coroctl.sources.managers.reader import fitted
from coroctl.sources.query import CONF, DENIED, NO_RING, NOT_RUNNING
from coroctl.sources.remote.manager_reports import manager_in, silent
from coroctl.sources.remote.printable import printable_json
from coroctl.sources.remote.transport.connection import BadAnswer
from coroctl.sources.sections import Sections, sections_in
from coroctl.typed_json import parse
from coroctl.words import NO_ANSWER, THIS_NODE

if TYPE_CHECKING:
    from coroctl.model import Manager

BYTES_MAX: Final = 4 << 20
FROZEN: Final = "corosync does not answer: frozen or starved"
LATE: Final = {"corosync": 4, "stream": 6, "status": 10, "pacemaker": 8, "proxmox": 8, "configurations": 60, "ceph": 60}
"""After so many beats without a report, its tools hang."""
FIRST: Final = 3
"""How many beats the first snapshot waits for the reports of the tools."""
FIRST_OF_PROXMOX: Final = 5
"""The same for /etc/pve, whose readers take turns, and whose silence is a critical alarm."""
_OWN: Final = ("status", "stream")
"""The reports of the node's coroctl. `status` is what an earlier release prints, and replaces a stream that ends."""
_MANAGERS: Final = ("pacemaker", "proxmox")
_NAMES: Final = (*LATE, "figures", "files")
_HASH: Final = re.compile(r"^(?:([0-9a-f]{64}) |missing) (etc/corosync/(?:corosync\.conf|authkey))$", re.MULTILINE)


class Reports:
    """The latest report of each kind on one connection."""

    def __init__(self, *, from_coroctl: bool) -> None:
        self.from_coroctl = from_coroctl
        self.beats = 0
        self._arriving: dict[str, bytearray] = {}
        self._latest: dict[str, Sections] = {}
        self._held: bytes | None = None
        """A report on corosync that contradicts itself. It is held back until the next one."""
        self._at: dict[str, int] = {}
        self._late: frozenset[str] = frozenset()
        self._manager: Manager | MissingData | None = None
        self._is_unmanaged = False
        self._is_proxmox = False

    def take(self, name: str, kind: str, data: bytes) -> bool:
        """Take a frame; return whether the snapshot may have changed. Raises BadAnswer."""
        if kind == "beat":
            self.beats += 1
            return self._judge() or self.beats in (FIRST, LATE["status"])
        if kind == "unmanaged":
            self._is_unmanaged = True
            return True
        if (name, kind) == ("proxmox", "begun"):
            self._is_proxmox = True
            return False
        if name not in _NAMES:
            raise BadAnswer("an unknown report")
        if kind == "bytes":
            self._arriving.setdefault(name, bytearray()).extend(data)
            if len(self._arriving[name]) > BYTES_MAX:
                raise BadAnswer(f"a report is larger than {BYTES_MAX >> 20} MiB")
            return False
        self._at[name] = self.beats
        arrived = bytes(self._arriving.pop(name, b""))
        if name == "corosync":
            arrived = self._confirmed(arrived)
        if not arrived:
            return name in self._late and self._judge()
        self._store(name, arrived)
        self._judge()
        return True

    @property
    def is_complete(self) -> bool:
        """Whether everything has arrived once, or has been awaited for long enough."""
        if self.from_coroctl:
            return ("files" in self._latest and bool(self._first_of(_OWN))) or self.beats >= LATE["status"]
        if "proxmox" in self._latest and not self._latest.keys() >= {*proxmox_reports.NAMES}:
            return self.beats >= FIRST
        if self._is_proxmox and "proxmox" not in self._latest:
            return self.beats >= FIRST_OF_PROXMOX
        has_manager = self._is_unmanaged or bool(self._first_of(_MANAGERS))
        return (has_manager and {"corosync", "figures", "files"} <= self._latest.keys()) or self.beats >= FIRST

    @property
    def counts_recent(self) -> bool:
        """Whether the snapshot already has the rises of corosync's counters."""
        return self._first_of(_OWN) == "stream"

    def hashes(self) -> Mapping[str, str]:
        listing = self._latest.get("files", {}).get("hashes", b"").decode(errors="replace")
        return {f"/{path}": digest for digest, path in _HASH.findall(listing)}

    def version(self) -> str:
        """Return the version of the node's coroctl. Earlier releases do not report theirs."""
        found = re.match(rb'\{"coroctl": "([\w.+-]{1,40})"', self._latest.get("stream", {}).get("json", b""))
        return found[1].decode() if found else "unknown" if self.from_coroctl else ""

    def snapshot(self) -> Snapshot:
        """Return the snapshot, with all its values checked and printable. Raises BadAnswer."""
        try:
            if not self.from_coroctl:
                return snapshot_json.from_json(printable_json(snapshot_json.to_json(self._from_tools())))
            name = self._first_of(_OWN)
            found = snapshot_json.from_json(printable_json(parse(self._latest[name]["json"])))
        except Exception as error:  # noqa: BLE001 - whatever a host answers, the console goes on
            raise BadAnswer(printable_json(str(error)[:200])) from None
        return silenced(found, NO_ANSWER.format(viewer=THIS_NODE)) if name in self._late else found

    def _confirmed(self, report: bytes) -> bytes:
        """Return the report on corosync that is to be used now, if any. `report` is empty if it has not changed."""
        held, self._held = self._held, None
        if held is None and _is_torn(sections_in(report)):
            self._held = report
            return b""
        return report or held or b""

    def _store(self, name: str, report: bytes) -> None:
        self._latest[name] = sections_in(report)
        if name in proxmox_reports.NAMES:
            self._join_proxmox()
        elif name in _MANAGERS:
            self._manager = manager_in(self._latest[name])
            self._latest[name] = {}

    def _join_proxmox(self) -> None:
        current = {name: one for name, one in self._latest.items() if name not in self._late}
        if "proxmox" in current:
            self._manager = proxmox_reports.joined(current, self._manager)

    def _judge(self) -> bool:
        """Note which reports are late; return whether that has changed."""
        before = self._late
        self._late = frozenset(name for name, at in self._at.items() if name in LATE and self.beats - at >= LATE[name])
        if self._late != before:
            self._join_proxmox()
        return self._late != before

    def _first_of(self, names: tuple[str, ...]) -> str:
        return next((name for name in names if name in self._latest), "")

    def _from_tools(self) -> Snapshot:
        conf = self._latest.get("files", {}).get("conf")
        texts = {name: data.decode(errors="replace") for name, data in self._latest.get("corosync", {}).items()}
        if not texts:
            found = from_content(conf, CONF, Availability.SILENT, FROZEN)
        elif (failure := _failure(texts)) is not None:
            found = from_content(conf, CONF, *failure)
        else:
            figures = tools.read_cmap(self._latest.get("figures", {}).get("figures", b"").decode(errors="replace"))
            keys, statistics = (figures | tools.read_cmap(texts[name]) for name in ("keys", "statistics"))
            found = tools.read(keys, texts["quorum"], statistics)
            if found.qdevice:
                state = tools.read_status(texts.get("qdevice", "")).get("State", "")
                found = found._replace(qdevice=found.qdevice._replace(server_state=state))
        if "corosync" in self._late:
            found = silenced(found, FROZEN)
        return self._with_manager(with_content(found, conf, CONF, last_of(texts.get("errors", "").splitlines())))

    def _with_manager(self, snapshot: Snapshot) -> Snapshot:
        name, manager = self._first_of(_MANAGERS), self._manager
        if name in self._late:
            manager = silent(name)
        elif not name and self._is_proxmox:
            manager = silent("proxmox")
        elif not (name or self._is_unmanaged):
            manager = MissingData("manager", "the cluster manager does not answer")
        if isinstance(manager, MissingData):
            return snapshot._replace(gaps=(*snapshot.gaps, manager))
        return snapshot._replace(manager=fitted(manager, snapshot))


def _is_torn(sections: Sections) -> bool:
    """Whether the membership has changed while the tools ran.

    A node that has just been cut off would then seem to be alone and still quorate, which is a split brain.
    """
    said = tools.read_status(sections.get("quorum", b"").decode(errors="replace"))
    joined = sections.get("keys", b"").count(b".status (str) = joined")
    if "Flags" in said and ("Quorate" in said["Flags"].split()) != (said.get("Quorate") == "Yes"):
        return True
    return bool(joined) and said.get("Nodes", str(joined)) != str(joined)


def _failure(texts: Mapping[str, str]) -> tuple[Availability, str] | None:
    """Return the availability and the reason, if corosync's tools have failed."""
    said = texts.get("failure")
    if said is None and _is_sudos(texts["quorum"]):
        said = texts["quorum"]
    if said is None:
        return None
    if "CS_ERR_ACCESS" in said or _is_sudos(said):
        return Availability.DENIED, DENIED
    if "CS_ERR_LIBRARY" in said:
        return Availability.DOWN, NOT_RUNNING
    if "CS_ERR_TRY_AGAIN" in said:
        return Availability.SILENT, NO_RING
    return Availability.UNUSABLE, "corosync-cmapctl: " + said.strip().rpartition("\n")[2]


def _is_sudos(said: str) -> bool:
    """Whether sudo has had the last word. It may also just warn, as in ``unable to resolve host``, and run the tool."""
    return said.strip().rpartition("\n")[2].startswith(("sudo: ", "Sorry, user "))
