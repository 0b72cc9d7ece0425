"""Runs systemctl, and reads the properties of units.

A child process that waits for a job costs the daemon nothing meanwhile, and can be killed, while a D-Bus library would
stay in memory.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.programs import running
from coroctl.daemon.programs.child import Program
from coroctl.errors import CoroctlError

if TYPE_CHECKING:
    from collections.abc import Sequence

ANSWER_S = 5.0
"""Seconds that systemd has to answer a question."""
_RELOAD_S = 30.0
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C", "SYSTEMD_COLORS": "0"}
_COMMAND = re.compile(r"^Exec\w+=\{ .*? ; status=\S* \}$", re.MULTILINE | re.DOTALL)
_EXEC = re.compile(r"path=(.*?) ; argv\[\]=(.*?) ; (\w+=.*?) ;(?:.* code=exited ; status=([1-9][0-9]*))?")
_BY_SIGNAL = frozenset({"2", "3"})
"""CLD_KILLED and CLD_DUMPED, as values of ExecMainCode."""


class ServiceError(CoroctlError):
    """The service did not start, stop or answer as requested."""


class Exec(NamedTuple):
    key: str
    program: str
    line: str
    flags: str
    failure: str
    """If its last run has ended with an exit code other than 0, this is that code."""


class Unit(NamedTuple):
    """Properties as `systemctl show` prints them; empty if the unit has none. Exec* has a line for each command."""

    Id: str = ""
    LoadState: str = ""
    ActiveState: str = ""
    SubState: str = ""
    Job: str = ""
    Result: str = ""
    ConditionResult: str = ""
    InactiveExitTimestampMonotonic: str = ""
    ActiveExitTimestampMonotonic: str = ""
    InvocationID: str = ""
    UnitFileState: str = ""
    FragmentPath: str = ""
    DropInPaths: str = ""
    Requires: str = ""
    BindsTo: str = ""
    Wants: str = ""
    Upholds: str = ""
    ConsistsOf: str = ""
    Triggers: str = ""
    RequiredBy: str = ""
    BoundBy: str = ""
    WantedBy: str = ""
    UpheldBy: str = ""
    TriggeredBy: str = ""
    Type: str = ""
    """Of a service, how it starts; of a mount, its file system."""
    MainPID: str = ""
    RemainAfterExit: str = ""
    NRestarts: str = ""
    StatusText: str = ""
    ExecMainExitTimestampMonotonic: str = ""
    ExecMainCode: str = ""
    ExecMainStatus: str = ""
    ExecConditionEx: str = ""
    ExecStartPreEx: str = ""
    ExecStartEx: str = ""
    ExecStartPostEx: str = ""
    ExecStartPre: str = ""
    ExecStartPost: str = ""
    """A socket has its commands only in this older form."""
    PrivateTmp: str = ""
    Accept: str = ""
    What: str = ""
    Where: str = ""
    LazyUnmount: str = ""
    NeedDaemonReload: str = ""
    RefuseManualStart: str = ""
    Requisite: str = ""
    Conflicts: str = ""
    ConflictedBy: str = ""
    User: str = ""
    Group: str = ""
    SupplementaryGroups: str = ""
    DynamicUser: str = ""
    AmbientCapabilities: str = ""
    ExecSearchPath: str = ""
    Environment: str = ""
    EnvironmentFiles: str = ""
    WorkingDirectory: str = ""
    RootDirectory: str = ""
    RootImage: str = ""
    BindPaths: str = ""
    BindReadOnlyPaths: str = ""
    ReadWritePaths: str = ""
    ReadOnlyPaths: str = ""
    RuntimeDirectory: str = ""
    StateDirectory: str = ""
    CacheDirectory: str = ""
    LogsDirectory: str = ""
    ConfigurationDirectory: str = ""
    Options: str = ""

    @property
    def running(self) -> bool:
        return self.ActiveState in {"active", "reloading", "refreshing"}

    @property
    def ended(self) -> bool:
        """True if the unit does not run, and no job is about to change that."""
        return self.ActiveState in {"inactive", "failed"} and not self.Job

    @property
    def automatic_restarts(self) -> int:
        """How often `Restart=` has started the unit since somebody last asked for a start."""
        return int(self.NRestarts or 0)

    @property
    def needs(self) -> list[str]:
        """The units that are started with this one."""
        return names(self.Requires, self.BindsTo, self.Wants, self.Upholds)

    @property
    def needed_by(self) -> list[str]:
        """The units whose start also starts this one."""
        return names(self.RequiredBy, self.BoundBy, self.WantedBy, self.UpheldBy)

    @property
    def required(self) -> list[str]:
        """Return the units without which this one does not start, except those that systemd provides itself."""
        every = names(self.Requires, self.BindsTo, self.Requisite)
        return [name for name in every if not name.endswith((".slice", ".device", "-.mount", "sysinit.target"))]

    @property
    def commands(self) -> list[Exec]:
        """Return the commands of a start, in their order."""
        keys = ("ExecCondition", "ExecStartPre", "ExecStart", "ExecStartPost")
        texts = {key: getattr(self, f"{key}Ex") or getattr(self, key, "") for key in keys}
        return [Exec(key, *parts) for key, text in texts.items() for parts in _EXEC.findall(text)]

    @property
    def outcome(self) -> str:
        """How the unit has ended, such as "exit-code, exit code 7"."""
        for key, _, _, flags, failure in self.commands:
            if failure and key != "ExecCondition" and not re.search("ignore-failure|=yes", flags):
                return f"{self.Result}, exit code {failure}{'' if key == 'ExecStart' else f' of {key}='}"
        return f"signal {self.ExecMainStatus}" if self.ExecMainCode in _BY_SIGNAL else self.Result


def names(*values: str) -> list[str]:
    """Split properties that list units or paths. systemctl quotes a name that has a backslash, as a shell would."""
    words = (word for value in values for word in value.split())
    return [word[1:-1].replace("\\\\", "\\") if word.startswith('"') else word for word in words]


async def show(units: Sequence[str]) -> list[Unit]:
    """Return the properties of each unit, also of one that does not exist. Raises ServiceError without an answer."""
    return [Unit(**values) for values in await properties(units, Unit._fields)]


async def properties(units: Sequence[str], keys: Sequence[str]) -> list[dict[str, str]]:
    """Do the same for any properties."""
    if not units:
        return []
    code, text = await run("show", "-p", ",".join(keys), "--", *units, timeout_s=ANSWER_S)
    found = parsed(text, keys)
    if code or len(found) != len(units):
        last = text.rpartition("\n")[2]
        raise ServiceError(f"systemd does not report the state of {', '.join(units)}: {last or code}")
    return found


def parsed(text: str, keys: Sequence[str]) -> list[dict[str, str]]:
    """Return the properties of each unit in the output of ``systemctl show``."""
    text = _COMMAND.sub(lambda command: command[0].replace("\n", " "), text)  # its arguments may have line breaks
    return [_values(block, keys) for block in text.split("\n\n")]


def _values(block: str, keys: Sequence[str]) -> dict[str, str]:
    values: dict[str, str] = {}
    for line in block.splitlines():
        key, _, value = line.partition("=")
        if key in keys:
            values[key] = f"{values[key]}\n{value}" if key in values else value
    return values


async def is_shutting_down() -> bool:
    """Return True if systemd is shutting the node down; False if it is not, or does not say so within a second."""
    try:
        return (await run("is-system-running", timeout_s=1))[1] == "stopping"
    except ServiceError:
        return False


async def is_being_restarted(unit: str) -> bool:
    """Return True if systemd is stopping the unit in order to start it again; False if it is not, or does not say."""
    try:
        _, jobs = await run("list-jobs", "--no-legend", "--full", "--", unit, timeout_s=ANSWER_S)
    except ServiceError:
        return False
    return any(job.split()[1:3] == [unit, "restart"] for job in jobs.splitlines())


async def reload() -> None:
    code, text = await run("daemon-reload", timeout_s=_RELOAD_S)
    if code:
        raise ServiceError(f"systemctl daemon-reload has failed: {text}")


async def run(*words: str, timeout_s: float | None) -> tuple[int, str]:
    """Run systemctl; return exit code and output. If it is cancelled or times out, no process is left behind."""
    try:
        code, output, _ = await running.run(Program(("systemctl", *words), ENVIRONMENT, merged=True), timeout_s)
    except TimeoutError:
        raise ServiceError(f"systemd is not responding: systemctl {words[0]}") from None
    except OSError as error:
        raise ServiceError(f"systemctl cannot be run: {error.strerror}") from None
    return code, output.decode(errors="replace").strip()
