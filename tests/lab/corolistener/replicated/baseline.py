"""The servers and data directories at a moment when all copies follow, to judge what a fault has cost them."""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.lab.host import processes

if TYPE_CHECKING:
    from tests.lab.lab import Lab

DATA = "var/lib/postgresql/*/main"
_COPYING = "copying the database from"
_LACKS_WAL = "no longer has"


class Baseline:
    def __init__(self, lab: Lab) -> None:
        self._lab, self._time = lab, time.time()
        self._postmasters = {host.name: self._postmaster(host.name) for host in lab.plan.hosts}
        self._created = {host.name: self._creation(host.name) for host in lab.plan.hosts}

    def assert_promoted_in_place(self, name: str) -> None:
        """The server must also be in the service's unit, where the lab's faults and its checker look for it."""
        assert self._postmaster(name) == self._postmasters[name], f"the promotion has restarted the server of {name}"
        init = self._lab.init_pid(name)
        servers = [pid for pid in processes.inside(init) if _is_postgres(pid)]
        in_service = processes.of_unit(init, "coroctl-postgresql.service")
        assert servers
        assert not [pid for pid in servers if pid not in in_service and _is_postgres(pid)]

    def copies(self) -> dict[str, str]:
        """Return the nodes that were copied in full since, each with its first reason. A power cut can lose that."""
        return {name: self._reason(name) for name, created in self._created.items() if self._creation(name) != created}

    def _postmaster(self, name: str) -> str:
        """Return its process ID and the time of its start."""
        return self._lab.run(name, "sh", "-c", f"sed -n '1p;3p' /{DATA}/postmaster.pid")

    def _creation(self, name: str) -> str:
        created = self._lab.run(name, "sh", "-c", f"stat -c %w /{DATA}").strip()
        assert created != "-", "the file system does not store when a folder was created"
        return created

    def _reason(self, name: str) -> str:
        options = ("--output=cat", f"--since=@{self._time:.0f}", "--identifier=coroctl-postgresql-standby")
        return next((line for line in self._lab.run(name, "journalctl", *options).splitlines() if _COPYING in line), "")


def are_legitimate(copies: dict[str, str], failures: int) -> bool:
    """Judge the full copies that so many failures have caused before all nodes followed again.

    One failure never justifies a copy. A second one can interrupt a rewind or a promotion, and then it does. Missing
    WAL is no excuse even then, except beside such a copy: a node that was copied has no earlier WAL for the others.
    """
    lack_wal = [_LACKS_WAL in reason for reason in copies.values() if reason]
    return not copies or (failures > 1 and not (lack_wal and all(lack_wal)))


def _is_postgres(pid: int) -> bool:
    """Leave out the short runs of `postgres -C` and of the inspection, which have no title."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes().startswith(b"postgres: ")
    except OSError:
        return False
