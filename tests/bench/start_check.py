"""What 100 VMs cost a standby, which checks that it could start them, and their owner, which also keeps reading them;
this is a part of ``make bench``.

The CPU time is that of corolistener, libvirtd and systemd, each with the children that it has reaped, and so includes
qemu-img. Every image and definition is checked anew once in `RECHECK_S`; that is provoked, and spread over this time.
"""

from __future__ import annotations

import json
import os
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from coroctl.daemon.hypervisor.lane import RECHECK_S
from coroctl.daemon.hypervisor.libvirt_driver import READ_S
from coroctl.errors import LabError
from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.vms.vms import SHARED
from tests.lab.lab import Lab

VMS = 100
WINDOW_S = READ_S
"""Each window has one regular reading of every VM."""
OWNER = "node1"
STANDBY = "node2"
PROCESSES = ("corolistener", "libvirtd", "systemd and qemu-img")

DEFINE = f"""
cd {SHARED}
qemu-img create -q -f qcow2 base.qcow2 1G
truncate -s 1M tools.iso
for number in $(seq {VMS}); do
qemu-img create -q -f qcow2 -F qcow2 -b base.qcow2 guest$number.qcow2
virsh -q define /dev/stdin <<END
<domain type='qemu'><name>guest$number</name><memory>2048</memory><os><type machine='q35'>hvm</type></os><devices>
<disk type='file'><driver type='qcow2'/><source file='{SHARED}/guest$number.qcow2'/><target dev='vda'/></disk>
<disk type='file' device='cdrom'><source file='{SHARED}/tools.iso'/><target dev='sda' bus='sata'/></disk>
<interface type='direct'><source dev='lo'/><model type='virtio'/></interface>
<graphics type='vnc' port='$((6000 + number))'/><serial type='pty'/></devices></domain>
END
done
"""
CHANGE_ALL = f"chmod g+w {SHARED}/*.qcow2 {SHARED}/*.iso; touch /run/libvirtd.pid"
"""This has every image opened again, and every definition tried again."""
PROBE = """
import os, subprocess, sys, threading
seconds, script, *pids = sys.argv[1:]
def used(pid):
    return sum(map(int, open(f"/proc/{pid}/stat").read().rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")
before = [used(pid) for pid in pids]
subprocess.run(["sh", "-ec", script], check=True)
threading.Event().wait(float(seconds))
print(*(used(pid) - then for pid, then in zip(pids, before)))
"""


def table() -> list[tuple[str, str, str, str]]:
    name = f"bench{os.getpid()}s"
    wanted = Wanted(name=name, listener=True, vms=1, token_ms=10000, lease_ms=6000)
    try:
        lab = Lab(labs.up(wanted, owner=this_process()))
        without = _cpu_s(lab, WINDOW_S)
        lab.run(OWNER, "sh", "-ec", DEFINE, timeout_s=600)
        for number in range(1, VMS + 1):
            lab.until(partial(_adopted, lab, f"guest{number}"), 60, f"guest{number} to be adopted")
        _cpu_s(lab, WINDOW_S / 4)  # The first check of the last VMs ends meanwhile.
        steady = _cpu_s(lab, WINDOW_S)
        changed = _cpu_s(lab, WINDOW_S, CHANGE_ALL)
        alarms = json.loads(lab.ask(STANDBY, "coroctl", "status", "--json").stdout)["alarms"]
    finally:
        labs.down(name)
    if warnings := [alarm["text"] for alarm in alarms if alarm["code"] == "machines.warning"]:
        raise LabError(f"a check that fails says nothing about the cost of one that passes: {warnings[0]}")
    return [
        *_rows(f"checking that {VMS} VMs could start", without[STANDBY], steady[STANDBY], changed[STANDBY]),
        *_rows(f"owning, reading and checking {VMS} VMs", without[OWNER], steady[OWNER], changed[OWNER]),
    ]


def _rows(
    what: str, without: list[float], steady: list[float], changed: list[float]
) -> list[tuple[str, str, str, str]]:
    rounds = [100 * (after - before) / WINDOW_S for before, after in zip(without, steady, strict=True)]
    full_s = [after - before for before, after in zip(steady, changed, strict=True)]
    shares = [share + 100 * seconds / RECHECK_S for share, seconds in zip(rounds, full_s, strict=True)]
    parts = ", ".join(f"{process} {share:.2f} %" for process, share in zip(PROCESSES, shares, strict=True))
    return [
        (what, f"{sum(shares):.2f} % of a core", parts, "under 2 %"),
        ("of that, the rounds in which nothing has changed", f"{sum(rounds):.2f} % of a core", "", ""),
        ("opening all images and trying all definitions once", f"{sum(full_s):.1f} s of CPU", "", ""),
    ]


def _adopted(lab: Lab, name: str) -> bool:
    return lab.ask(OWNER, "coroctl", "vm", "adopt", name, OWNER, "--yes").returncode == 0


def _cpu_s(lab: Lab, seconds: float, script: str = "true") -> dict[str, list[float]]:
    """Run the script on both nodes, and return the CPU time of each of their `PROCESSES` in the seconds after it."""

    def measure(node: str) -> list[float]:
        pids = lab.run(node, "systemctl", "show", "--value", "-p", "MainPID", "corolistener", "libvirtd").split()
        output = lab.run(node, "python3", "-c", PROBE, str(seconds), script, *pids, "1", timeout_s=seconds + 60)
        return [float(word) for word in output.split()]

    with ThreadPoolExecutor() as pool:
        return dict(zip((OWNER, STANDBY), pool.map(measure, (OWNER, STANDBY)), strict=True))
