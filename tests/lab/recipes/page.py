"""Sets a recipe up on a lab that has only its packages: with the command of its page, and the printed steps."""

from __future__ import annotations

import os
import re
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from tests.lab.installing.test_setting_up import TOP, lend_ssh, printed_steps, run
from tests.lab.lab import Lab

if TYPE_CHECKING:
    from collections.abc import Iterator


@contextmanager
def lab_with(recipe: str, *, set_up: bool) -> Iterator[Lab]:
    """Without `set_up`, the nodes have only the recipe's packages."""
    name = f"t{os.getpid()}-{recipe[:7]}-{set_up:d}"
    wanted = Wanted(name=name, token_ms=1000, service=recipe, listener=set_up, lease_ms=2000 if set_up else None)
    try:
        yield Lab(labs.up(replace(wanted, lose_unsynced=True), owner=this_process()))
    finally:
        labs.down(name)


def command(recipe: str, start: str) -> str:
    """Return the page's command that begins so."""
    page = TOP / f"docs/guide/{recipe.partition('-')[0]}.md"
    [found] = re.findall(rf"^    ({start}.*)$", page.read_text(), re.MULTILINE)
    return str(found)


def follow(lab: Lab, recipe: str) -> None:
    """The lease is longer than the default, since tests share the processor."""
    for node in lab.names:
        lend_ssh(lab, node)
    init = command(recipe, f"coroctl init --recipe {recipe}").replace("10.0.0.100", lab.plan.cloud_ip)
    run(lab, printed_steps(run(lab, f"{init} --lease-ms 2000 --yes")))


def wait_check(lab: Lab, name: str, code: int, *words: str) -> None:
    """Wait until `coroctl check` on the node has that exit code and these words.

    After a busy host has kept corosync waiting once, the warning `starved` stays for ten minutes. It does not count.
    A switchover in progress has the code 0, too, and is waited out.
    """
    said, words = [], words if code else (*words, "SERVING")

    def says() -> bool:
        result = lab.ask(name, "coroctl", "check", "-v", "--ignore", "starved")
        said[:] = [result.stdout]
        return result.returncode == code and all(word in result.stdout for word in words)

    try:
        until(says, 90, f"check on {name} to exit with {code} and say {words}", every_s=0.5)
    finally:
        print(*said)


def barred(lab: Lab, seen_from: str) -> dict[str, str | None]:
    """Return each node's reason."""
    return {node["name"]: node["barred"] for node in lab.snapshot(seen_from)["nodes"]}
