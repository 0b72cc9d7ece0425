"""Follows a tutorial on bare hosts: each block runs where the page says, and must print what the page shows.

The lab's addresses replace those of the page.
"""

from __future__ import annotations

import shlex
from contextlib import suppress
from typing import TYPE_CHECKING

from coroctl.errors import LabError
from coroctl.interpreter import command
from coroctl.lab import ssh
from coroctl.lab.host.run import attempt, until
from coroctl.lab.plan import CLIENT
from tests import tutorial
from tests.lab.setting_up.bare_hosts import STEP_S, BareHosts
from tests.tutorial import WORKSTATION, Commands, PowerOn

if TYPE_CHECKING:
    from pathlib import Path

QUERIES = ("coroctl -l", "coroctl check", "curl ", "systemctl is-active ")
"""Commands that change nothing. A reader repeats them until the cluster has settled, and so does the test."""


def follow(lab: BareHosts, page: Path, checkout: Path) -> list[str]:
    """Carry out the page, and return the blocks whose output differs from it."""
    network = lab.plan.cloud_ip.rpartition(".")[0]
    text = page.read_text().replace("10.0.0.100", lab.plan.cloud_ip).replace("10.0.0.", f"{network}.")
    printed, different = "", []
    for step in tutorial.steps(text):
        if isinstance(step, PowerOn):
            lab.start(step.node)
            continue
        # The page says that init has printed this block.
        if "coroctl keygen" in step.script and not tutorial.shows(printed, step.script):
            different.append(step.script)
        for host in step.hosts:
            if host == WORKSTATION:
                printed = _on_workstation(lab, checkout, step)
            else:
                printed = _on_node(lab, CLIENT if host == tutorial.CLIENT else host, step)
            print(f"--- on {host}\n{step.script}--- printed\n{printed[-4000:]}")
            if step.output and not tutorial.shows(printed, step.output):
                different.append(step.script)
    return different


def _on_workstation(lab: BareHosts, checkout: Path, step: Commands) -> str:
    surroundings = f"""
        exec 2>&1
        cd {shlex.quote(str(checkout))}
        scp() {{ command scp -F {ssh.config(lab.plan)} "$@"; }}
        coroctl() {{ {shlex.join(command("coroctl"))} "$@"; }}
    """
    done = attempt(lab.on_workstation("bash", "-euc", surroundings + step.script), timeout_s=STEP_S)
    assert done.returncode == 0, done.stdout
    return done.stdout


def _on_node(lab: BareHosts, node: str, step: Commands) -> str:
    """Run the block as root, and return its output. A query is repeated until it prints what the page shows."""
    is_query = all(line.startswith(QUERIES) for line in step.script.splitlines())
    shell = ("bash", "-uc" if is_query else "-euc", f"exec 2>&1 </dev/null\n{step.script}")
    runs = [lab.ask(node, *shell, timeout_s=STEP_S)]

    def as_shown() -> bool:
        runs.append(lab.ask(node, *shell))
        return tutorial.shows(runs[-1].stdout, step.output)

    if is_query:  # its exit code describes the cluster; the caller compares the output
        with suppress(LabError):
            until(as_shown, 60, "the output that the page shows", every_s=0.5)
    elif step.script.startswith("systemctl poweroff"):  # the shell dies with its node
        until(lambda: not lab.is_on(node), 30, f"{node} to power off")
    else:
        assert runs[0].returncode == 0, runs[0].stdout
    return runs[-1].stdout
