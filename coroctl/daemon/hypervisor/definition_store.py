"""Reads and writes whole definitions on this node (M7 of vm-rules.md): in libvirt, and in the files beside it.

Nothing is overwritten or removed of which the inventory may lack a copy; it is kept in an archive first. Every method
ends in bounded time, and raises HypervisorError or HypervisorUnknown. Calls about one VM are made one after the other.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import io
import tarfile
import time
import zlib
from collections import defaultdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from coroctl.daemon.hypervisor import libvirt_metadata, portability, state_files
from coroctl.daemon.hypervisor.definition import SNAPSHOT, Definition, Record, StateCopy, from_text, size_mib, unpacked
from coroctl.daemon.hypervisor.interface import HypervisorError, HypervisorUnknown
from coroctl.daemon.hypervisor.libvirt_session import Session
from coroctl.daemon.state.atomic_files import replace
from coroctl.daemon.worker_thread import on_thread

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Collection

    from coroctl.daemon.event_log.entries import Note
    from coroctl.daemon.hypervisor.interface import Vm
    from coroctl.daemon.hypervisor.libvirt_driver import Libvirt
    from coroctl.daemon.hypervisor.libvirt_metadata import Metadata
    from coroctl.decision.vms.types import ManagedVm

T = TypeVar("T")

FILES_S = 5.0
DEFINITION_KEPT, STATE_KEPT = "machine-definition-kept", "machine-state-kept"


class Reading(NamedTuple):
    definition: Definition
    warnings: tuple[str, ...]
    """What of the VM would be lost in a move or a recovery."""
    memory_mib: int
    """The memory that a host needs for the VM: a recovery takes the configured size, a live migration the present."""
    state_paths: tuple[state_files.StatePath, ...] = ()
    text: str = ""
    """The definition's text for the inventory; only `read` makes it."""
    has_pending: bool = False
    """libvirt still lacks some of the records. Each reading offers them again."""


class FileCalls:
    """Runs calls that may hang on a file system on threads; while one hangs, no other is begun for the same key."""

    def __init__(self) -> None:
        self._calls: dict[str, asyncio.Future[object]] = {}

    async def __call__(self, key: str, work: Callable[[], T]) -> T:
        if (former := self._calls.get(key)) is not None:
            await asyncio.wait({former}, timeout=FILES_S)
        if key not in self._calls:
            answer = on_thread(f"files: {key}", work)
            self._calls[key] = answer  # type: ignore[assignment]
            answer.add_done_callback(lambda _: (self._calls.pop(key), answer.exception()))
            await asyncio.wait({answer}, timeout=FILES_S)
            if answer.done():
                try:
                    return answer.result()
                except OSError as error:
                    raise HypervisorError(str(error)) from None
        raise HypervisorError(f"the file system has not answered within {FILES_S:g} s")


class VmFiles:
    """The daemon's own files about single VMs, below its state directory. Every method blocks, and raises OSError.

    `pending/UUID`: snapshot and checkpoint records that belong to a VM, and that libvirt does not have at the moment.
    `kept/NAME-DIGEST.tar.gz`: what would otherwise have been deleted or overwritten. Only an operator removes these.
    """

    def __init__(self, folder: Path) -> None:
        self._pending = folder / "pending"
        self._kept = folder / "kept"

    def pending(self, uuid: str) -> tuple[Record, ...]:
        try:
            return from_text((self._pending / uuid).read_text(errors="replace")).records
        except FileNotFoundError:
            return ()

    def set_pending(self, uuid: str, records: tuple[Record, ...]) -> None:
        if records:
            self._pending.mkdir(mode=0o700, exist_ok=True)
            replace(self._pending / uuid, Definition("", records).text().encode(), durable=True)
        else:
            (self._pending / uuid).unlink(missing_ok=True)

    def keep(self, name: str, definition: Definition) -> Path:
        """Write an archive that an operator can unpack with tar, durably. Return its path."""
        members = {"domain.xml": definition.xml.encode()}
        for number, record in enumerate(definition.records, 1):
            members[f"{record.kind}-{number}.xml"] = record.xml.encode()
        for number, copy in enumerate(definition.state, 1):
            members |= {f"state-{number}/{file}": unpacked(content) for file, content in copy.files.items()}
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w:gz") as archive:
            for member, content in members.items():
                entry = tarfile.TarInfo(member)
                entry.size, entry.mode, entry.mtime = len(content), 0o600, int(time.time())
                archive.addfile(entry, io.BytesIO(content))
        digest = hashlib.sha256(definition.text().encode()).hexdigest()[:12]
        path = self._kept / f"{name[:50]}-{digest}.tar.gz"
        self._kept.mkdir(mode=0o700, exist_ok=True)
        replace(path, data.getvalue(), durable=True)
        return path


class DefinitionStore:
    def __init__(self, driver: Libvirt, folder: Path, note: Note) -> None:
        self._driver = driver
        self._files = VmFiles(folder)
        self._note = note
        self._on_disk = FileCalls()
        self._locks: dict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._leaving: set[str] = set()
        """VMs whose snapshot records must stay out of libvirt for now."""
        self._arrived: dict[str, tuple[Record, ...]] = {}
        """Pending records that are not in their file, by UUID."""
        self._copies: dict[Path, tuple[state_files.Stamp, StateCopy | None]] = {}

    async def read(self, vm: ManagedVm) -> Reading | None:
        """Read all that libvirt has of a managed VM. Return None unless it has the VM under the inventory's name."""
        async with self._locks[vm.name]:
            shown, found = await self._driver.read(vm, lambda session: libvirt_metadata.read(session, vm.uuid))
            # M12: no other node could define the VM from the XML of a renamed one.
            if shown is None or found is None or shown.name != vm.name:
                return None
            reading = await self._complete(vm.name, found, vm)
            definition = reading.definition
            text = await _beside_the_loop(definition.text) if definition.records else definition.text()
            if reading.has_pending:
                reading = reading._replace(warnings=(*reading.warnings, *await self._add_pending(vm)))
            return reading._replace(text=text)

    async def find_changed_state(self, paths: Collection[state_files.StatePath]) -> set[state_files.StatePath]:
        """Return those of the NVRAM and TPM state paths that may have changed since they were copied. Never raises."""

        def compare() -> set[state_files.StatePath]:
            return {where for where in paths if self._copies.get(where.path, (None,))[0] != where.stamp()}

        try:
            return await self._on_disk("/state", compare) if paths else set()
        except HypervisorError:
            return set(paths)

    async def warnings(self, name: str) -> tuple[str, ...]:
        """Return what of a VM would be lost in a move or a recovery. Nothing is written: it may not be managed."""
        async with self._locks[name]:
            vm = await self._driver.named(name)
            found = None if vm is None else await self._metadata(vm)
            if found is None:
                return ()
            warnings = portability.warnings(found)
            for where in state_files.paths_of(found.xml):
                try:
                    if not await self._on_disk(str(where.path), partial(state_files.check, where)):
                        warnings += portability.absent(found, where)
                except HypervisorError as error:
                    warnings.append(portability.not_copied(where, str(error)))
            return tuple(warnings)

    async def install(self, vm: ManagedVm) -> None:
        """Define the VM as the inventory has it, unless it is defined: then the definition here is the newest."""
        async with self._locks[vm.name]:
            wanted = from_text(vm.xml)
            if await self._metadata(vm) is not None:
                await self._keep_missing_state(vm.name, wanted)
                await self.make_persistent(vm, wanted.xml)
                return
            # Before any file is written: the namesake may keep its NVRAM at the same path.
            if await self._driver.named(vm.name) is not None:
                raise HypervisorError(f"define {vm.name}: another VM of that name is defined here, with another UUID")
            await self._restore_state(vm.name, wanted)
            await self._set_pending(vm.name, vm.uuid, wanted.records)
            await self._driver.define(vm, wanted.xml)
            await self._add_pending(vm)

    async def arrived(self, vm: ManagedVm) -> None:
        """Note the records of a VM that came by live migration; libvirt has brought everything else."""
        if records := from_text(vm.xml).records:
            self._arrived[vm.uuid] = records
            with contextlib.suppress(HypervisorError):  # a full disk must not keep the guest paused
                await self._set_pending(vm.name, vm.uuid, records)

    @contextlib.asynccontextmanager
    async def migrating(self, vm: ManagedVm) -> AsyncIterator[None]:
        """Prepare a live migration. libvirt refuses it while it has snapshot records; they wait in a file meanwhile."""
        try:
            async with self._locks[vm.name]:
                self._leaving.add(vm.name)
                await self.make_persistent(vm)
                if (found := await self._metadata(vm)) is not None:
                    await self._prepare_migration(vm, (await self._complete(vm.name, found, vm)).definition)
            yield
        finally:
            self._leaving.discard(vm.name)

    async def _prepare_migration(self, vm: ManagedVm, here: Definition) -> None:
        if not here.configured_like(from_text(vm.xml)):
            raise HypervisorError(f"migrate {vm.name}: its definition has just been changed")
        if any(one.kind == SNAPSHOT for one in here.records):
            await self._set_pending(vm.name, vm.uuid, here.records)
            await self._driver.change("remove the snapshot records of", vm, libvirt_metadata.remove_snapshot_records)

    async def make_persistent(self, vm: Vm, xml: str = "") -> None:
        """Define a transient VM. When its process ends, libvirt would forget it, and delete its TPM state."""
        await self._driver.change("define", vm, partial(Session.make_persistent, xml=xml))

    async def remove(self, vm: ManagedVm) -> None:
        """Undefine a VM that is off. Its NVRAM and TPM state stay, for they may be on shared storage."""
        async with self._locks[vm.name]:
            found = await self._metadata(vm)
            if found is not None:
                here, known = (await self._complete(vm.name, found, vm)).definition, from_text(vm.xml)
                if not here.configured_like(known):
                    await self._keep(vm.name, here, DEFINITION_KEPT)
                elif here.records or not _same_content(here.state, known.state):
                    # The next owner may not have taken the records.
                    await self._keep(vm.name, here, STATE_KEPT)
                for copy in here.state:
                    self._copies.pop(Path(copy.path), None)
            await self._driver.undefine(vm)
            await self._set_pending(vm.name, vm.uuid, ())

    async def archive(self, vm: ManagedVm) -> Path:
        """Write the definition that the inventory has to an archive, and return its path."""

        def write() -> Path:
            try:
                return self._files.keep(vm.name, from_text(vm.xml))
            except (HypervisorError, ValueError, zlib.error):
                return self._files.keep(vm.name, Definition(vm.xml))  # A damaged part stays in the XML, as a comment.

        return await self._on_disk(f"{vm.name}/archive", write)

    async def _metadata(self, vm: Vm) -> Metadata | None:
        return await self._driver.look(f"read {vm.name}", lambda session: libvirt_metadata.read(session, vm.uuid))

    async def _complete(self, name: str, found: Metadata, known: ManagedVm | None) -> Reading:
        """Add to libvirt's answer what is in files. Where they are missing or unreadable, the last copy stands."""
        records = found.records
        if pending := await self._pending(name, found.uuid):
            records = await _beside_the_loop(partial(libvirt_metadata.in_order, (*records, *pending)))
        copies, warnings = [], portability.warnings(found)
        paths = tuple(state_files.paths_of(found.xml))
        for where in paths:
            try:
                self._copies[where.path] = await self._on_disk(str(where.path), partial(self._copy, where))
                if self._copies[where.path][1] is None:
                    warnings += portability.absent(found, where)
            except HypervisorError as error:
                warnings.append(portability.not_copied(where, str(error)))
            copies.append(self._copies.get(where.path, ((), None))[1] or _stored_copy(known, where))
        definition = Definition(found.xml, records, tuple(filter(None, copies)))
        memory_mib = size_mib(found.xml, found.live_xml)
        return Reading(definition, tuple(warnings), memory_mib, paths, has_pending=bool(pending))

    def _copy(self, where: state_files.StatePath) -> tuple[state_files.Stamp, StateCopy | None]:
        stamp = where.stamp()
        known = self._copies.get(where.path)
        return known if known is not None and known[0] == stamp else (stamp, state_files.read(where))

    async def _pending(self, name: str, uuid: str) -> tuple[Record, ...]:
        return self._arrived.get(uuid) or await self._on_disk(name, partial(self._files.pending, uuid))

    async def _set_pending(self, name: str, uuid: str, records: tuple[Record, ...]) -> None:
        await self._on_disk(name, partial(self._files.set_pending, uuid, records))
        self._arrived.pop(uuid, None)

    async def _add_pending(self, vm: Vm) -> tuple[str, ...]:
        """Give libvirt the pending records, unless the VM migrates. Return a warning if libvirt refuses them."""
        pending = await self._pending(vm.name, vm.uuid)
        if not pending or vm.name in self._leaving:
            return ()
        try:
            if await self._driver.look(f"inspect {vm.name}", lambda session: session.migrates(vm.uuid)):
                return ()
            await self._driver.change("add snapshot records to", vm, partial(libvirt_metadata.add_records, pending))
        except (HypervisorError, HypervisorUnknown) as error:
            return (f"libvirt does not list its snapshots: {error}",)
        await self._set_pending(vm.name, vm.uuid, ())
        return ()

    async def _restore_state(self, name: str, wanted: Definition) -> None:
        copies = {one.path: one for one in wanted.state}
        for where in state_files.paths_of(wanted.xml):
            copy, on_disk = copies.get(str(where.path)), partial(self._on_disk, str(where.path))
            if copy is None or not await on_disk(partial(state_files.is_outdated, where, copy)):
                continue
            former = await on_disk(partial(state_files.read, where))
            if isinstance(former, StateCopy) and former.files != copy.files:
                await self._keep(name, Definition(wanted.xml, state=(former,)), STATE_KEPT)
            await on_disk(partial(state_files.write, where, copy))

    async def _keep_missing_state(self, name: str, stored: Definition) -> None:
        """Archive copies whose files are gone. libvirt makes new files at the start, and they replace the copies."""
        copies = {one.path: one for one in stored.state}
        for where in state_files.paths_of(stored.xml):
            copy = copies.get(str(where.path))
            if copy is not None and not await self._on_disk(str(where.path), where.files):
                await self._keep(name, Definition(stored.xml, state=(copy,)), STATE_KEPT, cause="missing")

    async def _keep(self, name: str, definition: Definition, event: str, **details: str) -> None:
        path = await self._on_disk(name, partial(self._files.keep, name, definition))
        self._note(event, machine=name, file=str(path), **details)


async def _beside_the_loop(work: Callable[[], T]) -> T:
    """Work on a VM's records on a thread. Two years of daily checkpoints would hold the lease up for 0.2 s."""
    return await on_thread("snapshot records", work)


def _stored_copy(known: ManagedVm | None, where: state_files.StatePath) -> StateCopy | None:
    stored = from_text(known.xml).state if known is not None else ()
    return next((one for one in stored if one.path == str(where.path)), None)


def _same_content(one: tuple[StateCopy, ...], other: tuple[StateCopy, ...]) -> bool:
    return [(each.path, each.files) for each in one] == [(each.path, each.files) for each in other]
