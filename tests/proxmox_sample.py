"""Write the files of a node of Proxmox VE with any number of guests. Needs only the standard library.

This is for what the recordings of `tests.proxmox_recordings` lack: many guests, their disks, replication and Ceph.
In a test, change the fields of a `Sample`, and call `write`. On a lab node, run this file: ``python3 FILE GUESTS``
writes to /, and keeps the time stamps fresh.
"""

import json
import os
import signal
import sys
import time
from dataclasses import dataclass
from pathlib import Path

GIB = 1 << 30
TITLES = ("mail", "shop", "db", "dns", "wiki", "build", "proxy", "files", "ldap", "git", "grafana", "backup")
STORAGE = """dir: local
\tpath /var/lib/vz
\tcontent iso,vztmpl

lvmthin: local-lvm
\tthinpool data
\tvgname pve

zfspool: tank
\tpool tank

nfs: nas
\tserver 192.0.2.9
\texport /vms
"""


@dataclass
class SampleGuest:
    title: str
    node: str
    kind: str = "vm"
    ha: str = "started"
    """Its state at the HA master; empty without HA."""
    status: str = "running"
    storage: str = "nas"
    more: str = ""
    """Further lines of its configuration."""
    memory: int = GIB
    started: int = 0


class Sample:
    """A healthy cluster. The guests have the numbers from 100; every fourth is a container, every fifth has no HA."""

    def __init__(self, guests=12, nodes=("node1", "node2", "node3"), policy="migrate"):
        self.nodes, self.offline, self.memory = nodes, set(), (64 + guests) * GIB
        midnight = int(time.time()) // 86400 * 86400
        self.guests = {
            100 + n: SampleGuest(
                f"{TITLES[n % 12]}{n // 12 or ''}",
                nodes[n % len(nodes)],
                kind="ct" if n % 4 == 3 else "vm",
                ha="" if n % 5 == 4 else "started",
                status="stopped" if n % 10 == 9 else "running",
                started=midnight - 50_000 * (n % 37 + 1),
            )
            for n in range(guests)
        }
        self.files = {"storage.cfg": STORAGE, "datacenter.cfg": f"ha: shutdown_policy={policy}\n"}
        """Files in /etc/pve. They replace those that `write` would make up."""
        self.status = {}
        """Likewise, keys of ha/manager_status."""
        self.jobs = {}
        """The state of the replication jobs, by guest and target."""
        self.used = {(node, name): 40 for node in nodes for name in ("local", "local-lvm", "tank", "nas")}
        """The percentage in use of each active storage, if `reports_storages`."""
        self.reports_storages = False
        self.ceph = None
        """What usr/bin/ceph prints, such as ``{"status": "HEALTH_OK", "checks": {}}``."""

    def replicate(self, number, *targets, **state):
        """Put the guest on ZFS, and replicate it."""
        guest = self.guests[number]
        guest.storage = "tank"
        for n, target in enumerate(targets):
            job = f"local: {number}-{n}\n\ttarget {target}\n\tsource {guest.node}\n\n"
            self.files["replication.cfg"] = self.files.get("replication.cfg", "") + job
            self.jobs.setdefault(number, {})[f"local/{target}"] = state

    def write(self, root, node=None, now=None):
        """Write the files as `node` has them, by default the first one. Return `root`."""
        node, now, pve = node or self.nodes[0], int(now or time.time()), root / "etc/pve"
        files = {**self._cluster(node, now), **self._ha(now), **dict(self._configurations()), **self.files}
        if (conf := root / "etc/corosync/corosync.conf").exists():
            files["corosync.conf"] = conf.read_text()
        if self.ceph:
            files["ceph.conf"] = "[global]\n"
            _put(root / "usr/bin/ceph", f"#!/bin/sh\ncat <<'END'\n{json.dumps(self.ceph)}\nEND\n")
        for name, text in files.items():
            _put(pve / name, text)
        for moved in {*pve.glob("nodes/*/*/*.conf")} - {pve / name for name in files}:
            moved.unlink()
        os.utime(pve / "ha/resources.cfg", (1, 1))
        fresh = {"last_sync": now - 60, "last_try": now - 60, "fail_count": 0}
        own = {number: jobs for number, jobs in self.jobs.items() if self.guests[number].node == node}
        states = {number: {target: fresh | one for target, one in jobs.items()} for number, jobs in own.items()}
        _put(root / "var/lib/pve-manager/pve-replication-state.json", json.dumps(states))
        _put(root / "usr/bin/pvecm", "#!/bin/sh\n")
        return root

    def _cluster(self, node, now):
        members = {name: {"id": n, "online": int(name not in self.offline)} for n, name in enumerate(self.nodes, 1)}
        ids = {n: {"node": g.node, "type": "qemu" if g.kind == "vm" else "lxc"} for n, g in self.guests.items()}
        rrd = []
        for name in (name for name in self.nodes if name not in self.offline):
            used = GIB
            for n, g in ((n, g) for n, g in self.guests.items() if g.node == name):
                is_off = g.status in ("stopped", "template")
                uptime, memory = (0, "U") if is_off else (now - g.started, g.memory)
                status = "stopped:1" if g.status == "template" else f"{g.status}:0"
                rrd.append(f"pve-vm-9.0/{n}:{uptime}:{g.title}:{status}:{now}:2:0.01:{g.memory}:{memory}:8:0:1:2:3:4\n")
                used += 0 if is_off else g.memory
            rrd.append(f"pve-node-9.0/{name}:9000::{now}:0.5:16:0.1:0:{self.memory}:{used}:0:0:9:1:5:6\n")
        for (name, storage), percent in self.used.items() if self.reports_storages else ():
            rrd.append(f"pve-storage-9.0/{name}/{storage}:{now}:{100 * GIB}:{percent * GIB}\n")
        return {
            ".members": json.dumps({"nodename": node, "version": 3, "nodelist": members}),
            ".vmlist": json.dumps({"version": 1, "ids": ids}),
            ".rrd": "".join(rrd),
        }

    def _ha(self, now):
        managed = {n: g for n, g in self.guests.items() if g.ha}
        status = {
            "master_node": next(name for name in self.nodes if name not in self.offline),
            "timestamp": now,
            "node_status": {name: "unknown" if name in self.offline else "online" for name in self.nodes},
            "service_status": {
                f"{g.kind}:{n}": {"node": g.node, "state": g.ha, "running": 1} for n, g in managed.items()
            },
        }
        agent = json.dumps({"state": "active", "mode": "active", "timestamp": now})
        return {
            "ha/manager_status": json.dumps(status | self.status),
            "ha/resources.cfg": "".join(f"{g.kind}: {n}\n\tstate started\n\n" for n, g in managed.items()),
            **{f"nodes/{name}/lrm_status": agent for name in self.nodes},
        }

    def _configurations(self):
        for n, g in self.guests.items():
            folder, name, disk = ("qemu-server", "name", "scsi0") if g.kind == "vm" else ("lxc", "hostname", "rootfs")
            text = f"{name}: {g.title}\nmemory: {g.memory >> 20}\n{disk}: {g.storage}:vm-{n}-disk-0,size=8G\n{g.more}\n"
            yield f"nodes/{g.node}/{folder}/{n}.conf", text


def _put(file, text):
    if not file.exists() or file.read_text() != text:
        file.parent.mkdir(parents=True, exist_ok=True)
        new = file.with_name(f"{file.name}.new")
        new.write_text(text)
        new.chmod(0o755 if text.startswith("#!") else 0o644)
        new.replace(file)


def serve(sample):
    """Make this lab node look like one of Proxmox VE, until the process is ended."""
    while True:
        sample.write(Path("/"), os.uname().nodename)
        if signal.sigtimedwait([signal.SIGTERM], 5):
            return


if __name__ == "__main__":
    shown = Sample(int(sys.argv[1]))
    shown.ceph = {"status": "HEALTH_OK", "checks": {}}
    shown.replicate(100, "node2", "node3")
    serve(shown)
