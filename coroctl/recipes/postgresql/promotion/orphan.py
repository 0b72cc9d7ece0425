"""A postmaster that the recipe's previous unit has left running. systemd is its parent now."""

from __future__ import annotations

import os
import select
import signal
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl import process_tree
from coroctl.recipes.postgresql import configuration, server
from coroctl.system_calls import pidfd_open, pidfd_send_signal

if TYPE_CHECKING:
    from coroctl.recipes.postgresql.instance import Instance

_STOP_S = 5.0


class Orphan:
    """Has what `Server` uses of a `Popen`. It never signals another process that has got the same ID."""

    def __init__(self, pid: int) -> None:
        self.pid, self.handle = pid, pidfd_open(pid)

    def poll(self) -> int | None:
        return self.wait(0)

    def wait(self, timeout_s: float | None = None) -> int | None:
        """Return None if it still runs. Only its parent learns the real exit code."""
        return 0 if select.select([self.handle], [], [], timeout_s)[0] else None

    def send_signal(self, number: int) -> None:
        with suppress(ProcessLookupError):
            pidfd_send_signal(self.handle, number)


def find(instance: Instance) -> Orphan | None:
    """Hold the server lock. A server that somebody has started by hand does not count."""
    pid = server.pid_file(instance).pid
    with suppress(ProcessLookupError):
        if configuration.options(instance)[-1] in process_tree.arguments(pid):
            return Orphan(pid)
    return None


def end(instance: Instance) -> None:
    """Shut such a server down, and kill it if that takes long. One that is stopping has had its time already."""
    if postmaster := find(instance):
        patience_s = 0 if server.pid_file(instance).status == "stopping" else _STOP_S
        postmaster.send_signal(signal.SIGINT)
        postmaster.send_signal(signal.SIGCONT)
        if postmaster.wait(patience_s) is None:
            for pid in process_tree.family(postmaster.pid):
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
