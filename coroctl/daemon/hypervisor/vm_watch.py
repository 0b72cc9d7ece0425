"""Watches managed VMs from this node: the definitions of its own ones, and whether it could start the others.

libvirt sends no event for a new snapshot, and none is sent when a guest writes to its NVRAM or TPM. So the files in
which libvirt keeps a VM's configuration are looked at twice a second, and everything is read again every ten seconds.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor import libvirt_metadata, state_files
from coroctl.daemon.hypervisor.definition import xml_of
from coroctl.daemon.hypervisor.definition_store import FileCalls
from coroctl.daemon.hypervisor.interface import HypervisorError, HypervisorUnknown
from coroctl.daemon.hypervisor.requirements import IN_LIBVIRT, missing_on_host, requirements_of
from coroctl.daemon.worker_thread import Tasks, WorkerThread
from coroctl.decision.vms.types import LACKS, Notice

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from coroctl.daemon.hypervisor.definition_store import DefinitionStore
    from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
    from coroctl.daemon.hypervisor.requirements import Requirement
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


class VmWatch:
    """`changed` is called whenever `definitions` or `warnings` may have changed."""

    def __init__(self, driver: Libvirt, store: DefinitionStore, changed: Callable[[], None]) -> None:
        self.definitions: dict[str, str] = {}
        """The texts of this node's own VMs, as they were read last."""
        self._driver = driver
        self._store = store
        self._changed = changed
        self._own: frozenset[str] = frozenset()
        self._vms: Mapping[str, ManagedVm] = {}
        self._of_own: dict[str, tuple[str, ...]] = {}
        self._of_others: dict[str, tuple[str, ...]] = {}
        self._read: dict[str, tuple[state_files.Stamp, float]] = {}
        """The stamp of each own VM's configuration before it was read last, and when that was."""
        self._reading: set[str] = set()
        self._turns = asyncio.Semaphore(READS_AT_ONCE)
        self._tasks = Tasks()
        self._begun = False
        self._thread = WorkerThread("libvirt's files")
        self._on_disk = FileCalls()
        self._inventory_changed = asyncio.Event()

    def set_own(self, names: frozenset[str]) -> None:
        for name in self._own - names:
            self.forget(name)
        self._own = names
        self._inventory_changed.set()

    def set_inventory(self, vms: Mapping[str, ManagedVm]) -> None:
        """Set the managed VMs. A cluster without any is not watched."""
        self._vms = vms
        self._inventory_changed.set()
        if vms and not self._begun:
            self._begun = True
            self._tasks.begin(self._follow_own())
            self._tasks.begin(self._follow_others())

    async def close(self) -> None:
        await self._tasks.close()
        self._thread.end()

    def warnings(self) -> list[Notice]:
        found = {**self._of_others, **self._of_own}
        return [Notice(name, text) for name in sorted(found.keys() & self._vms.keys()) for text in found[name]]

    @property
    def lacking(self) -> frozenset[str]:
        """The managed VMs that this node could not start, or for which its check gave no answer."""
        return frozenset(self._of_others.keys() & self._vms.keys())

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
        """Return a warning for each of these definitions that this node could not start. Raises as the store does."""
        required = {name: _requirements(xml_of(text)) for name, text in texts.items()}
        wanted = {one for found in required.values() for one in found}
        missing = await self._on_disk("requirements", partial(missing_on_host, wanted, self._driver.free_mib))
        if objects := {one for one in wanted if one.lookup in IN_LIBVIRT}:
            missing |= await self._driver.look("look up networks and pools", partial(libvirt_metadata.missing, objects))
        lacking = {name: [one.what for one in found if one in missing] for name, found in required.items()}
        return {name: (LACKS + ", ".join(what),) for name, what in lacking.items() if what}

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

    async def _follow_others(self) -> None:
        while True:
            self._inventory_changed.clear()
            others = {name: vm.xml for name, vm in self._vms.items() if name not in self._own}
            with contextlib.suppress(HypervisorError, HypervisorUnknown):  # the former result stands
                self._of_others = await self.lacks(others) if self._driver.is_connected() else {}
            self._driver.measure_memory()
            self._changed()
            await asyncio.sleep(LOOK_S)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._inventory_changed.wait(), READ_S)


def _stamps(names: frozenset[str]) -> dict[str, state_files.Stamp]:
    return {name: state_files.stamp([Path(path.format(name)) for path in CONFIGURATION]) for name in names}


@lru_cache(maxsize=4096)
def _requirements(xml: str) -> tuple[Requirement, ...]:
    """Return what the XML requires; nothing if it is invalid, which a start will report."""
    try:
        return requirements_of(xml)
    except (HypervisorError, ValueError):
        return ()
