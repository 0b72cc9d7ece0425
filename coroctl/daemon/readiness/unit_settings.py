"""Reads the settings on which the start of a unit depends, from systemd and from the unit's files."""

from __future__ import annotations

import re
import shlex
import socket
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl.daemon.readiness.files import text_of
from coroctl.daemon.service import systemctl

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_COMMAND = re.compile(r"path=(.*?) ; argv\[\]=(.*?) ; flags=(.*?) ;")
_ENVIRONMENT_FILE = re.compile(r"(.*) \(ignore_errors=(yes|no)\)")
_ASSIGNMENT = re.compile(r"^[ \t]*(\w+)[ \t]*=[ \t]*(.*?)[ \t]*$", re.MULTILINE)
_VARIABLE = re.compile(r"\$\{(\w+)\}|\$(\w+)")


class Command(NamedTuple):
    program: str
    arguments: list[str]
    """systemctl prints no quotes, so an argument with blanks is several words here."""
    is_optional: bool = False
    is_privileged: bool = False


class Settings(NamedTuple):
    """Properties as `systemctl show` prints them. The methods that read files block."""

    Id: str = ""
    LoadState: str = ""
    ActiveState: str = ""
    NeedDaemonReload: str = ""
    RefuseManualStart: str = ""
    FragmentPath: str = ""
    DropInPaths: str = ""
    Requires: str = ""
    Requisite: str = ""
    BindsTo: str = ""
    Conflicts: str = ""
    ConflictedBy: str = ""
    Type: str = ""
    User: str = ""
    Group: str = ""
    SupplementaryGroups: str = ""
    DynamicUser: str = ""
    AmbientCapabilities: str = ""
    ExecConditionEx: str = ""
    ExecStartPreEx: str = ""
    ExecStartEx: str = ""
    ExecStartPostEx: str = ""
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
    What: str = ""
    Where: str = ""
    Options: str = ""

    @property
    def required(self) -> list[str]:
        """The units without which this one does not start. Slices and devices come by themselves."""
        every = systemctl.names(self.Requires, self.BindsTo, self.Requisite)
        return [name for name in every if not name.endswith((".slice", ".device", "-.mount", "sysinit.target"))]

    @property
    def made_directories(self) -> list[Path]:
        """The directories that systemd creates at the start."""
        below = {
            "/run": self.RuntimeDirectory,
            "/var/lib": self.StateDirectory,
            "/var/cache": self.CacheDirectory,
            "/var/log": self.LogsDirectory,
        }
        return [Path(top, name) for top, value in below.items() for name in words(value)]

    @property
    def environment_files(self) -> list[tuple[Path, bool]]:
        """Each file, and whether it is optional."""
        return [(Path(path), ignored == "yes") for path, ignored in _ENVIRONMENT_FILE.findall(self.EnvironmentFiles)]

    def environment(self) -> dict[str, str]:
        found = dict(word.partition("=")[::2] for word in words(self.Environment))
        for path, _ in self.environment_files:
            found |= {name: value.strip("\"'") for name, value in _ASSIGNMENT.findall(text_of(path))}
        return found

    def commands(self) -> Iterator[Command]:
        """Yield the commands of a start in their order, with the variables that are known filled in."""
        known = self.environment()
        start_only = dict(self.written()).get("PermissionsStartOnly", "").lower() in ("yes", "true", "on", "1")
        for key in ("ExecConditionEx", "ExecStartPreEx", "ExecStartEx", "ExecStartPostEx"):
            is_server = key == "ExecStartEx" and self.Type != "oneshot"
            for program, line, flags in _COMMAND.findall(getattr(self, key)):
                if not line.endswith("guard.py may-start"):
                    filled = _VARIABLE.sub(lambda name: known.get(name[1] or name[2], name[0]), line)
                    is_privileged = "privileged" in flags or "no-setuid" in flags
                    is_privileged |= start_only and key != "ExecStartEx"
                    yield Command(program, filled.split()[1:], "ignore" in flags and not is_server, is_privileged)

    def written(self) -> list[tuple[str, str]]:
        """Return the assignments in the unit's files, for what systemctl cannot print. Rare specifiers stay."""
        stem = self.Id.rpartition(".")[0]
        prefix, _, instance = stem.partition("@")
        plain = re.sub(r"\\x([0-9a-f]{2})", lambda code: chr(int(code[1], 16)), instance.replace("-", "/"))
        known = {"n": self.Id, "N": stem, "p": prefix, "i": instance, "I": plain, "H": socket.gethostname()}
        known |= {"t": "/run", "S": "/var/lib", "E": "/etc", "L": "/var/log"}
        own = [name for name in systemctl.names(self.DropInPaths) if "/50-corolistener" not in name]
        text = "\n".join(text_of(Path(name)) for name in (self.FragmentPath, *own)).replace("\\\n", " ")
        return _ASSIGNMENT.findall(re.sub(r"%(.)", lambda letter: known.get(letter[1], letter[0]), text))


def words(value: str) -> list[str]:
    try:
        return shlex.split(value)
    except ValueError:
        return value.split()


async def read(names: Sequence[str]) -> dict[str, Settings]:
    """Return these units, and those that their start requires. Raises ServiceError."""
    found: dict[str, Settings] = {}
    while names:
        units = [Settings(**values) for values in await systemctl.properties(names, Settings._fields)]
        found |= zip(names, units, strict=True)
        names = sorted({name for unit in units if unit.ActiveState != "active" for name in unit.required} - set(found))
    if any(unit.NeedDaemonReload == "yes" for unit in found.values()):
        # After any unit was enabled without a reload, newer systemd says that of all, even of one without a file.
        (scope,) = await systemctl.properties(["init.scope"], ["NeedDaemonReload"])
        if scope.get("NeedDaemonReload") == "yes":
            return {name: unit._replace(NeedDaemonReload="") for name, unit in found.items()}
    return found
