"""Where this node's PostgreSQL has its programs and files, and how its tools are run."""

from __future__ import annotations

import importlib
import json
import os
import pwd
import subprocess
from pathlib import Path
from typing import NamedTuple

from coroctl.errors import CoroctlError

SETTINGS = Path("/etc/corolistener/postgresql.json")
TOOL_ENVIRONMENT = {"LC_ALL": "C", "PGCONNECT_TIMEOUT": "3"}
PSQL = ("--no-psqlrc", "--no-password", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1")
_IMPORTED_ON_DEMAND = ("ctypes", "glob")
"""Modules that are imported at first use: ctypes by `system_calls`, and glob by pathlib from Python 3.15 on."""
_NO_CONNECTION = 2


class PostgresError(CoroctlError):
    """PostgreSQL, or its data, is not in the state that an action needs."""


class NoConnection(PostgresError):
    """psql could not connect, or has lost its connection."""


class Instance(NamedTuple):
    """What Debian calls a PostgreSQL cluster. ``coroctl postgresql setup`` stores it in `SETTINGS`."""

    programs: Path
    config_file: Path
    data: Path
    port: int
    user: str = "postgres"
    secret: Path = Path("/etc/corolistener/postgresql.secret")
    runtime: Path = Path("/run/postgresql/coroctl")
    environment: Path = Path("/run/corolistener/replication.env")

    @staticmethod
    def load(file: Path) -> Instance:
        try:
            stored = json.loads(file.read_bytes())
            port, user = int(stored.pop("port")), str(stored.pop("user"))
            return Instance(port=port, user=user, **{key: Path(value) for key, value in stored.items()})
        except FileNotFoundError:
            raise PostgresError(f"{file} is missing: run `coroctl postgresql setup` on this node") from None
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise PostgresError(f"{file} is damaged ({error}): run `coroctl postgresql setup` again") from None

    def as_json(self) -> str:
        return json.dumps(self._asdict(), indent=2, default=str) + "\n"

    @property
    def state(self) -> Path:
        """The recipe's durable files. They share the data's volume, but a rewind or copy does not touch them."""
        return self.data.with_name(f"{self.data.name}.coroctl")

    @property
    def wal(self) -> Path:
        return self.data / "pg_wal"

    def enter(self) -> None:
        """Become the database's user, and check that its volume is there."""
        account = pwd.getpwnam(self.user)
        if os.geteuid() != account.pw_uid:
            if os.geteuid() != 0:
                raise PostgresError(f"run this as root or as {self.user}")
            for module in _IMPORTED_ON_DEMAND:  # Python may be installed where only root can read it.
                importlib.import_module(module)
            os.initgroups(self.user, account.pw_gid)
            os.setgid(account.pw_gid)
            os.setuid(account.pw_uid)
        os.chdir("/")
        os.umask(0o077)
        if not self.state.is_dir():
            raise PostgresError(f"{self.state} is missing: mount its volume, or run `coroctl postgresql setup`")
        self.runtime.mkdir(exist_ok=True)

    def command(self, tool: str, *arguments: str | Path) -> list[str]:
        return [str(self.programs / tool), *map(str, arguments)]

    def run(self, tool: str, *arguments: str | Path, given: str = "", password: str = "") -> str:
        """Run a tool to its end, as the database's user, and return its output. Raises PostgresError if it fails."""
        done = subprocess.run(
            self.command(tool, *arguments),
            input=given,
            env={**TOOL_ENVIRONMENT, "PGPASSWORD": password},
            user=self.user if os.geteuid() == 0 else None,
            cwd="/",
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            check=False,
        )
        if (tool, done.returncode) == ("psql", _NO_CONNECTION):
            raise NoConnection(str(failure(tool, done.stderr)))
        if done.returncode:
            raise failure(tool, done.stderr)
        return done.stdout.strip()

    def is_same_database(self, other: Path) -> bool:
        """Return True if another data directory has the same system identifier, with which pg_control begins."""
        try:
            return len({(data / "global/pg_control").read_bytes()[:8] for data in (self.data, other)}) == 1
        except OSError:
            return False

    def control_data(self) -> dict[str, str]:
        """Return the fields of pg_controldata."""
        lines = (line.partition(":") for line in self.run("pg_controldata", self.data).splitlines())
        return {name: value.strip() for name, _, value in lines}


def failure(tool: str, output: str) -> PostgresError:
    """Return the error for a tool's output: its last error message, or else its last line."""
    lines = [" ".join(line.split()) for line in output.splitlines() if line.strip()]
    errors = [line for line in lines if "error:" in line.lower() or "fatal:" in line.lower()]
    return PostgresError((errors or lines or [f"{tool} was terminated"])[-1])
