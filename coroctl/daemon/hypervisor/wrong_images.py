"""Finds out that a VM was recovered without a disk image that it used on this node, and warns until that is checked.

A disk can move in the last moment before a node fails, or while there is no master. Only the failed node knows of it,
when it returns and removes its definition. The archive of that definition is the warning's only record.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor.disks import writable_images
from coroctl.daemon.hypervisor.interface import HypervisorError
from coroctl.daemon.hypervisor.vm_files import NAME_MAX, FileCalls
from coroctl.decision.vms import inventory as inventories
from coroctl.decision.vms.types import Notice

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path

    from coroctl.daemon.hypervisor.vm_files import VmFiles
    from coroctl.decision.vms.inventory import Inventory
    from coroctl.decision.vms.types import ManagedVm
    from coroctl.model import NodeId

LOOK_S = 5.0
_GIVEN_UP = (inventories.START_FAILED, inventories.MOVED, inventories.MOVED_LIVE)


class RecoveryJudge:
    """Tells a recovery on the wrong image from a disk that the VM's next owner has moved since."""

    def __init__(self) -> None:
        self._inventory = inventories.EMPTY
        self._node: NodeId | None = None
        self._handed_over: dict[str, str] = {}
        """By UUID, the last definition that the inventory had from this node. A recovery starts the VM from it."""

    def follow(self, inventory: Inventory, node: NodeId, *, is_replaced: bool) -> None:
        """Take in the inventory of `node`, this one. `is_replaced`: it is a snapshot, not the former one continued."""
        self._inventory = inventory
        self._node = node
        # I3: what this node had before a snapshot may never have reached another one.
        former = {} if is_replaced else self._handed_over
        self._handed_over = {
            vm.uuid: vm.xml if vm.seen_on == node else former[vm.uuid]
            for vm in inventory.vms.values()
            if vm.seen_on == node or vm.uuid in former
        }

    def has_missed_an_image(self, vm: ManagedVm, xml: str) -> bool:
        """Return True if the VM was taken from this node without a writable image of `xml`, or may have been."""
        moves = (move for move in reversed(self._inventory.moves) if (move.name, move.source) == (vm.name, self._node))
        departure = next(moves, None)
        if departure is None or departure.why in _GIVEN_UP:
            return False  # This definition is a leftover, or the move has waited for it (M7 b).
        images = set(writable_images(xml).values())
        stored = (vm.xml, self._handed_over.get(vm.uuid, vm.xml))
        return not any(images <= set(writable_images(text).values()) for text in stored)


class ArchiveWatch:
    """Has a warning for each archive of a definition whose images a recovery has missed. Calls `changed` with each."""

    def __init__(self, files: VmFiles, changed: Callable[[], None]) -> None:
        self._files = files
        self._changed = changed
        self._on_disk = FileCalls()
        self._archives: dict[Path, str] = {}

    def list_warnings(self, names: Iterable[str]) -> list[Notice]:
        """Return the warnings. `names` are those of the managed VMs, since a file's name may have only a part."""
        whole = {name[:NAME_MAX]: name for name in names} if self._archives else {}
        return [
            Notice(
                whole.get(name, name),
                f"it may have been recovered on an outdated disk image; compare its disks with domain.xml in {path},"
                " then delete that file",
            )
            for path, name in self._archives.items()
        ]

    async def find_archives(self) -> None:
        """List the archives now. While they cannot be listed, the warnings stand."""
        with contextlib.suppress(HypervisorError):
            archives = await self._on_disk("archives", self._files.list_missed)
            if archives != self._archives:
                self._archives = archives
                self._changed()

    async def follow(self) -> None:
        while True:
            await self.find_archives()
            await asyncio.sleep(LOOK_S)
