"""Tells how a running standby differs from the server that the service would start. A promotion then restarts it."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from coroctl import process_tree
from coroctl.recipes.postgresql import configuration, server

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.recipes.postgresql.instance import Instance

_OF_ONE_RUN = ("INVOCATION_ID", "JOURNAL_STREAM", "MEMORY_PRESSURE_WATCH", "SYSTEMD_EXEC_PID")
_NAMESPACES = ("ipc", "mnt", "net", "pid", "user", "uts")
_PRIVILEGES = re.compile(r"^(?:Gid|Groups|Cap\w+|NoNewPrivs|Seccomp\w*):.*", re.MULTILINE)
RUNNING = """\
SELECT json_build_array(current_setting('synchronous_standby_names'), current_setting('listen_addresses'),
    ARRAY(SELECT name FROM pg_settings WHERE pending_restart OR (source = 'command line' AND name ~ '^max_'
        AND (name, setting) NOT IN (SELECT name, setting FROM pg_file_settings WHERE name IS NOT NULL))))
"""


class Running(NamedTuple):
    standby_names: str
    listen_addresses: str
    outdated: list[str]
    """The settings that wait for a restart, and the limits that are borrowed from a primary."""


def ask(instance: Instance) -> Running:
    return Running(*json.loads(server.query(instance, RUNNING)))


def of_the_server(instance: Instance, running: Running) -> str:
    """Return the first difference, or "". Raises OSError."""
    pid = server.pid_file(instance).pid
    if server.PROMOTABLE not in process_tree.arguments(pid):
        return "an earlier release of coroctl has started the server"
    if why := of_alter_system(instance):
        return why
    if running.outdated:
        return f"a restart is pending for {', '.join(running.outdated)}"
    if not Path(f"/proc/{pid}/exe").samefile(instance.programs / "postgres"):
        return "PostgreSQL was upgraded after the server's start"
    for host in server.items(running.listen_addresses):
        if host != "*" and server.can_bind(host, instance.port):
            return f"{host} in listen_addresses did not exist at the server's start"
    return ""


def of_alter_system(instance: Instance) -> str:
    names = configuration.overridden(instance) & {*configuration.REQUIRED, *configuration.OF_THE_ROLE}
    return f"ALTER SYSTEM has set {', '.join(sorted(names))}" if names else ""


def inherited(environment: Mapping[str, str]) -> dict[str, str]:
    """Return what a server gets from this process's unit, and keeps when it moves to another."""
    own = os.getpid()
    return {
        **{f"the variable {name}": value for name, value in environment.items() if name not in _OF_ONE_RUN},
        "resource limits": process_tree.fact(own, "limits"),
        "privileges": " ".join(_PRIVILEGES.findall(process_tree.fact(own, "status"))),
        "namespaces": " ".join(str(Path("/proc/self/ns", kind).readlink()) for kind in _NAMESPACES),
        "scheduling": f"{os.nice(0)} {os.sched_getscheduler(0)} {sorted(os.sched_getaffinity(0))}",
        "OOM score": process_tree.fact(own, "oom_score_adj"),
    }


def unit_difference(of_standby: Mapping[str, str], environment: Mapping[str, str]) -> str:
    """Compare what the standby's server has `inherited` with what this unit would give it."""
    names = sorted({name for name, _ in of_standby.items() ^ inherited(environment).items()})
    return f"the standby's server differs from this unit in {', '.join(names)}" if names else ""
