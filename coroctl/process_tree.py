"""Reads what /proc tells every user about a process. One that has ended has no facts."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable


def fact(pid: int, name: str) -> str:
    try:
        return Path(f"/proc/{pid}/{name}").read_text(errors="replace")
    except (FileNotFoundError, ProcessLookupError):
        return ""


def arguments(pid: int) -> list[str]:
    return fact(pid, "cmdline").split("\0")


def is_stopped(pid: int) -> bool:
    return _state_and_parent(pid)[0] == "T"


def has_ended(pid: int) -> bool:
    """Return True also if its parent has not collected the exit code yet."""
    return _state_and_parent(pid)[0] in "ZX"


def family(root: int, among: Iterable[int] = ()) -> list[int]:
    """Return a process and its living descendants, parents first. By default, all processes are searched."""
    children: dict[int, list[int]] = {}
    for pid in among or (int(path.name) for path in Path("/proc").glob("[0-9]*")):
        state, parent = _state_and_parent(pid)
        if state not in "ZX":
            children.setdefault(parent, []).append(pid)
    found = [root]
    for pid in found:
        found.extend(children.pop(pid, ()))
    return found


def unit_groups(pid: int) -> list[str]:
    """Return the process's control groups in the hierarchies by which systemd and the guard find a unit's processes."""
    return [line for line in fact(pid, "cgroup").splitlines() if line.split(":")[1] in ("", "name=systemd")]


def _state_and_parent(pid: int) -> tuple[str, int]:
    state, parent, *_ = fact(pid, "stat").rpartition(")")[2].split() or ("X", "0")
    return state, int(parent)
