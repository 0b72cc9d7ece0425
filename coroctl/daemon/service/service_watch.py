"""Checks whether the service answers on the cluster address, and watches it while this node is master.

The unit is not polled: the kernel reports the end of its main process, and then systemd is asked. Decides nothing.
"""

from __future__ import annotations

import asyncio
import errno
import os
import socket
import time
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.daemon.netlink import privileged_ports
from coroctl.daemon.programs import hooks
from coroctl.daemon.service import service_watch
from coroctl.daemon.service.systemd_unit import ServiceError, SystemdUnit
from coroctl.decision.events import Event, ServiceLost
from coroctl.errors import CoroctlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from coroctl.daemon.node_config import MasterConfig

CONNECT_AGAIN_S = 0.03
ATTEMPT_S = 1.0
EVERY_S = 5.0
"""Seconds between two checks of the ports, of `service_check`, and of a unit that names no main process."""
PATIENCE_S = 10.0
"""Seconds for which a busy service may leave requests unanswered."""
AGAIN_S = 0.5


class PortsError(CoroctlError):
    """A port of the service does not answer."""


async def check(address: str, ports: Iterable[int], timeout_s: float) -> None:
    """Return once every port has accepted a TCP connection; PortsError names those that have not in ``timeout_s``."""
    missing = dict.fromkeys(ports, "no answer")
    attempts = [asyncio.create_task(_until_open(address, port, missing)) for port in missing]
    if not attempts:
        return
    try:
        async with asyncio.timeout(timeout_s):
            await asyncio.gather(*attempts)
    except TimeoutError:
        named = ", ".join(f"{port} ({why})" for port, why in sorted(missing.items()))
        raise PortsError(f"on {address} after {timeout_s:g} s: {named}") from None
    finally:
        for attempt in attempts:
            attempt.cancel()
        await asyncio.gather(*attempts, return_exceptions=True)


async def _until_open(address: str, port: int, missing: dict[int, str]) -> None:
    while True:
        try:
            async with asyncio.timeout(ATTEMPT_S):
                await _connect(address, port)
        except TimeoutError:
            missing[port] = "no answer"
        except OSError as error:
            missing[port] = os.strerror(error.errno or 0).lower()
        else:
            del missing[port]
            return
        await asyncio.sleep(CONNECT_AGAIN_S)


async def _connect(address: str, port: int) -> None:
    """Connect, and close. Any local user can take all ephemeral ports: then connect from a privileged one.

    That is the second choice, since such a connection ends with a reset, which some services log.
    """
    try:
        with socket.socket() as connection:
            connection.setblocking(False)
            await asyncio.get_running_loop().sock_connect(connection, (address, port))
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL:
            raise
        _, writer = await privileged_ports.connect(address, port)
        writer.close()


class CheckUnusableError(CoroctlError):
    """`service_check` cannot be run on this node, which says nothing about the service."""


class ServiceWatch:
    """Sends `ServiceLost` events, repeatedly while the service does not run or answer."""

    def __init__(self, service: SystemdUnit, config: MasterConfig, post_event: Callable[[Event], None]) -> None:
        self._service = service
        self._config = config
        self._post_event = post_event
        self._tasks: tuple[asyncio.Task[None], ...] = ()
        self.problem = ""
        """Why `service_check` could not be run the last time."""

    def configure(self, config: MasterConfig) -> None:
        """Check by another configuration from now on. A check that is under way no longer counts."""
        if config != self._config:
            self._config, watching = config, bool(self._tasks)
            self.watch(on=False)
            self.watch(on=watching)

    def watch(self, *, on: bool) -> None:
        """Start or stop watching; repeated calls do no harm."""
        if on and not self._tasks:
            self._tasks = tuple(map(asyncio.create_task, (self._unit(), self._answers())))
        elif not on:
            for task in self._tasks:
                task.cancel()
            self._tasks, self.problem = (), ""

    async def _unit(self) -> None:
        while True:
            try:
                state = await self._service.describe()
            except ServiceError:  # systemd is busy, and the service may be well
                await asyncio.sleep(EVERY_S)
                continue
            if state.running:
                await _end_of(int(state.MainPID or 0))
            else:
                if state.ended:
                    how = f"{state.Result} {state.ExecMainStatus}"
                    self._post_event(ServiceLost(f"{self._service.unit} has ended ({how})"))
                await asyncio.sleep(AGAIN_S)

    async def _answers(self) -> None:
        config = self._config
        patience_s = max(PATIENCE_S, config.service_start_s)  # the service has just been started
        while True:
            await asyncio.sleep(EVERY_S)
            try:
                await service_watch.check(config.address, config.ports, patience_s)
                why = await lasting_failure(config.service_check, patience_s)
                self.problem = ""
            except CheckUnusableError as error:
                why, self.problem = "", str(error)
            except (PortsError, OSError) as error:
                why = str(error)
            if why:
                self._post_event(ServiceLost(why))
            else:
                patience_s = PATIENCE_S


async def _end_of(pid: int) -> None:
    """Return when the process has ended, or after EVERY_S if it cannot be watched (pid 0: the unit names none)."""
    try:
        handle = os.pidfd_open(pid)
    except (OSError, ValueError):
        await asyncio.sleep(EVERY_S)
        return
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(handle, ended.set)
    try:
        await ended.wait()
    finally:
        loop.remove_reader(handle)
        os.close(handle)


async def lasting_failure(check: str, patience_s: float) -> str:
    """Repeat `service_check` until it succeeds (return ""), or for `patience_s` seconds (return its last error)."""
    deadline = time.monotonic() + patience_s
    while why := await check_failure(check):
        if time.monotonic() >= deadline:
            return why
        await asyncio.sleep(AGAIN_S)
    return ""


async def check_failure(check: str) -> str:
    """Run `service_check` once. Return its error, or "" if it succeeds or is not configured.

    Raises CheckUnusableError if it is a program that cannot, or must not, be run, or if no port is free to ask a URL.
    """
    if not check:
        return ""
    if not check.startswith("/"):
        return await asyncio.to_thread(_page, check)
    program = Path(check)
    if problem := await asyncio.to_thread(hooks.objection, program):
        raise CheckUnusableError(f"service_check cannot be run: {problem}")
    code, text, begun = await hooks.call_program(program, {}, "Service check of corolistener")
    if not begun:
        raise CheckUnusableError(f"service_check cannot be run: {text}")
    return "" if code == 0 else f"{check} ended with {'no exit code' if code is None else code}: {text}"


def _page(url: str) -> str:
    import urllib.request  # takes some megabytes, which few installations need
    from http.client import HTTPException

    try:
        with urllib.request.urlopen(url, timeout=PATIENCE_S):  # noqa: S310  (http only: lint has seen to that)
            return ""
    except (OSError, ValueError, HTTPException) as error:
        cause = getattr(error, "reason", None)
        if isinstance(cause, OSError) and cause.errno == errno.EADDRNOTAVAIL and _all_ports_taken():
            raise CheckUnusableError(f"service_check cannot be run: no local port is free to ask {url}") from error
        return f"{url}: {error}"


def _all_ports_taken() -> bool:
    """Return True if no ephemeral port is free. EADDRNOTAVAIL alone may also mean that IPv6 is off."""
    try:
        with socket.socket() as trial:
            trial.bind(("", 0))
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False
