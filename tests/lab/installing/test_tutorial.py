"""tutorial.md works as printed: each block runs on the host that the page names, and prints what the page shows.

The nodes start without corosync and coroctl, and have the page's addresses on the lab's private bridge. They install
with their real apt and talk through their real sshd. Only downloads and one transport are substituted:

- apt installs from a folder on the node, which this host has filled;
- `make packages` does not fetch its build tools, since the checkout has them;
- the workstation's scp writes directly to the node's disk, since this host has no address on the bridge.
"""

from __future__ import annotations

import hashlib
import os
import shlex
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.errors import LabError
from coroctl.lab import lifecycle
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests import tutorial
from tests.lab.lab import Lab
from tests.tutorial import NODES, WORKSTATION, Commands, PowerOn

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = [
    pytest.mark.lab,
    pytest.mark.slow,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not Path("/usr/sbin/sshd").exists(), reason="openssh-server is not installed"),
]

TOP = Path(__file__).parents[3]
ADDRESSES = {node: f"10.0.0.{number}" for number, node in enumerate(NODES, 1)}
PACKAGES = ("corosync", "nginx", "curl", "python3-psutil", "python3-cryptography")
QUERIES = ("coroctl -l", "coroctl check", "curl ", "systemctl is-active ")
"""Commands that change nothing. A reader repeats them until the cluster has settled, and so does the test."""
STEP_S = 600

EMPTY_HOST = """
export DEBIAN_FRONTEND=noninteractive
if [ -e /usr/bin/coroctl ]; then apt-get purge -qq -y coroctl; fi
{top}/scripts/install uninstall
rm -f /usr/sbin/policy-rc.d /etc/apt/apt.conf.d/docker-*
apt-get purge -qq -y corosync '?installed?name(^pacemaker)'
rm -rf /etc/corosync /var/lib/corosync /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/var/local/mirror ./' > /etc/apt/sources.list

cd /etc/systemd/system
mkdir -p coroctl-lab-network.service.d
cat > coroctl-lab-network.service.d/tutorial.conf <<END
[Service]
ExecStart=/usr/sbin/ip address flush dev eth0
ExecStart=/usr/sbin/ip address add {address}/24 dev eth0
END
systemctl add-wants coroctl-lab.target multi-user.target
systemctl restart coroctl-lab-network

mkdir -p /run/sshd
rm -rf /root/.ssh && mkdir -m 0700 /root/.ssh
install -m 0600 /var/local/mirror/key /root/.ssh/id_ed25519
cp /var/local/mirror/key.pub /root/.ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new' > /root/.ssh/config
systemd-run --quiet --unit=tutorial-sshd /usr/sbin/sshd -D -f /dev/null -h /root/.ssh/id_ed25519 \\
    -o UsePAM=yes -o 'Subsystem sftp internal-sftp'
"""
"""Turns a lab node into a freshly installed Debian host that boots what `systemctl enable` has enabled."""


@pytest.fixture
def mirror(tmp_path: Path) -> Path:
    """An apt repository with the packages that the nodes lack, and an SSH key for this run."""
    folder = tmp_path / "mirror"
    (folder / "partial").mkdir(parents=True)
    options = ["-o", f"Dir::Cache::archives={folder}", "-o", "Debug::NoLocking=1", "--no-install-recommends"]
    subprocess.run(["apt-get", "install", "-qq", "--download-only", "--reinstall", *options, *PACKAGES], check=True)
    with (folder / "Packages").open("w") as index:
        for file in folder.glob("*.deb"):
            data = file.read_bytes()
            index.write(subprocess.check_output(["dpkg-deb", "--field", file], text=True))
            index.write(f"Filename: ./{file.name}\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n\n")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    return folder


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A copy of this checkout, so that the developer's dist/ stays as it is."""
    copy = tmp_path / "coroctl"
    shutil.copytree(TOP, copy, ignore=shutil.ignore_patterns(".git", ".venv", "dist", ".*_cache", "__pycache__"))
    (copy / ".venv").symlink_to(TOP / ".venv")
    return copy


@pytest.fixture
def lab(mirror: Path) -> Iterator[Lab]:
    name = f"t{os.getpid()}-tutorial"
    lab = Lab(lifecycle.up(Wanted(name=name, token_ms=1000), owner=this_process()))
    try:
        for node, address in ADDRESSES.items():
            shutil.copytree(mirror, f"{root_of(lab, node)}/var/local/mirror")
            script = EMPTY_HOST.format(top=shlex.quote(str(TOP)), address=address)
            lab.run(node, "env", "PURGE=1", "sh", "-euc", script, timeout_s=STEP_S)
            assert lab.ask(node, "sh", "-c", "command -v coroctl || command -v corosync").stdout == ""
        yield lab
    finally:
        lifecycle.down(name)


def root_of(lab: Lab, node: str) -> str:
    return f"/proc/{lab.init_pid(node)}/root"


def on_workstation(lab: Lab, checkout: Path, script: str) -> None:
    roots = " ".join(f"root@{address}) root={root_of(lab, node)} ;;" for node, address in ADDRESSES.items())
    substitutes = f"""
        make() {{ command make --assume-old=venv --assume-old=packages-building "$@"; }}
        scp() {{ case ${{2%%:*}} in {roots} *) return 1 ;; esac; cp "$1" "$root${{2#*:}}"; }}
    """
    subprocess.run(["bash", "-euc", substitutes + script], cwd=checkout, check=True, timeout=STEP_S)


def on_node(lab: Lab, node: str, step: Commands) -> str:
    """Run the block as root, and return its output. A query is repeated until it prints what the page shows."""
    is_query = all(line.startswith(QUERIES) for line in step.script.splitlines())
    shell = ("bash", "-uc" if is_query else "-euc", f"exec 2>&1 </dev/null\n{step.script}")
    runs = [lab.ask(node, *shell, timeout_s=STEP_S)]

    def as_shown() -> bool:
        runs.append(lab.ask(node, *shell))
        return tutorial.shows(runs[-1].stdout, step.output)

    if is_query:  # its exit code describes the cluster; the caller compares the output
        with suppress(LabError):
            until(as_shown, 60, "the output that the page shows", every_s=0.5)
    elif step.script.startswith("systemctl poweroff"):  # the shell dies with its node
        until(lambda: not lab.is_on(node), 30, f"{node} to power off")
    else:
        assert runs[0].returncode == 0, runs[0].stdout
    return runs[-1].stdout


def test_the_tutorial_works_as_printed(lab: Lab, checkout: Path) -> None:
    printed = ""
    different = []
    for step in tutorial.steps():
        if isinstance(step, PowerOn):
            lab.start(step.node)
        elif step.hosts == (WORKSTATION,):
            on_workstation(lab, checkout, step.script)
        else:
            # The page says that init has printed this block.
            if step.script.startswith("coroctl keygen") and not tutorial.shows(printed, step.script):
                different.append(step.script)
            for node in step.hosts:
                printed = on_node(lab, node, step)
                print(f"--- on {node}\n{step.script}--- printed\n{printed[-4000:]}")
                if step.output and not tutorial.shows(printed, step.output):
                    different.append(step.script)
    assert different == []
