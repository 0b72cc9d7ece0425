"""Compares what the server has inherited from the standby's unit with what the service would give it."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl import process_tree
from coroctl.recipes.postgresql import server

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.recipes.postgresql.instance import Instance

SERVICE = "coroctl-postgresql.service"
STANDBY = "coroctl-postgresql-standby.service"
_OF_ONE_RUN = ("INVOCATION_ID", "JOURNAL_STREAM", "MEMORY_PRESSURE_WATCH", "SYSTEMD_EXEC_PID")
_NAMESPACES = ("ipc", "mnt", "net", "pid", "user", "uts")
_PRIVILEGES = re.compile(r"^(?:Gid|Groups|Cap\w+|NoNewPrivs|Seccomp\w*):.*", re.MULTILINE)
_SEARCH_PATH = ("usr/lib", "usr/local/lib", "run", "etc")
_SERVICE_SECTION = re.compile(r"^\s*\[Service\](.*?)(?=^\s*\[|\Z)", re.MULTILINE | re.DOTALL)
_NOT_INHERITED = re.compile(
    r"[#;]|$|(Type|SyslogIdentifier|Timeout\w*|Exec(Condition|StartPre|StartPost|Reload|Stop|StopPost))\s*="
    r"|ExecStart=\S*coroctl postgresql (primary|standby)$"
)
_UNITS_NAME = re.compile(r"%[nNpPjJ]")


def inherited(instance: Instance) -> dict[str, str]:
    """Return what a server gets from this process's unit, and keeps when it moves to another.

    Both units read Debian's file `environment` as it is now, so a change of that file makes no difference.
    """
    own = os.getpid()
    environment = server.environment(instance)
    return {
        **{f"the variable {name}": value for name, value in environment.items() if name not in _OF_ONE_RUN},
        "resource limits": process_tree.fact(own, "limits"),
        "privileges": " ".join(_PRIVILEGES.findall(process_tree.fact(own, "status"))),
        "namespaces": " ".join(str(Path("/proc/self/ns", kind).readlink()) for kind in _NAMESPACES),
        "scheduling": f"{os.nice(0)} {os.sched_getscheduler(0)} {sorted(os.sched_getaffinity(0))}",
        "OOM score": process_tree.fact(own, "oom_score_adj"),
    }


def obstacle(of_standby: Mapping[str, str], of_service: Mapping[str, str], root: Path = Path("/")) -> str:
    """Return how two results of `inherited` differ, or "". A change that was saved for both units does not count."""
    names = sorted({name for name, _ in of_standby.items() ^ of_service.items()})
    if names and _are_defined_alike(root):
        # A private /tmp, and a directory that is named after the unit, vanish when the standby's unit stops.
        names = [name for name in names if name == "namespaces" or STANDBY in of_standby.get(name, "")]
    return f"the standby's server differs from this unit in {', '.join(names)}" if names else ""


def _are_defined_alike(root: Path) -> bool:
    """Return True only if the files are readable: an unknown line may be a sandbox that is meant for the primary."""
    try:
        of_service = _definition(root, SERVICE)
        return bool(of_service) and of_service == _definition(root, STANDBY)
    except OSError:
        return False


def _definition(root: Path, unit: str) -> list[str]:
    """Return the lines of a unit's files that can affect the server, in the order in which systemd reads them."""
    folders = [folder for place in _SEARCH_PATH for folder in sorted((root / place / "systemd").glob("system*/"))]
    fragments = [folder / unit for folder in folders if (folder / unit).exists()]
    drop_in_folders = [folder / f"{unit}.d" for folder in folders if (folder / f"{unit}.d").exists()]
    drop_ins = {path.name: path for folder in drop_in_folders for path in folder.iterdir() if path.suffix == ".conf"}
    paths = [*fragments[-1:], *(drop_ins[name] for name in sorted(drop_ins))]
    sections = [section for path in paths for section in _SERVICE_SECTION.findall(path.read_text(errors="replace"))]
    lines = [line.strip() for section in sections for line in section.splitlines()]
    return [_UNITS_NAME.sub(unit, line) for line in lines if not _NOT_INHERITED.match(line)]
