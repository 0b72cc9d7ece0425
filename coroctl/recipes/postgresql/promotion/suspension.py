"""Suspends the standby's postmaster, and ends its sessions. docs/internals/postgresql-rules.md has the argument."""

from __future__ import annotations

import os
import re
import signal
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl import process_tree
from coroctl.recipes.postgresql import configuration, server
from coroctl.recipes.postgresql.server import POLL_S

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.cluster import Cluster, Watch
    from coroctl.recipes.postgresql.instance import Instance
    from coroctl.recipes.postgresql.server import Server

_STEP_S = 0.2
_LIMIT_S = 2.0
"""corolistener kills the standby service after `standby_stop_s`, which is 5 s by default."""
_LOGIN_DELAY_S = 1
"""It is longer than a step, so that a new client gets SIGTERM before it can begin a query."""
_CLIENT = re.compile(rf"^postgres: .* (\[local\]|\S+\(\d+\))[ \0]|{re.escape(server.PROMOTABLE)}")
"""A session's title names its client. Until the client has spoken, it still has the postmaster's command line."""


def suspend(instance: Instance, watch: Watch, postmaster: Server, known: Cluster) -> bool:
    """Leave the postmaster suspended, and without sessions. Return False if a session has not ended in time."""
    end = time.monotonic() + _LIMIT_S
    if not _stop(watch, postmaster, end):
        return False
    clients = _terminate_clients(postmaster)
    if _have_ended(watch, clients, _STEP_S):
        return True
    # A parallel query cannot end without the postmaster, which must not admit new ones meanwhile.
    configuration.write_for_primary(instance, known, login_delay_s=_LOGIN_DELAY_S)
    try:
        postmaster.send(signal.SIGHUP)
        while True:
            postmaster.send(signal.SIGCONT)
            _have_ended(watch, clients, _STEP_S)
            if not _stop(watch, postmaster, end):
                return False
            clients = _terminate_clients(postmaster)
            if _have_ended(watch, clients, 0):
                return True
            if time.monotonic() > end:
                return False
    finally:
        configuration.write_for_primary(instance, known)
        postmaster.send(signal.SIGHUP)


def _stop(watch: Watch, postmaster: Server, end: float) -> bool:
    """Return True once the postmaster has stopped. Until then, it could fork a session that nobody ends."""
    postmaster.send(signal.SIGSTOP)
    timeout_s = max(_STEP_S, end - time.monotonic())
    return watch.until(lambda: process_tree.is_stopped(postmaster.pid), timeout_s, every_s=POLL_S)


def _terminate_clients(postmaster: Server) -> list[int]:
    """Send SIGTERM to the sessions, and to the processes that may become one. Return them all."""
    _, *descendants = process_tree.family(postmaster.pid)
    clients = [pid for pid in descendants if _CLIENT.search(process_tree.fact(pid, "cmdline"))]
    for pid in clients:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
            os.killpg(pid, signal.SIGTERM)  # the program of a COPY
    return clients


def _have_ended(watch: Watch, terminated: list[int], timeout_s: float) -> bool:
    """Wait for these processes, except those that have not logged in: after SIGTERM, they never run a statement."""

    def is_harmless(pid: int) -> bool:
        return process_tree.has_ended(pid) or server.PROMOTABLE in process_tree.arguments(pid)

    return watch.until(lambda: all(map(is_harmless, terminated)), timeout_s, every_s=POLL_S)
