"""What corolistener says about the cluster in its environment file, and how to wait for a change of it."""

from __future__ import annotations

import atexit
import fcntl
import os
import select
import shlex
import signal
import subprocess
import time
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from coroctl.recipes.postgresql import files
from coroctl.recipes.postgresql.instance import TOOL_ENVIRONMENT, Instance, PostgresError, failure
from coroctl.system_calls import memfd_create

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

_LOOK_S = 1.0
"""The longest sleep, in case the kernel does not report changes of the folder."""


class Master(NamedTuple):
    """A confirmed master: it has every commit that was acknowledged before its term."""

    nodeid: int
    name: str
    address: str
    term: int


class Cluster(NamedTuple):
    nodeid: int = 0
    replicas: tuple[int, ...] = ()
    """The node IDs of all nodes with a copy, the master included."""
    sync: int = 1
    master: Master | None = None
    serving: bool = False
    is_alone: bool = False
    """Whether this node is a master with a single copy. A configured `replica_sync: 0` does not count."""
    given_up: tuple[int, ...] = ()
    """On the master, the nodes whose data an operator has given up."""
    sources: Mapping[int, tuple[str, ...]] = {}
    """The addresses from which the replicas connect, for those that have reported them."""
    addresses: Mapping[int, str] = {}
    """The replicas' addresses or host names in the nodelist."""
    stop_s: int = 0
    """The service's time for a stop; 0 if corolistener does not tell."""

    @property
    def is_master(self) -> bool:
        return self.master is not None and self.master.nodeid == self.nodeid

    @property
    def standbys(self) -> list[int]:
        return [nodeid for nodeid in self.replicas if not self.master or nodeid != self.master.nodeid]


class Terminated(BaseException):
    """SIGTERM or SIGINT has arrived."""


class Superseded(PostgresError):
    """There is a newer term than that of the master that the action was meant for."""


def read(instance: Instance) -> Cluster:
    text = files.read(instance.environment)
    if not text:
        return Cluster()
    try:
        pairs = (word.removeprefix("COROLISTENER_").partition("=") for word in shlex.split(text, comments=True))
        values = {name: value for name, _, value in pairs}
        master = None
        if values["MASTER_ID"]:
            master = Master(int(values["MASTER_ID"]), values["MASTER"], values["MASTER_ADDRESS"], int(values["TERM"]))
        replicas = tuple(map(int, values["REPLICA_IDS"].split()))
        serving = values["MASTER_STATE"] == "serving"
        is_alone, given_up = bool(values.get("SINGLE_COPY")), tuple(map(int, values.get("GIVEN_UP_IDS", "").split()))
        nodeid, sync = int(values["NODEID"]), int(values["REPLICA_SYNC"])
        reported = dict(one.split("=") for one in values.get("SOURCES", "").split())
        sources = {node: tuple(reported[str(node)].split(",")) for node in replicas if str(node) in reported}
        addresses = dict(zip(replicas, values.get("REPLICA_ADDRESSES", "").split(), strict=False))
        stop_s = int(values.get("SERVICE_STOP_S", 0))
        return Cluster(nodeid, replicas, sync, master, serving, is_alone, given_up, sources, addresses, stop_s)
    except (KeyError, ValueError) as error:
        raise PostgresError(f"{instance.environment} is damaged: {error!r}") from None


class Watch:
    """Lets a service sleep until the environment file changes or a child ends. It takes over the process's signals."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._woken, waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._handles: set[int] = set()
        signal.set_wakeup_fd(waker, warn_on_full_buffer=False)
        for number in (signal.SIGIO, signal.SIGCHLD):
            signal.signal(number, lambda *_: None)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, _terminate)
        with suppress(OSError):
            folder = os.open(instance.environment.parent, os.O_RDONLY)
            atexit.register(os.close, folder)  # Python resets its handlers at the end, and SIGIO would kill it.
            fcntl.fcntl(folder, fcntl.F_NOTIFY, fcntl.DN_CREATE | fcntl.DN_DELETE | fcntl.DN_MULTISHOT)

    def wake_once(self, handle: int) -> None:
        """Also wake up when the process of this pidfd ends, which is no child."""
        self._handles.add(handle)

    def until(self, condition: Callable[[], bool], timeout_s: float, *, every_s: float = _LOOK_S) -> bool:
        """Return True as soon as the condition holds, or False after the timeout."""
        end = time.monotonic() + timeout_s
        while not condition():
            left = end - time.monotonic()
            if left <= 0:
                return False
            readable = select.select([self._woken, *self._handles], [], [], min(left, every_s))[0]
            self._handles.difference_update(readable)
            if self._woken in readable:
                os.read(self._woken, 4096)
        return True

    def during(self, master: Master, condition: Callable[[], bool], timeout_s: float, *, every_s: float) -> bool:
        """As `until`, but raise Superseded if another master is confirmed meanwhile."""

        def holds() -> bool:
            if (now := read(self._instance).master) not in (None, master):
                raise Superseded(f"{now.name} is master now")
            return condition()

        return self.until(holds, timeout_s, every_s=every_s)

    def run(self, master: Master, password: str, tool: str, *arguments: str) -> str:
        """Run a tool that connects to the master, and return all its output. Raises PostgresError.

        It is killed if another master is confirmed: a frozen master would keep it waiting for ever.
        """
        command, environment = self._instance.command(tool, *arguments), {**TOOL_ENVIRONMENT, "PGPASSWORD": password}
        with (
            os.fdopen(memfd_create(tool), "w+", errors="replace") as output,
            subprocess.Popen(
                command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0
            ) as process,
        ):
            try:
                self.during(master, lambda: process.poll() is not None, float("inf"), every_s=_LOOK_S)
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)
            output.seek(0)
            if process.returncode:
                raise failure(tool, output.read())
            return output.read().strip()


def _terminate(*_: object) -> None:
    for number in (signal.SIGTERM, signal.SIGINT):  # a second signal must not interrupt the shutdown
        signal.signal(number, signal.SIG_IGN)
    raise Terminated
