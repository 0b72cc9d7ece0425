"""Three guests, and what an operator does with them: set a cluster up, upgrade it, and ask how it is."""

from __future__ import annotations

import json
import os
import re
import shlex
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from coroctl.lab import installation
from coroctl.lab.host.run import attempt
from tests.guests.guest import PATIENCE_S, Guest, ssh_command, wait
from tests.guests.image import image
from tests.guests.judge import Judge
from tests.guests.network import NAMES, VIRTUAL_IP, Network
from tests.lab.setting_up.packages import TOP

LEASE_MS = 7000
_PORTS = [f"allow from 10.0.0.0/28 to any port {port}" for port in ("5405 proto udp", "420")]
"""The manual's ports. Its ufw profile replaces them after the upgrade, since it comes with the package."""
_SET_UP_ATTEMPTS = 3
_SLOW_START = f"""
    for unit in corolistener corolistener-guard; do
        mkdir -p /etc/systemd/system/$unit.service.d
        printf '[Service]\\nTimeoutStartSec={PATIENCE_S}\\n' >/etc/systemd/system/$unit.service.d/slow-start.conf
    done
"""
"""An emulated processor can take longer to import the daemon than its unit allows for the start."""
_REQUIREMENTS = TOP / "docs/guide/requirements.md"
_EXPECTED_ALARMS = ("flapping", "node.flapping", "token", "latency", "starved", "clock")
"""Alarms that count the faults of the last ten minutes, or that come from slow processors and the lack of NTP."""


class Cluster:
    def __init__(self, stack, folder):
        self._image = image()
        stack.callback(os.close, installation.hold(self._image))
        self.network = Network(stack)
        self.guests = [Guest(name, self.network, self._image, folder / name) for name in NAMES]

    def on_all(self, script, stdin=""):
        """Run a script on all guests at the same time, and return their outputs."""
        with ThreadPoolExecutor() as threads:
            return list(threads.map(lambda guest: guest.run(script, stdin), self.guests))

    def prepare(self):
        """Give each guest its firewall, and enough time to start the daemon."""
        for guest in self.guests:
            guest.wait_booted()
        self.on_all("; ".join(f"ufw {rule}" for rule in ("allow 22,80/tcp", *_PORTS, "--force enable")))
        self.on_all(_SLOW_START)

    def set_up(self, package):
        """Run ``init --hosts`` of the checkout in whose dist/ the package is, and then set fencing up."""
        checkout = package.parents[1]
        environment = (
            f"PYTHONPATH={checkout}:{checkout}/bindings:{checkout}/widgets",
            f"COROCTL_SSH={shlex.join(ssh_command(self._image))}",
        )
        hosts = ",".join(f"root@{guest.address}" for guest in self.guests)
        init = f"init --hosts {hosts} --virtual-ip {VIRTUAL_IP} --service nginx.service --service-port 80"
        init += f" --lease-ms {LEASE_MS} --heartbeat-ms 1000 --package {package} --yes"
        command = [*self.network.enter, "env", *environment, sys.executable, "-Pm", "coroctl", *init.split()]
        for _ in range(_SET_UP_ATTEMPTS):  # A slow guest can miss one of init's deadlines; the same command continues.
            result = attempt(command, timeout_s=3 * PATIENCE_S)
            print(result.stdout, result.stderr)
            if result.returncode == 0:
                break
        assert result.returncode == 0, result.stdout + result.stderr
        fence_conf = "".join(guest.fence_section for guest in self.guests)
        self.on_all("umask 077; cat >/etc/corolistener/fence.conf", fence_conf)
        self.set(fencing="agent")
        self.on_all("coroctl fence test")

    def upgrade(self, package):
        """Upgrade one node at a time, the master last."""
        master = self.wait_healthy()
        [profile] = re.findall(r"(?m)^ *(ufw .* app coroctl)$", _REQUIREMENTS.read_text())
        for guest in (*self.others(master), master):
            print(guest.run(f"apt-get install -qy {guest.receive(package)} 2>&1"))
            self.wait_voting(guest)
        self.on_all("; ".join((profile, *(f"ufw delete {rule}" for rule in _PORTS))))

    def others(self, guest):
        return [other for other in self.guests if other is not guest]

    def set(self, **settings):
        """Change settings. An emulated host may be too slow to try them out while the preflight waits."""
        for key, value in settings.items():
            self.guests[0].run(f"coroctl conf set {key} {value} --yes --force hosts")

    def set_and_restart(self, **settings):
        """Change settings that corolistener reads at its start, and restart it on each node, the master last."""
        with Judge(self.network):
            self.set(**settings)
            master = self.wait_served()
            for guest in (*self.others(master), master):
                guest.run("systemctl restart corolistener")
                self.wait_voting(guest)

    def wait_served(self, by=None):
        """Wait until an ordinary client gets the page from one of these guests, or from any. Return that guest."""

        def server():
            curl = ("curl", "-q", "--noproxy", "*", "-sm", "5", f"http://{VIRTUAL_IP}/")
            page = attempt([*self.network.enter, *curl]).stdout.strip()
            return next((guest for guest in by or self.guests if guest.name == page), None)

        return wait(server, f"{by or 'a node'} to serve the client")

    def wait_voting(self, guest):
        """Wait until the guest reports a master, and that all nodes vote and could take over."""

        def all_vote():
            nodes = status(guest).get("nodes", [])
            has_master = any(node["role"] == "master" for node in nodes)
            return has_master and all(node["can_vote"] and node["eligible"] for node in nodes)

        wait(all_vote, f"{guest} to see all nodes vote")

    def wait_healthy(self):
        """Wait until no node has an alarm, apart from the expected ones. Return the master."""
        self.wait_voting(self.guests[0])
        for guest in self.guests:
            wait(partial(_is_ok, guest), f"coroctl check to report OK on {guest}")
        return self.wait_served()

    def describe(self):
        """Print what helps to understand a failure."""
        for guest in self.guests:
            print(f"==== {guest}\n{guest.console[-2000:]}")
            if guest.has_power:
                logs = "journalctl -b -n 500 -o short-precise; tail -n 100 /var/log/corolistener.log"
                result = guest.attempt(f"set +e; {logs}; coroctl status")
                print(result.stdout, result.stderr)


def _is_ok(guest):
    result = guest.attempt("coroctl check -v" + "".join(f" --ignore {code}" for code in _EXPECTED_ALARMS))
    if result.returncode:
        print(f"{guest}: {result.stdout}{result.stderr}")
    return result.returncode == 0


def status(guest):
    return json.loads(guest.attempt("coroctl status --json").stdout or "{}")
