"""Reads from a lab host's libvirtd what it knows of a VM. The trials take all their expected values from here."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, NamedTuple
from xml.etree import ElementTree as ET

from coroctl.daemon.hypervisor.libvirt_session import library
from tests.lab.corolistener.vms.definitions import SOCKET

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lab.lab import Lab


class DomainFacts(NamedTuple):
    """What libvirt says about one VM at one moment."""

    domain_id: int
    """Each start gives it a new one; -1 while it is off."""
    is_running: bool
    is_paused: bool
    is_persistent: bool
    has_autostart: bool
    definition: str
    """The XML for its next start. Of a VM that was undefined, the XML of its process."""
    live_xml: str
    records: frozenset[str]
    """The XML of its snapshots and checkpoints."""
    current_snapshot: str

    @property
    def memory_mib(self) -> int:
        """Its configured size, or that of its process if that is larger."""
        return max(int(parse_xml(xml).findtext("memory")) for xml in (self.definition, self.live_xml)) // 1024

    @property
    def disks(self) -> dict[str, tuple[str, ...]]:
        """The images of each disk that it can write to now, by target, from the top of the backing chain down."""
        return {
            disk.find("target").get("dev"): tuple(source.get("file") for source in _find_chain(disk))
            for disk in parse_xml(self.live_xml).iterfind("devices/disk")
            if disk.find("readonly") is None
        }


def parse_xml(xml: str) -> ET.Element:
    return ET.fromstring(xml)  # noqa: S314 - libvirt has written it


def _find_chain(layer: ET.Element | None) -> Iterator[ET.Element]:
    while layer is not None and (source := layer.find("source")) is not None:
        yield source
        layer = layer.find("backingStore")


def read_domains(lab: Lab, host: str) -> dict[str, DomainFacts]:
    """Return the host's VMs by UUID, since a trial may rename one. A VM that changes under the reading is left out."""
    virt = library()
    found = {}
    uri = f"qemu+unix:///system?socket=/proc/{lab.init_pid(host)}/root/{SOCKET}"
    with contextlib.closing(virt.open(uri)) as connection:
        for domain in connection.listAllDomains():
            with contextlib.suppress(virt.libvirtError):
                found[domain.UUIDString()] = _read_domain(domain)
    return found


def _read_domain(domain) -> DomainFacts:
    virt = library()
    state = domain.state()[0]
    snapshots = [snapshot.getXMLDesc(virt.VIR_DOMAIN_SNAPSHOT_XML_SECURE) for snapshot in domain.listAllSnapshots()]
    checkpoints = [point.getXMLDesc(virt.VIR_DOMAIN_CHECKPOINT_XML_SECURE) for point in domain.listAllCheckpoints()]
    return DomainFacts(
        domain_id=domain.ID(),
        is_running=state == virt.VIR_DOMAIN_RUNNING,
        is_paused=state == virt.VIR_DOMAIN_PAUSED,
        is_persistent=bool(domain.isPersistent()),
        has_autostart=bool(domain.autostart()),
        definition=domain.XMLDesc(virt.VIR_DOMAIN_XML_INACTIVE | virt.VIR_DOMAIN_XML_SECURE),
        live_xml=domain.XMLDesc(),
        records=frozenset((*snapshots, *checkpoints)),
        current_snapshot=domain.snapshotCurrent().getName() if domain.hasCurrentSnapshot() else "",
    )
