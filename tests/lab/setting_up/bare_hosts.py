"""A lab of freshly installed Debian hosts: sshd and apt work, and there is no corosync, no coroctl and no cluster.

This host is the workstation. The hosts boot what `systemctl enable` has enabled, and a power cut loses what they
have not synced.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from coroctl.interpreter import command
from coroctl.lab import lifecycle, ssh
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import attempt, run
from coroctl.lab.lifecycle import Wanted
from tests.lab.evidence import events, journals
from tests.lab.lab import Lab
from tests.lab.recipes.page import wait_check
from tests.lab.setting_up import packages

if TYPE_CHECKING:
    from collections.abc import Iterator

STEP_S = 900
REPOSITORY = "/var/local/repository"
QUICK_MARKS = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.needs("sshd", "ssh", "apt-get"),
]
MARKS = [*QUICK_MARKS, pytest.mark.slow]

_USE_REPOSITORY = f"""
rm -rf /usr/sbin/policy-rc.d /etc/apt/apt.conf.d/* /etc/apt/sources.list.d/* /var/lib/man-db/auto-update
echo 'deb [trusted=yes] file:{REPOSITORY} ./' > /etc/apt/sources.list
apt-get update -qq
"""
_PURGED = '?installed?name("^(coroctl|corosync|pacemaker.*|keepalived|nginx.*|samba.*|postgresql-common)$")'
_EMPTY = f"""
export DEBIAN_FRONTEND=noninteractive
apt-get purge -qq -y '{_PURGED}'
if [ -e /opt/coroctl ]; then PURGE=1 "$1/scripts/install" uninstall; fi
rm -rf /etc/corosync /var/lib/corosync
systemctl add-wants coroctl-lab.target multi-user.target
if command -v coroctl || command -v corosync; then exit 1; fi
sync -f /etc
"""
_WIPE = """
systemctl stop corolistener 'coroctl-*'
rm -rf /etc/systemd/system/coroctl-postgresql* /etc/postgresql/* /var/lib/postgresql/* /var/lib/coroctl-init
"""


class BareHosts(Lab):
    def address(self, name: str) -> str:
        return self.plan.node(name).addresses[0]

    def path(self, name: str, path: str) -> Path:
        """Return where the workstation sees a file of a running host."""
        return Path(f"/proc/{self.init_pid(name)}/root{path}")

    def package(self) -> Path:
        """Return the checkout's .deb, which stays the same for the life of the lab."""
        kept = next(self.plan.folder.glob("*.deb"), None)
        return kept or Path(shutil.copy(packages.deb(), self.plan.folder))

    def shell(self, script: str, *names: str) -> list[str]:
        """Run a script on these hosts, or on all, at the same time, and return what each has printed."""

        def on(name: str) -> str:
            return self.run(name, "sh", "-euc", script, "sh", str(packages.TOP), timeout_s=STEP_S)

        with ThreadPoolExecutor() as pool:
            return list(pool.map(on, names or self.names))

    def offer_packages(self, repository: Path, *names: str) -> None:
        """Make a copy of the repository the only source of apt on these hosts."""
        for name in names:
            shutil.copytree(repository, self.path(name, REPOSITORY))
            # The lab has hidden Python, which dpkg still counts as installed.
            run(["cp", "-a", *map(str, Path("/usr/bin").glob("python*")), str(self.path(name, "/usr/bin"))])
        self.shell(_USE_REPOSITORY, *names)

    def install(self, wanted: str, *names: str) -> None:
        """Install packages of `packages.OFFERED`, separated by spaces, on these hosts or on all."""
        self.shell(f"DEBIAN_FRONTEND=noninteractive apt-get install -qq -y {wanted}; sync -f /etc", *names)

    def install_nginx(self, *names: str) -> None:
        """Install nginx with a home page that shows the name of its host."""
        self.install("nginx curl", *names)
        self.shell("hostname > /var/www/html/index.html; sync -f /var/www", *names)

    def wait_page(self, server: str, *, client: str, port: int = 80) -> None:
        """Wait until the nginx of `server` answers on the virtual IP."""
        curl = ("curl", "-s", "-m", "2", f"{self.plan.cloud_ip}:{port}")
        self.until(lambda: self.ask(client, *curl).stdout.strip() == server, 120, f"the page of {server}")

    def wait_ok(self, name: str) -> None:
        wait_check(self, name, 0)

    def wait_offline(self, *names: str, seen_from: str) -> None:
        def online() -> set[str]:
            return {node["name"] for node in self.snapshot(seen_from)["nodes"] if node["status"] == "joined"}

        self.until(lambda: online() & {seen_from, *names} == {seen_from}, 120, f"{names} to leave")

    def reinstall(self, name: str) -> None:
        """Boot a host that is off behind an unplugged cable, and remove the cluster and the service with their data."""
        self.isolate(name)
        self.start(name)
        self.shell(f"{_WIPE}{_EMPTY}", name)
        self.kill(name)
        self.start(name)
        self.heal()

    def adding(self, name: str, *, through: str) -> tuple[str, ...]:
        """Return the arguments with which the workstation makes a host a node."""
        options = ("--set-up", "--package", str(self.package()), "--yes")
        return ("--host", through, "node", "add", name, self.address(name), *options)

    def on_workstation(self, *words: str) -> list[str]:
        """Return the command line that runs a program with an ssh for coroctl that reaches only labs."""
        folders = [f"XDG_{kind}_HOME={self.plan.folder / kind.lower()}" for kind in ("CONFIG", "STATE", "CACHE")]
        return ["env", f"COROCTL_SSH={ssh.command(self.plan)}", *folders, *words]

    def coroctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run the checkout's coroctl on the workstation. The caller judges the exit code."""
        return attempt(self.on_workstation(*command("coroctl", *words)), timeout_s=STEP_S)

    def succeed(self, *words: str) -> str:
        """Run coroctl on the workstation, fail unless it exits with 0, and return what it has printed."""
        done = self.coroctl(*words)
        print("$ coroctl", *words, f"\n{done.stdout}{done.stderr}", flush=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def kill_at_each_step(self, *words: str) -> list[str]:
        """Repeat a command, with SIGKILL as soon as it announces a new step, until it succeeds. Return those steps."""
        killed: list[str] = []
        while True:
            line = self.on_workstation(*command("coroctl", *words))
            with subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
                for text in process.stdout or ():
                    print(text, end="", flush=True)
                    if (step := re.match(r"\[\d+/\d+\] (.*)", text)) and step[1] not in killed:
                        killed.append(step[1])
                        process.kill()
                        break
                else:
                    assert process.wait() == 0, f"it fails after it was killed at: {killed}"
                    return killed


@contextmanager
def bare_hosts(
    count: int = 3, *, ordinary: bool = False, networks: int = 1, extra_packages: tuple[str, ...] = ()
) -> Iterator[BareHosts]:
    """Yield the hosts node1, node2 and so on. `plan.cloud_ip` is a free address on their network.

    Ordinary hosts have ufw with only ssh open, and a client behind a router.
    """
    # apt downloads only the dependencies that this host lacks, but the bare hosts also lack what they have purged.
    repository = packages.repository((*packages.OFFERED, *extra_packages, *packages.list_purged(_PURGED)))
    wanted = Wanted(name=f"t{os.getpid()}-bare", nodes=count, token_ms=1000, bare=True, lose_unsynced=True)
    hosts = BareHosts(lifecycle.up(replace(wanted, ordinary=ordinary, networks=networks), owner=this_process()))
    try:
        hosts.offer_packages(repository, *hosts.names)
        hosts.shell(_EMPTY)
        if ordinary:
            hosts.shell("ufw delete allow 5405/udp; sync -f /etc")
        yield hosts
    except Exception:  # The lab is gone by the time pytest writes its report.
        print(events([hosts], 0), journals([hosts], 0), sep="\n")
        raise
    finally:
        lifecycle.down(wanted.name)
