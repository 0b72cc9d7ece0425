"""The service as a systemd unit: starts, stops and kills it, each in bounded time.

Uses systemctl: a child process that waits for a job costs the daemon nothing meanwhile, and can be killed, while a
D-Bus library would stay in memory. Kills go to the control group itself first, and need no systemd. Callers pass the
lease's end, and systemd itself checks the lease once more at the moment of the start (`guard.py may-start`).
"""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from coroctl.daemon.clock import TooLate, expired
from coroctl.daemon.service import guard
from coroctl.errors import CoroctlError

UNITS = Path("/run/systemd/system")
DROP_IN = "50-corolistener.conf"

_UNIT = re.compile(r"[A-Za-z0-9_][A-Za-z0-9:_.\\@-]{0,245}\.service")
_ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C", "SYSTEMD_COLORS": "0"}
_ANSWER_S = 5.0
"""Seconds that systemd has to answer a question."""
_RELOAD_S = 30.0
_AGAIN_S = 0.01


class ServiceError(CoroctlError):
    """The service did not start, stop or answer as requested."""


class Description(NamedTuple):
    """The properties of the unit that `systemctl show` prints."""

    LoadState: str = ""
    ActiveState: str = ""
    Result: str = ""
    ExecMainStatus: str = ""
    """Exit code of the unit's main process when it last ended."""
    MainPID: str = ""
    UnitFileState: str = ""
    PrivateTmp: str = ""
    KillMode: str = ""
    SendSIGKILL: str = ""
    ExecCondition: str = ""

    @property
    def running(self) -> bool:
        return self.ActiveState in {"active", "reloading"}

    @property
    def ended(self) -> bool:
        return self.ActiveState in {"inactive", "failed"}


class SystemdUnit:
    """One unit. Calls may overlap: `stop` and `kill` end a start that is under way."""

    def __init__(self, unit: str, units: Path = UNITS) -> None:
        """Raise ServiceError if `unit` cannot be the name of a service."""
        if not _UNIT.fullmatch(unit):
            raise ServiceError(f"service {unit!r}: the name of a systemd service is expected, such as vmmgr.service")
        self.unit = unit
        self._drop_in = units / f"{unit}.d" / DROP_IN
        self._command = (sys.executable, "-IS", str(Path(guard.__file__)), "may-start")
        self._needs_reload = False
        self._starts = 0
        """The number of systemctl processes that wait for a start, or have not requested it yet."""
        self._ends = 0
        """How often `stop` or `kill` was called. They win over a start that was requested before."""
        self._permits = 0
        """How often a start was permitted."""
        self._permits_at_last_end: int | None = None
        """The value of `_permits` when systemd last confirmed the unit's end; None if it never has."""

    async def prepare(self) -> None:
        """Make systemd check the lease before every start of the unit. Takes as long as a daemon-reload.

        Raises ServiceError if systemd does not apply that; a unit that does not exist yet is no error.
        """
        # "+": the check must be able to read /run, whatever user and sandbox the service has.
        command = " ".join(f'"{word}"' for word in self._command)
        _write(self._drop_in, f"[Service]\nExecCondition=+{command}\n")
        if self._guarded(await self.describe()):
            return
        code, text = await _systemctl("daemon-reload", timeout_s=_RELOAD_S)
        state = await self.describe()
        if state.LoadState == "loaded" and not self._guarded(state):
            raise ServiceError(f"{self.unit}: systemd does not heed {self._drop_in} ({text or code})")

    async def withdraw(self) -> None:
        """Undo `prepare`, as another unit is the service from now on. After a ServiceError it can be called again."""
        self._needs_reload |= self._drop_in.exists()
        try:
            self._drop_in.unlink(missing_ok=True)
        except OSError as error:
            raise ServiceError(f"{self._drop_in}: {error.strerror}") from None
        with suppress(OSError):  # it has other drop-ins, or is gone
            self._drop_in.parent.rmdir()
        if self._needs_reload:
            await _systemctl("daemon-reload", timeout_s=_RELOAD_S)
            self._needs_reload = False

    async def start(self, before: int, timeout_s: float, permit: Callable[[], None] = lambda: None) -> None:
        """Start the unit, and return when it runs. It is not started at or after ``before`` (CLOCK_BOOTTIME, us; 0: no
        limit), nor if this node has no lease. `permit` is called just before, to let `guard.py may-start` pass.

        Raises TooLate in these cases, and ServiceError if the start was refused, failed, or took too long. In the last
        case the start is still under way: another `start` waits for it, `stop` or `kill` ends it.
        """
        ends = self._ends
        try:
            async with asyncio.timeout(timeout_s):
                await self._clear_the_way()
                if expired(before):
                    raise TooLate(f"{self.unit}: start refused: the lease has ended")
                if ends != self._ends:
                    raise ServiceError(f"{self.unit}: start refused: it was to be stopped meanwhile")
                self._permits += 1
                permit()
                code, _ = await self._start()
        except TimeoutError:
            raise ServiceError(f"{self.unit} did not start within {timeout_s:g} s") from None
        state = await self.describe()
        if state.running and not code:
            return
        if not code and expired(before):
            raise TooLate(f"{self.unit}: start refused: the lease has ended")
        raise ServiceError(f"{self.unit} did not start: {_why(code, state)} (journalctl -u {self.unit})")

    async def stop(self, timeout_s: float) -> None:
        """Return when systemd has stopped the unit and no process is left. Raises ServiceError if that takes longer."""
        await self._end(timeout_s, kill=False)

    async def kill(self, timeout_ms: int) -> None:
        """Send SIGKILL to the whole control group. Return when no process is left and no start is under way.

        Raises ServiceError if that takes longer. This also ends a start or a stop. If the unit does not run, or does
        not exist, there is nothing to do.
        """
        await self._end(timeout_ms / 1000, kill=True)

    async def running(self) -> bool:
        return (await self.describe()).running

    async def describe(self) -> Description:
        """Return the unit's state. Raises ServiceError if systemd does not answer."""
        code, text = await _systemctl("show", "-p", ",".join(Description._fields), "--", self.unit, timeout_s=_ANSWER_S)
        if code:
            raise ServiceError(f"{self.unit}: systemd does not say how it is: {text}")
        values = dict(line.partition("=")[::2] for line in text.splitlines())
        return Description(**{name: values.get(name, "") for name in Description._fields})

    async def preflight(self) -> tuple[str, ...]:
        """Return what an operator should change about the unit, one line each. Changes nothing."""
        state = await self.describe()
        if state.LoadState != "loaded":
            return (f"{self.unit} cannot be started here: {state.LoadState}",)
        enabled = state.UnitFileState.startswith("enabled")
        checks = {
            "is enabled at boot, and would start on a slave: systemctl disable it": enabled,
            "has PrivateTmp=yes, and does not see the lock files": state.PrivateTmp == "yes",
            f"has KillMode={state.KillMode}: stopping it can leave processes": state.KillMode != "control-group",
            "has SendSIGKILL=no: stopping it can leave processes": state.SendSIGKILL != "yes",
            "is not held back by the lease": not self._guarded(state),
        }
        return tuple(f"{self.unit} {text}" for text, wrong in checks.items() if wrong)

    async def _clear_the_way(self) -> None:
        """Reset the start limit that many kills lead to, and make sure that the unit cannot start without the lease."""
        state = await self.describe()
        if state.LoadState == "loaded" and not self._guarded(state):
            await self.prepare()
        if state.ActiveState == "failed":
            await _systemctl("reset-failed", "--", self.unit, timeout_s=_ANSWER_S)

    async def _start(self) -> tuple[int, str]:
        self._starts += 1
        try:
            return await _systemctl("start", "--", self.unit, timeout_s=None)
        finally:
            self._starts -= 1

    async def _end(self, timeout_s: float, *, kill: bool) -> None:
        """End the unit. The caller has withdrawn the permission to start it.

        If no start was permitted since systemd last confirmed the unit's end, none can have passed the ExecCondition.
        Then systemd is not called, so that a node whose systemd hangs can hand the role on.
        """
        self._ends += 1
        permits = self._permits
        if permits == self._permits_at_last_end and not guard.processes(self.unit):
            return
        try:
            async with asyncio.timeout(timeout_s):
                await self._stop_once(kill=kill)
                while not await self._is_gone():
                    await self._stop_once(kill=kill)
        except TimeoutError:
            left = len(guard.processes(self.unit))
            why = f"processes left: {left}" if left else "no process is left, but systemd has not confirmed that"
            raise ServiceError(f"{self.unit} has not ended in {timeout_s:g} s; {why}") from None
        self._permits_at_last_end = permits

    async def _stop_once(self, *, kill: bool) -> None:
        if kill:
            guard.kill_group(self.unit)
        stop = asyncio.create_task(_systemctl("stop", "--", self.unit, timeout_s=None))
        try:
            while not (await asyncio.wait({stop}, timeout=_AGAIN_S))[0]:
                if kill:  # since a start or a stop that is under way begins new processes
                    guard.kill_group(self.unit)
            # No TaskGroup: it raises exception groups, which callers do not treat as the failure of a step.
            stop.result()
        finally:
            stop.cancel()
            await asyncio.gather(stop, return_exceptions=True)

    async def _is_gone(self) -> bool:
        """Return True if the unit has ended, and no systemctl still requests a start, which could follow our stop."""
        state = await self.describe()
        return state.ended and not guard.processes(self.unit) and not self._starts

    def _guarded(self, state: Description) -> bool:
        return f"argv[]={' '.join(self._command)} ;" in state.ExecCondition


async def _systemctl(*words: str, timeout_s: float | None) -> tuple[int, str]:
    """Run systemctl; return exit code and output. If it is cancelled or times out, no process is left behind."""
    try:
        process = await asyncio.create_subprocess_exec(
            "systemctl",
            *words,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            env=_ENVIRONMENT,
        )
    except OSError as error:
        raise ServiceError(f"systemctl cannot be run: {error.strerror}") from None
    try:
        async with asyncio.timeout(timeout_s):
            output, _ = await process.communicate()
    except TimeoutError:
        raise ServiceError(f"systemd does not answer: systemctl {words[0]}") from None
    finally:
        if process.returncode is None:
            process.kill()
            await process.communicate()
    return process.returncode or 0, output.decode(errors="replace").strip()


def _why(code: int, state: Description) -> str:
    if state.LoadState != "loaded":
        return state.LoadState
    if code:
        return f"{state.Result}, exit code {state.ExecMainStatus}"
    # systemctl reports success for a start that a condition refuses, and systemd may have forgotten the reason by now.
    return "refused by a condition (the lease), or ended at once"


def _write(path: Path, text: str) -> None:
    """Write a file completely or not at all, and only if its text changes."""
    try:
        if path.is_file() and path.read_text() == text:
            return
        path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
        draft = path.with_suffix(".new")
        draft.write_text(text)
        draft.chmod(0o644)
        draft.replace(path)
    except OSError as error:
        raise ServiceError(f"{path}: {error.strerror}") from None
