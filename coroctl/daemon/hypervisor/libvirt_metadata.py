"""Calls to libvirt about what belongs to a VM's definition: its XML, and the records of snapshots and checkpoints.

Like the methods of `Session`, these functions block, and raise libvirt's own errors.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.daemon.hypervisor.definition import CHECKPOINT, SNAPSHOT, Record, parsed
from coroctl.daemon.hypervisor.libvirt_session import library
from coroctl.daemon.hypervisor.requirements import Lookup

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.daemon.hypervisor.libvirt_session import Session
    from coroctl.daemon.hypervisor.requirements import Requirement

_NO_DAEMON = re.compile(r"virt(network|storage|secret)d-sock")


class Metadata(NamedTuple):
    uuid: str
    xml: str
    """For the VM's next start, passwords included."""
    live_xml: str
    records: tuple[Record, ...]
    saved: bool
    """The VM has a managed save: its memory is in a file on this node."""


def read(session: Session, uuid: str) -> Metadata | None:
    """Return what libvirt has of a VM; None if it does not know the VM."""
    domain = session.find(uuid)
    if domain is None:
        return None
    saved = bool(domain.hasManagedSaveImage())
    return Metadata(domain.UUIDString(), session.xml(uuid), domain.XMLDesc(), _records(domain), saved)


def _records(domain: Any) -> tuple[Record, ...]:
    virt = library()
    snapshots = [
        Record(SNAPSHOT, one.getName(), one.getXMLDesc(virt.VIR_DOMAIN_SNAPSHOT_XML_SECURE), bool(one.isCurrent()))
        for one in domain.listAllSnapshots()
    ]
    checkpoints = [
        Record(CHECKPOINT, one.getName(), one.getXMLDesc(virt.VIR_DOMAIN_CHECKPOINT_XML_SECURE))
        for one in domain.listAllCheckpoints()
    ]
    return in_order((*snapshots, *checkpoints))


def in_order(records: Iterable[Record]) -> tuple[Record, ...]:
    """Sort records the same way on every node, parents first. Of two with the same name the last one counts."""
    by_name = {(one.kind, one.name): one for one in records}
    parents = {key: (one.kind, parsed(one.xml).findtext("parent/name", "")) for key, one in by_name.items()}

    def depth(key: tuple[str, str]) -> int:
        steps = 0
        while (key := parents[key]) in parents and steps < len(parents):
            steps += 1
        return steps

    return tuple(by_name[key] for key in sorted(by_name, key=lambda key: (depth(key), key)))


def add_records(records: tuple[Record, ...], session: Session, uuid: str) -> None:
    """Tell libvirt of the snapshots and checkpoints that it does not know. No disk image is changed."""
    virt, domain = library(), session.need(uuid)
    known = {(one.kind, one.name) for one in _records(domain)}
    for record in records:
        if (record.kind, record.name) in known:
            continue
        if record.kind == CHECKPOINT:
            domain.checkpointCreateXML(record.xml, virt.VIR_DOMAIN_CHECKPOINT_CREATE_REDEFINE)
        else:
            current = virt.VIR_DOMAIN_SNAPSHOT_CREATE_CURRENT if record.current else 0
            domain.snapshotCreateXML(record.xml, virt.VIR_DOMAIN_SNAPSHOT_CREATE_REDEFINE | current)


def remove_snapshot_records(session: Session, uuid: str) -> None:
    """Make libvirt forget the VM's snapshots. No disk image is changed.

    They go one by one, children first: libvirt 9.0 may refuse a whole tree if the VM's disks have changed since.
    """
    domain = session.need(uuid)
    for record in reversed(_records(domain)):
        if record.kind == SNAPSHOT:
            domain.snapshotLookupByName(record.name).delete(library().VIR_DOMAIN_SNAPSHOT_DELETE_METADATA_ONLY)


def missing(wanted: set[Requirement], session: Session) -> set[Requirement]:
    """Return the firmware, networks, storage pools and secrets that this libvirt does not have, or has not started."""
    return {one for one in wanted if not _exists(session, one)}


def _exists(session: Session, one: Requirement) -> bool:
    virt = library()
    try:
        with session.kept_open() as connection:
            if one.lookup is Lookup.UEFI:
                return _has_uefi(connection, one.key)
            if one.lookup is Lookup.SECRET:
                return connection.secretLookupByUUIDString(one.key) is not None
            find = (
                connection.networkLookupByName if one.lookup is Lookup.NETWORK else connection.storagePoolLookupByName
            )
            return bool(find(one.key).isActive())
    except virt.libvirtError as error:
        absent = (
            virt.VIR_ERR_NO_NETWORK,
            virt.VIR_ERR_NO_STORAGE_POOL,
            virt.VIR_ERR_NO_SECRET,
            virt.VIR_ERR_NO_SUPPORT,
        )
        # With modular daemons each kind has a socket of its own, which may not be enabled.
        if error.get_error_code() in absent or _NO_DAEMON.search(error.get_error_message() or ""):
            return False
        raise


def _has_uefi(connection: Any, key: str) -> bool:
    virt, (architecture, _, machine) = library(), key.partition(" ")
    try:
        offered = parsed(connection.getDomainCapabilities(None, architecture or None, machine or None, None))
    except virt.libvirtError as error:
        if error.get_error_code() == virt.VIR_ERR_INVALID_ARG:  # no qemu here has that architecture or machine
            return False
        raise
    return offered.find("os/enum[@name='firmware'][value='efi']") is not None
