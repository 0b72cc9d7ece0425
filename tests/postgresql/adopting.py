"""Runs ``coroctl postgresql adopt`` without corolistener: the test answers for the operator and for the switchover."""

from __future__ import annotations

import signal
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.interpreter import command
from coroctl.recipes.postgresql.instance import Instance
from coroctl.recipes.postgresql.restoring import adoption

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.postgresql.nodes import Node

STEPS = ("preflight", "confirm", "switch_over")


class Adopting(subprocess.Popen[str]):
    def go_on(self, until: str | None = None) -> str:
        """Let every step before that one succeed. Return the last line of output."""
        assert self.stdout
        line = ""
        for line in map(str.strip, self.stdout):
            print(line)
            if line == until:
                break
            if line in STEPS:
                self.answer("")
        assert until in (None, line)
        return line

    def answer(self, failure: str) -> None:
        print(failure, file=self.stdin, flush=True)


@contextmanager
def adopting(node: Node, folder: Path, *hang_up_in: str) -> Iterator[Adopting]:
    """Start the command. Its terminal hangs up when it calls a function that `hang_up_in` names."""
    words = command(__name__, str(node.settings), str(folder), *hang_up_in)
    with Adopting(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


def _hang_up(*_: object, **__: object) -> None:
    try:
        signal.raise_signal(signal.SIGHUP)
    finally:
        signal.raise_signal(signal.SIGHUP)  # The shell sends one, and the kernel another.
        print("cleaned up")


if __name__ == "__main__":
    for name in sys.argv[3:]:
        setattr(adoption, name, _hang_up)
    own = Instance.load(Path(sys.argv[1]))
    own.enter()
    try:
        adoption.adopt(own, Path(sys.argv[2]), **{step: partial(input, f"{step}\n") for step in STEPS})
        print("done")
    except (adoption.Refused, adoption.Unknown) as error:
        print(f"{type(error).__name__}: {error}")
