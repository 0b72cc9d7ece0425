"""The wheel of pycorosync-ctypes, alone in an environment on a node: the three programs of its README run."""

from __future__ import annotations

import re
import subprocess
import threading
from contextlib import ExitStack
from pathlib import Path
from queue import Empty, SimpleQueue
from subprocess import PIPE
from typing import TYPE_CHECKING

import pytest

from coroctl.lab import node
from coroctl.lab.installation import python
from tests.wheels import build_wheel

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from tests.lab.lab import Lab

TOP = Path(__file__).parents[2]

pytestmark = [pytest.mark.lab, pytest.mark.slow]


class Output:
    """The lines of a running program, as they come."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.lines: SimpleQueue[str] = SimpleQueue()
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self.lines.put(line.rstrip())

    def until(self, pattern: str) -> list[str]:
        """The lines up to the first that matches; AssertionError if it does not come within 20 s."""
        seen: list[str] = []
        while True:
            try:
                seen.append(self.lines.get(timeout=20))
            except Empty:
                raise AssertionError(f"no line like {pattern!r}; so far: {seen}") from None
            if re.fullmatch(pattern, seen[-1]):
                return seen


@pytest.fixture(scope="module")
def programs(tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    """What a node needs, by the file's name: the wheel, and the programs."""
    wheel = build_wheel(TOP / "bindings", tmp_path_factory.mktemp("wheel"))
    readme = (TOP / "bindings/README.md").read_text()
    found = re.findall(r"```python\n(# (\w+\.py)\n.*?)```", readme, re.DOTALL)
    return {wheel.name: wheel.read_bytes()} | {name: text.encode() for text, name in found}


@pytest.fixture
def run(three_nodes: Lab, programs: dict[str, bytes]) -> Iterator[Callable[..., Output]]:
    """Starts a program on node1, and ends it with the test."""
    root = Path(f"/proc/{three_nodes.init_pid('node1')}/root/root")
    for name, content in programs.items():
        (root / name).write_bytes(content)
    if not (root / "alone").exists():
        three_nodes.run("node1", str(python()), "-m", "venv", "/root/alone", timeout_s=60)
        [wheel] = [name for name in programs if name.endswith(".whl")]
        install = ("/root/alone/bin/pip", "install", "--no-index", f"/root/{wheel}")
        three_nodes.run("node1", *install, timeout_s=60)
    enter = node.enter(three_nodes.plan, three_nodes.plan.node("node1"))

    with ExitStack() as stack:

        def start(name: str, *words: str) -> Output:
            command = [*enter, "/root/alone/bin/python", "-I", f"/root/{name}", *words]
            process = stack.enter_context(subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True))
            output = Output(process)
            stack.callback(output.reader.join, 10)
            return output

        yield start
        three_nodes.run("node1", "pkill", "-f", "/root/alone/bin/python")


def test_members(run: Callable[..., Output], three_nodes: Lab) -> None:
    output = run("members.py")
    output.until(r"members \(1, 2, 3\).*")
    three_nodes.kill("node3")
    output.until(r"members \(1, 2\) joined \(\) left \(3,\)")

    three_nodes.kill_processes("node1", "corosync")
    output.until(r"no corosync: .*")
    three_nodes.run("node1", "systemctl", "start", "corosync")
    output.until(r"members \(1, 2\).*")

    three_nodes.start("node3")
    output.until(r"members \(1, 2, 3\) joined \(3,\) left \(\)")


def test_chat_and_keys(run: Callable[..., Output]) -> None:
    keys = run("keys.py", "runtime.members.")
    keys.until(r"runtime\.members\.1\.status = joined")

    one, other = run("chat.py"), run("chat.py")
    one.until("2 in the chat")
    other.until("2 in the chat")
    assert one.process.stdin is not None
    one.process.stdin.write("hello\n")
    one.process.stdin.flush()
    other.until("node 1: hello")
