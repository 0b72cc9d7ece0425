"""A lab with a master and a single standby, as its clients and its monitoring see it."""

from __future__ import annotations

import os
import re
from contextlib import ExitStack
from dataclasses import replace
from typing import TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.lab import lifecycle, manager_stub
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import attempt, run, until
from coroctl.lab.plan import ipv6_of
from coroctl.lab.vms import vms
from tests.checker.client import Client
from tests.lab.corolistener.cluster import edit
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Callable
    from subprocess import CompletedProcess

    from tests.lab.readiness.set_ups import SetUp

MASTER, STANDBY = "node1", "node2"
_VM = "vm1"
_RESTORED_S = 120


def within(seconds: float, condition: Callable[[], bool], every_s: float = 0.5) -> bool:
    """Return whether the condition becomes true in time."""
    try:
        return until(condition, seconds, "the condition", every_s=every_s)
    except LabError as error:
        if "waiting for the condition" not in str(error):
            raise
        return False


class Pair(ExitStack):
    def __init__(self, set_up: SetUp) -> None:
        super().__init__()
        self._set_up = set_up
        self.restored = False

    def create(self) -> None:
        """Bring the lab up, in place of any earlier one."""
        self.close()
        name = f"t{os.getpid()}-quiet"
        self.lab = Lab(lifecycle.up(replace(self._set_up.wanted, name=name), owner=this_process()))
        self.callback(lifecycle.down, name)
        self._client = client = self.enter_context(Client(self.lab.plan))
        run(client.there("ip", "address", "add", f"{ipv6_of(client.address)}/64", "dev", "eth0", "nodad"))
        until(client.server, _RESTORED_S, "the first master", every_s=0.5)
        for host in (STANDBY, MASTER):
            self.lab.run(host, "sh", "-ec", self._set_up.prepare)
        if key := self._set_up.key:
            edit(self.lab, lambda text: text.replace("corolistener {", f"corolistener {{\n  {key}"))
        self.restore()

    def serves(self, host: str) -> bool:
        """Return whether the host runs the VM or, without one, answers a client on every virtual IP."""
        plan = self.lab.plan
        if plan.machines:
            counter = vms.writes(plan, plan.node(host)) / _VM
            size = counter.stat().st_size if counter.exists() else 0
            return within(1, lambda: counter.exists() and counter.stat().st_size > size, every_s=0.05)
        pages = (f"http://[{one.ip}]:{manager_stub.PORT}/" for one in plan.virtual_ips[1:])
        return self._client.server() == host and all(
            attempt(self._client.there("curl", "-sm2", page)).stdout.strip() == host for page in pages
        )

    def check(self) -> CompletedProcess[str]:
        return self.lab.ask(MASTER, "coroctl", "check", "-v", "--ignore", "starved", "--ignore", "latency")

    def warnings(self) -> list[str]:
        """Return the alarms of `coroctl check` that name the standby."""
        result = self.check()
        lines = result.stdout.splitlines()[1:] if result.returncode in (1, 2) else []
        return [line for line in lines if STANDBY in line and re.search(r"\[[a-z][\w.-]*\]", line)]

    def wait_ok(self) -> None:
        assert within(_RESTORED_S, self._is_ok, every_s=1), self.check().stdout

    def _is_ok(self) -> bool:
        check = self.check()
        return check.returncode == 0 and "SERVING" in check.stdout  # A switchover in progress is OK, too.

    def restore(self) -> None:
        """Have the master serve again, and wait until `coroctl check` is OK."""
        if not self.lab.is_on(MASTER):
            self.lab.make_whole("corolistener")
        assert within(_RESTORED_S, self._move_back, every_s=1), self.check().stdout
        self.wait_ok()
        self.restored = True

    def _move_back(self) -> bool:
        if self.lab.roles(MASTER).get(self.lab.plan.node(MASTER).nodeid) != "M":
            self.lab.ask(MASTER, "coroctl", "promote", MASTER, "--yes", timeout_s=_RESTORED_S)
            return False
        if self.lab.plan.machines and not self.serves(MASTER):
            self.lab.ask(MASTER, "coroctl", "vm", "move", _VM, MASTER, "--yes", timeout_s=_RESTORED_S)
        return self.serves(MASTER)
