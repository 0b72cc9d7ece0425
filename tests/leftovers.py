"""What a lab could leave on this machine, taken from the system itself and not from the lab's own books."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

from coroctl.lab.host import processes
from coroctl.lab.lifecycle import plans


def residue() -> dict[str, set[str]]:
    """Everything of the lab's kind that is there now; compare two of them.

    Other test processes have labs meanwhile: those are left out.
    """
    others = _others()
    found = {
        "processes": _processes(),
        "network namespaces": _network_namespaces(),
        "mounts": {
            line.split()[4] for line in _lines("/proc/self/mountinfo") if "coroctl" in line or "overlay" in line
        },
        "interfaces": {path.name for path in Path("/sys/class/net").iterdir()},
        "control groups": _control_groups(),
        "tables": set(re.findall(r"^table .*", _output("nft", "list", "tables"), re.MULTILINE)),
        "files": {str(path) for path in Path("/run").glob("coroctl-lab/*")} | _below("/run/systemd/nspawn"),
        "shared memory": {path.name for path in Path("/dev/shm").iterdir() if "qb-" in path.name},
    }
    theirs = re.compile("|".join(others | _others()) or "(?!)")
    return {kind: {each for each in names if not theirs.search(each)} for kind, names in found.items()}


def _others() -> set[str]:
    """Patterns of what everything is called that belongs to labs of other processes that run, or of people.

    Tests that make a lab as a person does call it test-something.
    """
    own = processes.this_process()
    labs = [
        plan
        for plan in plans()
        if (not plan.name.startswith("test-") if plan.owner is None else processes.is_alive(plan.owner))
        and plan.owner != own
    ]
    return {rf"\bclab{plan.index}(?!\d)" for plan in labs} | {rf"\b{plan.name}(?![\w-])" for plan in labs}


def _processes() -> set[str]:
    """Processes of the lab's programs that are not dead: a dead one waits only for its parent to notice."""
    found = set()
    for line in _output("ps", "-eo", "pid=,stat=,args=").splitlines():
        pid, state, command = line.split(None, 2)
        words = (
            "systemd-nspawn",
            "coroctl.lab.node_process",
            "coroctl.lab.fencing.power_switch",
            "corosync -f",
            "coroctl-lab.target",
        )
        if not state.startswith("Z") and any(word in command for word in words):
            groups = _groups(pid)
            if groups or not processes.is_in_container(int(pid)):  # a container may have labs of its own
                found.add(f"{pid} {command} {groups}")
    return found


def _control_groups() -> set[str]:
    """The lab's groups at the root of any hierarchy, and everything in them."""
    tops = [top for pattern in ("coroctl-lab*", "*/coroctl-lab*") for top in Path("/sys/fs/cgroup").glob(pattern)]
    return {path for top in tops if top.parent.is_mount() for path in (str(top), *_below(str(top)))}


def _network_namespaces() -> set[str]:
    """Of processes in a node, each with the node's control group."""
    found = set()
    for path in Path("/proc").glob("[0-9]*/ns/net"):
        try:
            namespace, groups = path.readlink(), _groups(path.parts[2])
        except OSError:
            continue
        if groups:
            found.add(f"{namespace} {groups}")
    return found


def _groups(pid: str) -> str:
    """The lab's control groups around a process."""
    return " ".join(sorted(name for name in processes.groups(int(pid)) if name.startswith("coroctl-lab")))


def _below(top: str) -> set[str]:
    """Every folder and file, however fast some of them come and go."""
    return {f"{folder}/{name}" for folder, names, files in os.walk(top) for name in (*names, *files)}


def _lines(path: str) -> list[str]:
    return Path(path).read_text().splitlines()


def _output(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, check=True).stdout
