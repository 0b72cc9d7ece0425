"""Remembers the disks that each managed VM ran on, for the two cases in which libvirt's definition does not name them.

libvirt forgets an undefined VM the moment its process ends. And an operator who has undefined a VM to move its disk
may define it again from a dump that was taken before. Either way, the next start would roll the disk back. No I/O.
"""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.hypervisor.disks import writable_images
from coroctl.daemon.hypervisor.live_disks import with_live_disks, with_live_images, with_pivot

if TYPE_CHECKING:
    from coroctl.daemon.hypervisor.interface import Pivoted
    from coroctl.daemon.hypervisor.libvirt_metadata import Metadata


class LastRun(NamedTuple):
    """The newest that is known of a VM's process."""

    number: int
    """That of the reading or the event which told it."""
    process: str
    """libvirt's ID of the process."""
    live_xml: str
    is_settled: bool
    """The VM had a definition that named no abandoned image."""
    used: frozenset[tuple[str, str]]
    """Each writable disk's target and image, since the VM was last settled."""


class DiskHistory:
    """The last runs of the managed VMs that have or had a process on this node, by UUID."""

    def __init__(self) -> None:
        self._runs: dict[str, LastRun] = {}
        self._numbers = itertools.count()

    def uuids(self) -> set[str]:
        return set(self._runs)

    def forget(self, uuid: str) -> None:
        self._runs.pop(uuid, None)

    def begin_reading(self) -> int:
        """Return the number to pass to `take_reading`: readings and events arrive in any order."""
        return next(self._numbers)

    def take_reading(self, number: int, found: Metadata) -> str:
        """Record a reading. Return its definition, with the live image in place of each that the VM has abandoned."""
        last = self._runs.get(found.uuid)
        if last is not None and number < last.number:
            return found.xml
        if found.process:
            images = frozenset(writable_images(found.live_xml).items())
            used = images | last.used if last is not None and last.process == found.process else images
            xml = found.xml if found.transient else _without_abandoned_images(found.xml, found.live_xml, used)
            is_settled = not found.transient and xml == found.xml
            # From then on, a definition that names an earlier image is the operator's choice.
            used = images if is_settled else used
            self._runs[found.uuid] = LastRun(number, found.process, found.live_xml, is_settled, used)
            return xml
        # libvirt keeps a settled definition up to date, and may have done so after the last reading.
        xml = found.xml
        if last is not None and not last.is_settled:
            xml = _without_abandoned_images(xml, last.live_xml, last.used)
        if xml == found.xml:
            self.forget(found.uuid)
        return xml

    def take_pivot(self, pivot: Pivoted) -> None:
        """Record the end of a block job. The guest may end before it can be read again."""
        if (last := self._runs.get(pivot.uuid)) is not None:
            live_xml = with_pivot(last.live_xml, pivot.disk, pivot.path)
            used = last.used | frozenset(writable_images(live_xml).items())
            self._runs[pivot.uuid] = last._replace(number=next(self._numbers), live_xml=live_xml, used=used)

    def with_last_disks(self, uuid: str, xml: str) -> str:
        """Return the definition of a VM that libvirt has forgotten, with the disks that it ran on last."""
        last = self._runs.get(uuid)
        return xml if last is None else with_live_disks(xml, last.live_xml)


def _without_abandoned_images(xml: str, live_xml: str, used: frozenset[tuple[str, str]]) -> str:
    live = writable_images(live_xml)
    left = {(target, image) for target, image in used if live.get(target, image) != image}
    abandoned = [target for target, _ in left & writable_images(xml).items()] if left else []
    return with_live_images(xml, live_xml, abandoned) if abandoned else xml
