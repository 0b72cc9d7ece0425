"""Calls to libvirt about what belongs to a VM's definition: its XML, and the records of snapshots and checkpoints.

Like the methods of `Session`, these functions block, and raise libvirt's own errors.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from coroctl.daemon.hypervisor.definition import CHECKPOINT, SNAPSHOT, Record, parsed, shared_tree
from coroctl.daemon.hypervisor.interface import HypervisorError
from coroctl.daemon.hypervisor.libvirt_session import library

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.daemon.hypervisor.libvirt_session import Session


class Metadata(NamedTuple):
    uuid: str
    xml: str
    """For the VM's next start, passwords included."""
    live_xml: str
    records: tuple[Record, ...]
    saved: bool
    """The VM has a managed save: its memory is in a file on this node."""
    process: str = ""
    """libvirt's ID of the VM's process; empty if it has none."""
    transient: bool = False


def read(session: Session, uuid: str, *, with_records: bool = True) -> Metadata | None:
    """Return what libvirt has of a VM; None if it does not know the VM."""
    virt = library()
    try:
        domain = session.need(uuid)
        # A VM that is defined or undefined between these calls must not pass off its old definition as a new one.
        was_persistent = domain.isPersistent()
        live_xml = domain.XMLDesc(virt.VIR_DOMAIN_XML_SECURE)
        xml = domain.XMLDesc(virt.VIR_DOMAIN_XML_SECURE | virt.VIR_DOMAIN_XML_INACTIVE)
        transient = not (was_persistent and domain.isPersistent())
        records = _records(domain) if with_records else ()
        saved = bool(domain.hasManagedSaveImage())
    except virt.libvirtError as error:
        if error.get_error_code() == virt.VIR_ERR_NO_DOMAIN:
            return None
        raise
    return Metadata(uuid, xml, live_xml, records, saved, shared_tree(live_xml).get("id", ""), transient)


def replace_definition(former: Metadata, xml: str, session: Session, uuid: str) -> None:
    """Define the VM anew. Raises HypervisorError if it has changed since `former`, for that change would be lost."""
    found = read(session, uuid, with_records=False)
    if found is None or (found.xml, found.live_xml) != (former.xml, former.live_xml):
        raise HypervisorError("its definition has just been changed")
    session.define(xml)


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
    virt = library()
    domain = session.need(uuid)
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
