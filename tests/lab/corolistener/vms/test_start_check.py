"""Whether a VM could start on a node, with a real libvirtd, real mounts, and the daemon in its sandbox."""

from __future__ import annotations

import json
import os
import subprocess

import pytest

from coroctl.daemon.hypervisor import libvirt_checks
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.node import enter
from coroctl.lab.vms.vms import SHARED
from tests.lab.marks import VARIANT

pytestmark = [pytest.mark.lab, VARIANT, pytest.mark.timeout(400)]

OWNER, OTHER = "node1", "node2"
FUSE = "mount -i -t fuse -o fd=0,rootmode=40000,user_id=0,group_id=0,allow_other silent /srv/other"
DEVICES = f"""
<disk type='file'><driver type='qcow2'/><source file='{SHARED}/vm1.qcow2'/><target dev='vda'/></disk>
<interface type='ethernet'><script path='/usr/local/bin/ifup'/><model type='virtio'/></interface>
<channel type='unix'><source mode='bind' path='/run/agent'/><target type='virtio' name='agent'/></channel>
<graphics type='vnc' port='5977'/><tpm><backend type='emulator' version='2.0'/></tpm>
<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng><vsock model='virtio'><cid auto='yes'/></vsock>
<watchdog model='i6300esb'/><panic model='isa'/><input type='tablet' bus='usb'/><serial type='pty'/>
"""


@pytest.fixture(scope="module")
def wanted():
    return Wanted(token_ms=10000, lease_ms=6000, vms=1, fencing="agent", disks=True, adopt=True)


def warnings(cluster, node):
    alarms = json.loads(cluster.lab.ask(node, "coroctl", "status", "--json").stdout)["alarms"]
    return "\n".join(alarm["text"] for alarm in alarms if f" on {node}: " in alarm["text"])


def define(cluster, name, devices, emulator="/usr/bin/qemu-system-x86_64"):
    xml = f"""<domain type='qemu'><name>{name}</name><memory>32768</memory><os><type machine='q35'>hvm</type></os>
      <features><acpi/></features><devices><emulator>{emulator}</emulator>{devices}</devices></domain>"""
    cluster.shell(OWNER, f"virsh -q define /dev/stdin <<'END'\n{xml}\nEND")


def adopt(cluster, name):
    words = ("coroctl", "vm", "adopt", name, OWNER, "--yes")
    cluster.lab.until(lambda: cluster.lab.ask(OWNER, *words).returncode == 0, 60, f"{name} to be adopted")


def wait_for(cluster, text, node=OTHER):
    cluster.lab.until(lambda: text in warnings(cluster, node), 60, f"{node} to say: {text}")


def wait_until_ready(cluster, node=OTHER):
    cluster.lab.until(lambda: not warnings(cluster, node), 60, f"the warnings of {node} to end")


def disk(path):
    return f"<disk type='file'><driver type='qcow2'/><source file='{path}'/><target dev='vda'/></disk>"


def test_a_hung_mount_is_reported_for_its_vms_alone_and_nothing_piles_up(cluster):
    for node in cluster.lab.names:
        cluster.shell(node, "mkdir /srv/other; qemu-img create -q -f qcow2 /srv/other/a.qcow2 1M")
    for name in ("a", "b"):
        define(cluster, name, disk("/srv/other/a.qcow2"))
        adopt(cluster, name)
    plan = cluster.lab.plan
    with os.fdopen(os.open("/dev/fuse", os.O_RDWR), "rb") as silent_server:
        subprocess.run([*enter(plan, plan.node(OTHER)), *FUSE.split()], stdin=silent_server, check=True)
        for name in ("a", "b"):
            wait_for(cluster, f"{name} on {OTHER}: it would not start there")
        assert "disk /srv/other/a.qcow2 (no answer)" in warnings(cluster, OTHER)
        assert "vm1" not in warnings(cluster, OTHER)
        stuck = cluster.shell(OTHER, "ps -eLo wchan:40,comm | grep -E '^(fuse|request_wait)' || true").splitlines()
        assert 1 <= len(stuck) <= 2, stuck  # The first may have gone there before the daemon knew of the mount.
    wait_for(cluster, "disk /srv/other/a.qcow2 (Transport endpoint is not connected)")
    cluster.shell(OTHER, "umount -l /srv/other")
    wait_until_ready(cluster)


def test_the_check_leaves_no_trace_and_finds_a_port_that_is_taken(cluster):
    for node in cluster.lab.names:
        cluster.shell(node, r"printf '#!/bin/sh\ntouch /run/ifup\n' >/usr/local/bin/ifup; chmod +x /usr/local/bin/ifup")
        cluster.shell(node, "touch /run/agent")
    define(cluster, "rich", DEVICES)
    adopt(cluster, "rich")
    cluster.shell(OTHER, "systemd-run -q -u squatter python3 -m http.server -b 127.0.0.1 -d /var/empty 5977")
    wait_for(cluster, "free port 5977 for VNC")
    assert warnings(cluster, OTHER).endswith("these are missing: free port 5977 for VNC")
    cluster.shell(OTHER, "systemctl stop squatter")
    wait_until_ready(cluster)
    for node in cluster.lab.names:
        cluster.shell(node, "test ! -e /run/ifup && test -f /run/agent")
        assert not warnings(cluster, node)


def test_a_definition_that_the_other_qemu_does_not_accept(cluster):
    emulator = "/usr/local/bin/qemu"

    def install(node, architecture):
        script = f'#!/bin/sh\nexec qemu-system-{architecture} "$@"'
        cluster.shell(node, f"echo '{script}' >{emulator}; chmod +x {emulator}")

    for node in cluster.lab.names:
        install(node, "i386" if node == OTHER else "x86_64")
    define(cluster, "wide", "", emulator)
    adopt(cluster, "wide")
    wait_for(cluster, "support for its definition (")
    assert not warnings(cluster, OWNER)
    install(OTHER, "x86_64")
    wait_until_ready(cluster)


@pytest.mark.parametrize("device", ["<watchdog model='newer'/>", "<interface type='newer'><mac/></interface>"])
def test_a_device_that_only_a_newer_libvirt_knows(cluster, device):
    xml = f"""<domain type='qemu'><name>new</name><memory>32768</memory><os><type machine='q35'>hvm</type></os>
      <devices>{device}</devices></domain>"""
    trial = libvirt_checks.trial_of(xml)
    convert = f"virsh domxml-to-native qemu-argv /dev/stdin 2>&1 <<'END' || true\n{trial.whole or trial.xml}\nEND"
    assert "'newer'" in cluster.shell(OTHER, convert)


def test_a_base_image_that_qemus_user_cannot_reach(cluster):
    base = "/srv/private/base.qcow2"
    for node in cluster.lab.names:
        cluster.shell(node, f"mkdir -m 700 /srv/private; qemu-img create -q -f qcow2 {base} 1M")
    cluster.shell(OWNER, f"qemu-img create -q -f qcow2 -F qcow2 -b {base} {SHARED}/cloned.qcow2")
    define(cluster, "cloned", disk(f"{SHARED}/cloned.qcow2"))
    adopt(cluster, "cloned")
    cluster.shell(OTHER, """sed -i 's/^user = .*/user = "libvirt-qemu"/' /etc/libvirt/qemu.conf""")
    cluster.shell(OTHER, """sed -i 's/^group = .*/group = "libvirt-qemu"/' /etc/libvirt/qemu.conf""")
    cluster.shell(OTHER, "systemctl restart libvirtd")
    wait_for(cluster, f"backing file {base} (Permission denied)")
    cluster.shell(OTHER, "chmod 711 /srv/private")
    wait_until_ready(cluster)
    cluster.shell(OWNER, f"rm {base}")
    wait_for(cluster, f"could not be restarted on its own node, because these are missing: backing file {base}", OWNER)
