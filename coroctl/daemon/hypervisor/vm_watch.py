"""Watches managed VMs from this node: the definitions of its own ones, and whether it could start each.

libvirt sends no event for a new snapshot, and none is sent when a guest writes to its NVRAM or TPM. So the files in
which libvirt keeps a VM's configuration are looked at twice a second, and everything is read again every ten seconds.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor import state_files
from coroctl.daemon.hypervisor.interface import HypervisorError, HypervisorUnknown
from coroctl.daemon.hypervisor.start_watch import StartWatch
from coroctl.daemon.worker_thread import Tasks, WorkerThread
from coroctl.decision.vms.types import LACKS, OWNER_LACKS, Notice

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from coroctl.daemon.hypervisor.definition_store import DefinitionStore
    from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
    from coroctl.daemon.hypervisor.start_check import Findings
    from coroctl.decision.vms.types import ManagedVm

LOOK_S = 0.5
READ_S = 10.0
READS_AT_ONCE = 2
"""libvirtd takes five calls at once from a connection, and a pause must not wait for these."""
CONFIGURATION = (
    "/etc/libvirt/qemu/{}.xml",
    "/run/libvirt/qemu/{}.xml",
    "/var/lib/libvirt/qemu/snapshot/{}",
    "/var/lib/libvirt/qemu/checkpoint/{}",
)


def _warnings_of(findings: Findings) -> Iterator[str]:
    if findings.reasons:
        yield LACKS + ", ".join(findings.reasons)
    if findings.awaited:
        yield "it may not start there, because these were not checked in time: " + ", ".join(findings.awaited)


class VmWatch:
    """`changed` is called whenever `definitions`, `warnings` or `lacking` may have changed."""

    def __init__(self, driver: Libvirt, store: DefinitionStore, changed: Callable[[], None]) -> None:
        self.definitions: dict[str, str] = {}
        """The texts of this node's own VMs, as they were read last."""
        self._driver = driver
        self._store = store
        self._changed = changed
        self._own: frozenset[str] = frozenset()
        self._vms: Mapping[str, ManagedVm] = {}
        self._first_names: frozenset[str] | None = None
        """The VMs that were managed when the daemon started."""
        self._of_own: dict[str, tuple[str, ...]] = {}
        self._read: dict[str, tuple[state_files.Stamp, float]] = {}
        """The stamp of each own VM's configuration before it was read last, and when that was."""
        self._reading: set[str] = set()
        self._turns = asyncio.Semaphore(READS_AT_ONCE)
        self._tasks = Tasks()
        self._begun = False
        self._thread = WorkerThread("libvirt's files")
        self._starts = StartWatch(driver, self._tasks, self._texts, changed)

    def set_own(self, names: frozenset[str]) -> None:
        for name in self._own - names:
            self.forget(name)
        self._own = names
        self._starts.wake()

    def set_inventory(self, vms: Mapping[str, ManagedVm]) -> None:
        """Set the managed VMs. A cluster without any is not watched."""
        if self._first_names is None:
            self._first_names = frozenset(vms)
        self._vms = vms
        self._starts.wake()
        if vms and not self._begun:
            self._begun = True
            self._tasks.begin(self._follow_own())
            self._tasks.begin(self._starts.follow())

    async def close(self) -> None:
        await self._tasks.close()
        self._thread.end()

    def warnings(self) -> list[Notice]:
        names = sorted((self._of_own.keys() | self._starts.reasons.keys()) & self._vms.keys())
        return [Notice(name, text) for name in names for text in (*self._lack(name), *self._of_own.get(name, ()))]

    def _lack(self, name: str) -> tuple[str, ...]:
        reasons = self._starts.reasons.get(name)
        return ((OWNER_LACKS if name in self._own else LACKS) + ", ".join(reasons),) if reasons else ()

    @property
    def lacking(self) -> frozenset[str]:
        """The managed VMs that this node could not start, or for which its check gave no answer."""
        return frozenset(self._starts.reasons.keys() & self._vms.keys())

    @property
    def is_checking(self) -> bool:
        """Whether one of the VMs that were managed at the daemon's start has not been judged yet."""
        if self._first_names:
            self._first_names = frozenset((self._first_names & self._vms.keys()) - self._starts.judged)
        return bool(self._first_names)

    def forget(self, name: str) -> None:
        for known in (self.definitions, self._of_own, self._read):
            known.pop(name, None)

    async def refresh(self, name: str) -> str | None:
        """Read a VM now, and return its text; None if it is not defined. Raises as the store does."""
        reading = await self._store.read(name, self._vms.get(name))
        before = self.definitions.pop(name, None), self._of_own.pop(name, None)
        if reading is not None:
            self.definitions[name], self._of_own[name] = reading.text, reading.warnings
        if (self.definitions.get(name), self._of_own.get(name)) != before:
            self._changed()
        return self.definitions.get(name)

    async def lacks(self, texts: Mapping[str, str]) -> dict[str, tuple[str, ...]]:
        """Return the warnings of each definition: what this node lacks to start it, and could not check in time."""
        found = await self._starts.at_once(texts)
        return {name: tuple(_warnings_of(findings)) for name, findings in found.items()}

    def _texts(self) -> dict[str, str]:
        """Return the definition with which each managed VM would be started here."""
        return {name: self.definitions.get(name, vm.xml) for name, vm in self._vms.items()}

    async def _follow_own(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            names = self._own - self._reading if self._driver.is_connected() else frozenset()
            stamps = await self._thread(_stamps, names) if names else {}
            for name, stamp in stamps.items():
                known = self._read.get(name)
                if known is None or known[0] != stamp or loop.time() >= known[1] + READ_S:
                    self._read[name] = stamp, loop.time()
                    self._reading.add(name)
                    self._tasks.begin(self._refresh_own(name))
            await asyncio.sleep(LOOK_S)

    async def _refresh_own(self, name: str) -> None:
        try:
            async with self._turns:
                await self.refresh(name)
        except (HypervisorError, HypervisorUnknown) as error:
            if self._driver.is_connected():
                self._of_own[name] = (f"changes to its definition cannot be detected: {error}",)
        finally:
            self._reading.discard(name)
        if name not in self._own:
            self.forget(name)
        self._changed()


def _stamps(names: frozenset[str]) -> dict[str, state_files.Stamp]:
    return {name: state_files.stamp([Path(path.format(name)) for path in CONFIGURATION]) for name in names}
