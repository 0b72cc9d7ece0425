"""Keeps the recipe's lines in pg_hba.conf in step with the nodelist. A line that somebody has edited is theirs."""

from __future__ import annotations

import os
import re
import socket
import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.recipes.postgresql import configuration, files, server
from coroctl.recipes.postgresql.instance import Instance, PostgresError
from coroctl.recipes.postgresql.upstream import ROLE

if TYPE_CHECKING:
    from collections.abc import Callable

    from coroctl.recipes.postgresql.cluster import Cluster

BEGIN = "# coroctl: replication between the nodes. Keep these lines first."
DATABASES = {"replication": "replication", "postgres": "all"}
"""What the role logs in to, and the keyword that covers all connections of that kind."""
_TAG = "# coroctl: node "
_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 2.0, 60.0
CONNECTED = f"SELECT string_agg(host(client_addr), ' ') FROM pg_stat_replication WHERE usename = '{ROLE}'"  # noqa: S608


def set_up(text: str, user: str) -> str:
    """Return the file with the recipe's lines. They admit all addresses until those of the nodes are known."""
    if BEGIN in text:
        return text
    has_own = re.search(rf"(?m)^\s*host[^#\n]*\b{ROLE}\b", text)
    lines = () if has_own else (_line(database, "all") for database in DATABASES)
    return "\n".join((BEGIN, f"local  postgres     {user}  peer", *lines, "", text))


def updated(text: str, known: Cluster, *, narrow: bool = True) -> str:
    """Return the file with lines for these nodes. `narrow` also replaces those for `all`, if every node is known."""
    lines = text.split("\n")
    for database in DATABASES if known.sources else ():
        lines = _updated(lines, database, known, narrow=narrow and known.sources.keys() >= set(known.replicas))
    return "\n".join(lines)


def _updated(lines: list[str], database: str, known: Cluster, *, narrow: bool) -> list[str]:
    plain = [" ".join(line.split()) for line in lines]
    generated = re.compile(rf"host {database} {ROLE} ([\d.]+/32|[\da-f:.]+/128) scram-sha-256 {_TAG}(\d+)")
    ours = {at: found for at, line in enumerate(plain) if (found := generated.fullmatch(line))}
    wide = [at for at, line in enumerate(plain) if narrow and line.split() == _line(database, "all").split()]
    if not (replaced := {*ours, *wide}):
        return lines
    edited = {line.partition(_TAG)[2] for at, line in enumerate(plain) if at not in ours and database in line.split()}
    new = []
    for node in (node for node in known.replicas if str(node) not in edited):
        former = [found[1].partition("/")[0] for found in ours.values() if found[2] == str(node)]
        addresses = known.sources.get(node) or former or _resolved(known.addresses.get(node, ""))
        new += [_line(database, f"{one}/{128 if ':' in one else 32}") + f"  {_TAG}{node}" for one in addresses]
    if wide:
        new.append(_line(DATABASES[database], "all", "reject"))
    first = min(replaced)
    ending = "\r" * lines[first].endswith("\r")
    rest = (line for at, line in enumerate(lines) if at > first and at not in replaced)
    return [*lines[:first], *(line + ending for line in new), *rest]


def _resolved(host: str) -> list[str]:
    """Look a name up at most once a minute, since a name server that does not answer holds up the unit."""
    return _look_up(host, time.monotonic() // 60)


@lru_cache
def _look_up(host: str, _minute: float) -> list[str]:
    with suppress(OSError):  # A str would need a codec, which postgres may not be able to import.
        found = socket.getaddrinfo(os.fsencode(host) or None, None)
        return sorted({str(one[4][0]).partition("%")[0] for one in found})
    return []


def _line(database: str, address: str, method: str = "scram-sha-256") -> str:
    return f"host   {database:<11}  {ROLE}  {address}  {method}"


def is_writable(path: Path) -> bool:
    return path.stat().st_uid == os.geteuid() and all(os.access(one, os.W_OK) for one in (path, path.resolve().parent))


class Admission:
    """Updates the file for a unit, and reloads the server. The inspection reports a node that stays locked out."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._path: Path | None = None
        self._nodes: object = None
        self._retry_at, self._pause_s = 0.0, _FIRST_PAUSE_S
        self._said = ""

    def follow(self, known: Cluster) -> None:
        """Apply a change of the nodes at once."""
        with suppress(PostgresError, OSError):
            if (nodes := (known.replicas, known.sources)) != self._nodes:
                self._update(known, narrow=False)
                self._nodes, self._retry_at, self._pause_s = nodes, 0.0, _FIRST_PAUSE_S

    def tend(self, known: Cluster, ask_master: Callable[[str], str]) -> None:
        """Narrow the lines, or repair them. If they must stay open to all addresses, log why."""
        with suppress(PostgresError, OSError):
            text = files.read(path := self._file())
            if time.monotonic() >= self._retry_at and updated(text, known) != text:
                self._retry_at = time.monotonic() + self._pause_s
                self._pause_s = min(1.5 * self._pause_s, _LONGEST_PAUSE_S)
                why = "the file is read-only for the recipe"
                if is_writable(path):
                    why = _unproven(known, set(ask_master(CONNECTED).split()))
                    self._update(known, narrow=not why)
                if why not in ("", self._said) and updated(text, known) != updated(text, known, narrow=False):
                    self._said = why
                    print(f"{path} still admits {ROLE} from all addresses: {why}", flush=True)

    def _file(self) -> Path:
        self._path = self._path or Path(configuration.users_setting(self._instance, "hba_file"))
        return self._path

    def _update(self, known: Cluster, *, narrow: bool) -> None:
        text = files.read(path := self._file())
        if (new := updated(text, known, narrow=narrow)) != text and is_writable(path):
            files.edit(path, new)
            server.reload(self._instance)
            print(f"updated the addresses of {ROLE} in {path}", flush=True)


def _unproven(known: Cluster, connected: set[str]) -> str:
    """Return "" if each standby is connected from an address that it has reported, or else the objection."""
    node = next((node for node in known.standbys if connected.isdisjoint(known.sources.get(node, ()))), None)
    return f"node {node} is not connected from its own address; with NAT, narrow the lines yourself" if node else ""
