"""The parts of the soak. Each takes about 15 minutes on two cores, and every test file belongs to exactly one."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).parents[2]
MARKS = "slow or hypothesis"
"""The tests of a file that the soak runs. Those of Hypothesis draw more examples here than in `make test`."""
LABS = 3
"""More labs at once distort every result on two cores."""


class Part(NamedTuple):
    name: str
    about: str
    paths: tuple[str, ...]
    """Beginnings of paths below tests/. A file belongs to the longest that matches. What takes longest comes first."""
    processes: int = LABS
    by_file: bool = True
    """Whether the tests of a file run in one process, so that they can share a lab."""


_DAEMON = "lab/corolistener/"

PARTS = (
    Part("core", "new random schedules, the exhaustive search, the mutations", ("soak/",), 2, by_file=False),
    Part("simulator", "fixed random schedules, and the other slow tests without a cluster", ("",), 2, by_file=False),
    Part("faults", "partitions, freezes, power cuts, lost state", (_DAEMON,)),
    Part("vms", "recovery, migration and disks of VMs", (f"{_DAEMON}vms/", "lab/test_machines")),
    Part("data", "databases and recipes", ("lab/recipes/", f"{_DAEMON}replicated/", f"{_DAEMON}services/")),
    Part("operations", "changes, upgrades, packages and the tutorial", (f"{_DAEMON}operations/", "lab/installing/")),
    Part("console", "the console, ssh, Pacemaker, and the lab itself", ("lab/",)),
    Part("debian13", "the .deb on Debian 13 with cgroup v2 alone", ("debian13/",)),
    Part("pythons", "the quick tests on newer versions of Python", ("pythons/",), 1),
)

_NOT_ON_THE_HOST = "on_node/"


def files(part: Part) -> list[str]:
    """Return the part's test files, relative to the project's folder, in the order of its paths."""
    every = sorted(str(path.relative_to(TOP / "tests")) for path in (TOP / "tests").rglob("test_*.py"))
    return [f"tests/{file}" for path in part.paths for file in every if _path_of(file) == path]


def _path_of(file: str) -> str:
    paths = (_NOT_ON_THE_HOST, *(path for part in PARTS for path in part.paths))
    return max((path for path in paths if file.startswith(path)), key=len)


def beginning_with(commit: str) -> tuple[Part, ...]:
    """Return all parts, beginning with one that depends on the commit: CI has time for a few only."""
    first = int(commit or "0", 16) % len(PARTS)
    return PARTS[first:] + PARTS[:first]
