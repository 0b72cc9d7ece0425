"""Finds a long job of a VM, such as a backup, that rules out its live migration.

libvirt itself would let the migration wait for half a minute, and then blame a lock.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.daemon.hypervisor.interface import HypervisorBusy
from coroctl.daemon.hypervisor.libvirt_session import library
from coroctl.model.vms import AFTER_THE_JOB

if TYPE_CHECKING:
    from coroctl.daemon.hypervisor.interface import Vm
    from coroctl.daemon.hypervisor.libvirt_session import Session


def refuse_if_busy(vm: Vm, session: Session) -> None:
    """Raise HypervisorBusy if such a job is running. Blocks."""
    virt = library()
    # No migration is among these: it may be that of a former incarnation, whose outcome must be awaited (M6).
    jobs = {
        virt.VIR_DOMAIN_JOB_OPERATION_BACKUP: "a backup",
        virt.VIR_DOMAIN_JOB_OPERATION_DUMP: "a memory dump",
        virt.VIR_DOMAIN_JOB_OPERATION_SAVE: "a save",
        virt.VIR_DOMAIN_JOB_OPERATION_SNAPSHOT: "a snapshot",
    }
    try:
        job = session.need(vm.uuid).jobStats()
    except virt.libvirtError:
        return  # The migration itself finds out what is wrong.
    is_running = job.get("type") in (virt.VIR_DOMAIN_JOB_BOUNDED, virt.VIR_DOMAIN_JOB_UNBOUNDED)
    if is_running and job.get("operation") in jobs:
        raise HypervisorBusy(f"migrate {vm.name}: {jobs[job['operation']]} of it is running; {AFTER_THE_JOB}")
