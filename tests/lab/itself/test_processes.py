"""A lab tells its own processes from those of a lab in a container, which have the same names."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

import pytest

from coroctl.lab.host import processes
from coroctl.lab.host.run import until
from tests.leftovers import residue

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.lab

CONTAINER = ("unshare", "--pid", "--fork", "--kill-child")


@contextmanager
def waiting(*words: str, before: tuple[str, ...] = (), group: str = "") -> Iterator[int]:
    """A process with these words in its command line, in that control group."""
    command = [*before, "sh", "-c", "echo; read -r _", *words]
    with ExitStack() as stack:
        if group:
            stack.callback(processes.remove_group, group.partition("/")[0])
        started = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        started.stdout.readline()
        [pid] = processes.children(started.pid) if before else [started.pid]
        for hierarchy in processes.hierarchies() if group else ():
            (hierarchy / group).mkdir(parents=True)
            (hierarchy / group / "cgroup.procs").write_text(str(pid))
        yield pid


def test_only_a_group_at_the_root_of_a_hierarchy_counts() -> None:
    name, container = f"node-{os.getpid()}", f"container-{os.getpid()}"
    with waiting(group=f"{name}/payload") as own, waiting(group=f"{container}/{name}/payload") as nested:
        assert processes.of_group(name) == [own]
        assert processes.groups(nested) == {container}


def test_a_command_line_in_a_container_does_not_count() -> None:
    words = ["keeper", f"of-{os.getpid()}"]
    with waiting(*words) as own, waiting(*words, before=CONTAINER) as nested:
        found = processes.running(words)
        assert own in found
        assert nested not in found


def test_a_lab_in_a_container_is_no_leftover() -> None:
    container = f"container-{os.getpid()}"
    with waiting(before=CONTAINER, group=f"{container}/coroctl-lab-clab999n1"):
        assert [each for names in residue().values() for each in names if "clab999" in each] == []


def test_a_parent_in_vfork_is_stopped_although_its_child_was_stopped_first(tmp_path):
    os.mkfifo(gate := tmp_path / "gate")
    actions = [(os.POSIX_SPAWN_OPEN, 9, str(gate), os.O_RDONLY, 0)]  # The child waits here, before its exec.
    script = f"import os; os.posix_spawn('/bin/cat', ['cat'], {{}}, file_actions={actions}); os.wait()"
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE) as parent:
        [child] = until(lambda: processes.children(parent.pid) or None, 30, "the child")
        try:
            processes.send([child], signal.SIGSTOP)
            until(lambda: processes.is_stopped(child), 10, "the child to stop")
            with gate.open("r+b", buffering=0):
                until(lambda: processes.stop([parent.pid, child]), 10, "both to stop")
            assert all(map(processes.is_stopped, (parent.pid, child)))
        finally:
            processes.send([child, parent.pid], signal.SIGKILL)


def test_a_node_has_no_init_until_that_process_has_left_the_network_of_the_host():
    command = [*CONTAINER, "sh", "-c", "echo; read -r _; exec unshare --net sh -c 'echo; read -r _'"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as nspawn:
        nspawn.stdout.readline()
        [first] = processes.children(nspawn.pid)
        assert processes.init_of(nspawn.pid) is None
        nspawn.stdin.write(b"\n")
        nspawn.stdout.readline()
        assert processes.init_of(nspawn.pid) == first
