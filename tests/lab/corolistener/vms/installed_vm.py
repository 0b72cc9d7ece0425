"""A VM that Debian's virt-install defines in a lab: UEFI with OVMF, a TPM with swtpm, and a qcow2 disk.

It has no operating system. Its firmware counts the boots in a UEFI variable, which shows whether it has found the
variables of the boot before.
"""

from __future__ import annotations

import base64
import gzip
import struct
from typing import TYPE_CHECKING

from coroctl.lab.vms.vms import SHARED

if TYPE_CHECKING:
    from tests.lab.corolistener.cluster import Cluster

NAME = "uefi"
BOOT_S = 180
"""qemu emulates the processor."""
CONSOLE = f"/var/log/{NAME}.console"
NVRAM = f"/var/lib/libvirt/qemu/nvram/{NAME}_VARS.fd"
INSTALL = (
    f"virt-install --name {NAME} --osinfo debian11 --memory 128 --vcpus 1 --boot uefi --tpm emulator --import"
    f" --disk {SHARED}/{NAME}.qcow2,size=0.01,format=qcow2 --network none --graphics none --noautoconsole"
    f" --serial file,path={CONSOLE}"
)
_COUNTER = "MTC\0".encode("utf-16-le")
_HEADER = struct.Struct("<HB57x")
"""What precedes a variable's name in the store: a signature and its state."""
_VALID = (0x55AA, 0x3F)


class InstalledVm:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._lab = cluster.lab

    def install(self, node: str) -> None:
        self._lab.run(node, "sh", "-ec", INSTALL, timeout_s=BOOT_S)
        self.wait_booted(node)

    def places(self) -> set[str]:
        """Return the nodes on which it runs."""
        running = ("virsh", "-q", "list", "--state-running", "--name")
        return {node for node in self._cluster.on() if NAME in self._lab.ask(node, *running).stdout.split()}

    def node(self) -> str:
        (found,) = self._lab.until(lambda: self.places() or None, BOOT_S, f"{NAME} to run")
        return found

    def has_booted(self, node: str) -> bool:
        """Return True if the firmware has looked for a system since the VM's process began on the node."""
        return self._lab.ask(node, "grep", "-q", "BdsDxe", CONSOLE).returncode == 0

    def wait_booted(self, node: str) -> None:
        self._lab.until(lambda: self.has_booted(node), BOOT_S, f"the firmware of {NAME} to boot on {node}")

    def nvram(self, node: str) -> bytes:
        return gzip.decompress(base64.b64decode(self._cluster.shell(node, f"gzip <{NVRAM} | base64")))

    def boots(self, node: str) -> int:
        """Return the firmware's count in the node's NVRAM file. Earlier values stay in the file, marked as deleted."""
        store = self.nvram(node)
        at = store.rindex(_COUNTER)
        assert _HEADER.unpack_from(store, at - _HEADER.size) == _VALID
        return int.from_bytes(store[at + len(_COUNTER) :][:4], "little")

    def got_new_tpm(self, node: str) -> bool:
        """Return True if libvirt has ever made a TPM for it on the node, for want of one."""
        log = f"/var/log/swtpm/libvirt/qemu/{NAME}-swtpm.log"
        return "vTPM manufacturing" in self._lab.run(node, "cat", log)
