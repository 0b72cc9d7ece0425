"""Play what the real programs of Proxmox VE wrote; tests/data/proxmox/README.md describes the scenes.

For example:

    recording = Recording("ha-healthy", "node1")
    with recording.editing("ha/manager_status") as status:
        status["node_status"]["node3"] = "maintenance"
    manager = recording.manager(tmp_path)
"""

import json
import os
import re
import time
from contextlib import contextmanager
from pathlib import Path

from coroctl.sources.managers.forecast import ask_here
from coroctl.sources.managers.proxmox import local
from tests.forecast.test_ok_to_stop import cluster

FOLDER = Path(__file__).parent / "data/proxmox"
DAY_S = 86400


class Recording:
    """A scene as one node had it."""

    def __init__(self, scene, node="node1"):
        _, *parts = re.split(r"^==> (.+) <==\n", (FOLDER / scene / f"{node}.txt").read_text(), flags=re.MULTILINE)
        self.files = {name: text.removesuffix("\n") for name, text in zip(parts[::2], parts[1::2], strict=True)}
        """The files in /etc/pve, by name."""
        self.now = int(self.files.pop("NOW"))
        """The time to which the stamps in `files` refer."""
        self.is_writable = self.files.pop("MODE").startswith("drw")

    @contextmanager
    def editing(self, name):
        """Yield the content of a JSON file, and keep the changes."""
        content = json.loads(self.files[name])
        yield content
        self.files[name] = json.dumps(content)

    def agent(self, node, age_s=None, **changes):
        """Change keys of a node's lrm_status. `age_s`: how long ago it was written."""
        with self.editing(f"nodes/{node}/lrm_status") as status:
            status |= changes if age_s is None else {**changes, "timestamp": self.now - age_s}

    def write(self, root):
        """Write the files below `root` in place of an earlier scene, as if they were recorded now. Return `root`."""
        pve = root / "etc/pve"
        shift = int(time.time()) - self.now

        def shifted(match):
            number = int(match[0])
            return str(number + shift) if abs(number - self.now) < DAY_S else match[0]

        (pve / "nodes").mkdir(parents=True, exist_ok=True)
        (pve / "nodes").chmod(0o755)
        for earlier in [file for file in pve.rglob("*") if file.is_file()]:
            earlier.unlink()
        for name, text in self.files.items():
            file = pve / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(re.sub(r"\b\d{10}\b", shifted, text))
            if name.endswith((".cfg", ".conf")):
                os.utime(file, (1, 1))
        (pve / "nodes").chmod(0o755 if self.is_writable else 0o555)
        (root / "usr/bin").mkdir(parents=True, exist_ok=True)
        (root / "usr/bin/pvecm").touch(0o755)
        return root

    def manager(self, root):
        """Write the files, and return what coroctl reads from them."""
        return local.Reader(self.write(root)).read()

    def guests(self, root):
        """Write the files, and return the answer to a forecast's request ``guests``."""
        return ask_here("guests", (), self.write(root))


def cluster_with(manager, off=()):
    """Return the snapshot of node1, whose corosync lacks the nodes with the IDs `off`."""
    snapshot = cluster(3, off=off)
    nodes = tuple(node._replace(name=f"node{node.nodeid}") for node in snapshot.nodes)
    return snapshot._replace(nodes=nodes, manager=manager)
