"""Reads the host's process table from /proc, such as which processes a node has, and keeps control groups."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
import re
import signal
from collections.abc import Iterator
from pathlib import Path

from coroctl.errors import LabError
from coroctl.lab.host.run import until
from coroctl.lab.plan import Owner

_PROC = Path("/proc")
_SYSTEMD = "name=systemd"


def this_process() -> Owner:
    return Owner(os.getpid(), start_ticks(os.getpid()) or 0)


def is_alive(owner: Owner) -> bool:
    """Return whether the owner still runs. A later process with the same PID does not count."""
    return start_ticks(owner.pid) == owner.start_ticks


def start_ticks(pid: int) -> int | None:
    """Return when the process started, in clock ticks since boot; None if it does not run."""
    fields = _stat(pid)
    return int(fields[19]) if fields and fields[0] not in "ZX" else None


def children(pid: int) -> list[int]:
    return [child for child in _pids() if (fields := _stat(child)) and int(fields[1]) == pid]


def init_of(nspawn: int) -> int | None:
    """Return the first process of the node that a systemd-nspawn runs, once it has its own namespaces.

    That process begins in the host's network, and leaves it a moment later.
    """
    for child in children(nspawn):
        if re.search(r"(?m)^NSpid:.*\t1$", _read(child, "status")) and not _shares_network(child, nspawn):
            return child
    return None


def _shares_network(pid: int, other: int) -> bool:
    """Return whether two processes are in one network namespace; False for a caller who may not inspect them."""
    network = _namespace(pid, "net")
    return network is not None and network == _namespace(other, "net")


def inside(init: int) -> list[int]:
    """Return every process of the node whose first process is ``init``, beginning with that one."""
    namespace = _namespace(init, "pid")
    if namespace is None:
        return []
    return [init, *(pid for pid in _pids() if pid != init and _namespace(pid, "pid") == namespace)]


def of_unit(init: int, unit: str) -> list[int]:
    """Return the node's processes that belong to a systemd unit such as ``corosync.service``."""
    return [pid for pid in inside(init) if any(unit in path.split("/") for _, path in _memberships(pid))]


def of_group(name: str) -> list[int]:
    """Return every process in or below the control group of that name at the root of a hierarchy."""
    return [pid for pid, names in grouped() if name in names]


def grouped() -> Iterator[tuple[int, set[str]]]:
    """Return every process that has not ended, with its `groups`.

    An ended process may wait for seconds until its parent asks for its exit code. It holds nothing any more.
    """
    return ((pid, groups(pid)) for pid in _pids() if start_ticks(pid) is not None)


def groups(pid: int) -> set[str]:
    """Return the names of the control groups around a process that are at the root of a hierarchy.

    Deeper groups do not count: a lab in a container on this host has the same names, below the container's group.
    """
    return {
        path.removeprefix(root).partition("/")[0]
        for controllers, path in _memberships(pid)
        for root in _roots().get(controllers, ())
        if path.startswith(root) and path != root
    }


def _memberships(pid: int) -> Iterator[tuple[str, str]]:
    """Return the controllers of each hierarchy ("" for cgroup2), and the path of the process's group in it."""
    for line in _read(pid, "cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        yield controllers, path


def running(words: list[str]) -> list[int]:
    """Return every process outside of containers whose command line has these words one after the other."""
    wanted = "\0".join(("", *words, ""))
    return [pid for pid in _pids() if wanted in f"\0{_read(pid, 'cmdline')}" and not is_in_container(pid)]


def is_in_container(pid: int) -> bool:
    """Return whether a process is in a PID namespace below that of this process."""
    return re.search(r"(?m)^NSpid:\t\d+\t", _read(pid, "status")) is not None


def send(pids: list[int], number: signal.Signals) -> None:
    """Send a signal to processes. Those that have ended meanwhile are skipped."""
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue


def stop(pids: list[int]) -> bool:
    """Return True if all processes stand still. Otherwise send SIGSTOP, and the caller tries again.

    A parent in vfork cannot stop before its child has called exec, so the children of a blocked process go on for now.
    """
    moving = [pid for pid in pids if not is_stopped(pid)]
    blocked = {pid for pid in moving if (fields := _stat(pid)) and fields[0] == "D"}
    awaited = [pid for pid in pids if blocked and (fields := _stat(pid)) and int(fields[1]) in blocked]
    send([pid for pid in moving if pid not in awaited], signal.SIGSTOP)
    send(awaited, signal.SIGCONT)
    return not moving


def is_stopped(pid: int) -> bool:
    """Return whether a process executes nothing: it is stopped, dead or gone."""
    fields = _stat(pid)
    return fields is None or fields[0] in "TtZX"


def _pids() -> Iterator[int]:
    return (int(entry) for entry in os.listdir(_PROC) if entry.isdigit())  # noqa: PTH208 - half the cost


def _stat(pid: int) -> list[str] | None:
    """Return the fields of /proc/PID/stat from the state on: [0] state, [1] parent, [19] start time."""
    text = _read(pid, "stat")
    return text.rpartition(")")[2].split() if text else None


def _namespace(pid: int, kind: str) -> int | None:
    try:
        return (_PROC / str(pid) / "ns" / kind).stat().st_ino
    except OSError:
        return None


def _read(pid: int, name: str) -> str:
    try:
        return (_PROC / str(pid) / name).read_text()
    except OSError:
        return ""


def hierarchies() -> tuple[Path, ...]:
    """Return the mount points of the hierarchies that systemd uses: cgroup2, and on older set-ups name=systemd."""
    return tuple(place for _, _, place in _mounts())


@functools.cache
def _roots() -> dict[str, list[str]]:
    """Return, by controllers, the groups that are mounted as `hierarchies`. In a container that need not be "/"."""
    found: dict[str, list[str]] = {}
    for controllers, root, _ in _mounts():
        found.setdefault(controllers, []).append(f"{root.rstrip('/')}/")
    return found


def _mounts() -> Iterator[tuple[str, str, Path]]:
    """Return the controllers, the mounted group and the mount point of each hierarchy that systemd uses."""
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        fields, _, tail = line.partition(" - ")
        kind, _, options = tail.split()[:3]
        if kind == "cgroup2" or (kind == "cgroup" and _SYSTEMD in options.split(",")):
            root, place = fields.split()[3:5]
            yield "" if kind == "cgroup2" else _SYSTEMD, root, Path(place)


def enter_group(name: str) -> None:
    """Put this process, and those that it will start, into a control group of that name, in every hierarchy."""
    for hierarchy in hierarchies():
        group = hierarchy / name
        group.mkdir(exist_ok=True)
        (group / "cgroup.procs").write_text(str(os.getpid()))


@contextlib.contextmanager
def frozen(*names: str) -> Iterator[None]:
    """Stop all processes in and below control groups at once, unnoticed by them. SIGKILL still ends them."""
    for name in names:
        _set_freezer(name, "1")
    try:
        # The kernel freezes in the background. A process that hangs in a system call must not prevent a power cut.
        with contextlib.suppress(LabError):
            until(lambda: not any(map(_is_running, names)), 2, "the freezer", every_s=0.001)
        yield
    finally:
        for name in names:
            _set_freezer(name, "0")


def _is_running(name: str) -> bool:
    for hierarchy in hierarchies():
        with contextlib.suppress(OSError):  # the group is gone, or the hierarchy is not cgroup2
            return "frozen 0" in (hierarchy / name / "cgroup.events").read_text()
    return False


def _set_freezer(name: str, value: str) -> None:
    for hierarchy in hierarchies():
        with contextlib.suppress(OSError):  # the group is gone, or the hierarchy is not cgroup2
            (hierarchy / name / "cgroup.freeze").write_text(value)


def remove_group(name: str) -> None:
    """Remove a control group and everything below it, in every hierarchy. Its processes must be ending."""
    for hierarchy in hierarchies():
        top = hierarchy / name
        until(lambda top=top: _removed(top), 10, f"the processes of {top} to end", every_s=0.005)  # type: ignore[misc]


def _removed(top: Path) -> bool:
    """Remove the tree from its leaves up. Return False while a process is still in it."""
    try:
        for folder in sorted(top.glob("**/"), key=lambda path: len(path.parts), reverse=True):
            folder.rmdir()
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


def group_names(prefix: str) -> set[str]:
    """Return the names of the control groups at the root of a hierarchy that begin with ``prefix``."""
    return {path.name for hierarchy in hierarchies() for path in hierarchy.glob(f"{prefix}*") if path.is_dir()}
