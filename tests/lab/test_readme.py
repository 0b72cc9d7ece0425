"""The README's commands, as it prints them, on real clusters."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from coroctl.lab import lifecycle, plan, ssh
from coroctl.lab.lifecycle import Wanted
from tests.lab.lab import Lab
from tests.tui.test_terminal import OnATerminal

pytestmark = pytest.mark.lab

README = (Path(__file__).parents[2] / "README.md").read_text()
COROCTL = (sys.executable, "-m", "coroctl")
TYPED = {
    "coroctl -l": "joined",
    "coroctl status": "SERVING",
    "coroctl check": "COROCTL OK",
    "coroctl conf lint": "0 errors",
    "coroctl explain CODE": "margin",
    "coroctl ok-to-stop NODE": "may be stopped",
    "coroctl pause": "done",
    "coroctl pause --end": "done",
    "coroctl drill NODE": "(back)  passed",
    "coroctl promote NODE": "is master",
    "coroctl maintenance NODE": "is in maintenance, and may be switched off",
    "coroctl maintenance NODE --end": "maintenance",
    "coroctl suspend NODE": "suspended",
    "coroctl resume NODE": "done",
    "coroctl events": "switchover",
    "coroctl why": "Sequence",
    "coroctl report": ".tar.gz",
}
"""What each command must print, in this order. Other tests have the console, and the log that is followed."""


def test_the_demo_shows_a_failover_and_leaves_nothing():
    console = OnATerminal(command=(*COROCTL, "demo"))
    try:
        console.until(b"\x1b]2;SERVING ")
        console.until(b"Try as root: ")
        lab = Lab(plan.load("demo"))
        console.written = b""
        subprocess.run([*COROCTL, "lab", "kill", "--name", "demo", "node1"], check=True)
        lab.until(lambda: "M" in (lab.roles("node3").get(2), lab.roles("node3").get(3)), 60, "another master")
        console.until(b"\x1b]2;AT RISK ")
        os.write(console.master, b"q")
        console.until(b"The demo cluster was removed.")
        assert console.process.wait(60) == 0
        assert "demo" not in [one.name for one in lifecycle.plans()]
    finally:
        console.process.terminate()
        console.process.wait(60)
        os.close(console.slave)
        os.close(console.master)


@pytest.mark.thorough
def test_the_common_commands_work_on_a_node_and_check_from_outside(make_lab, tmp_path):
    listed = {f"coroctl{words}" for words in re.findall(r"(?m)^ +coroctl --host \S+(.*?) +#", README)}
    assert listed - set(TYPED) == {"coroctl", "coroctl log --all-nodes -f"}
    lab = make_lab(Wanted(listener=True, ssh=True, lease_ms=3000, token_ms=3000))
    (tmp_path / "coroctl").mkdir()
    (tmp_path / "coroctl/config.toml").write_text('[cluster.shop]\nhosts = ["node1"]\n')
    environment = os.environ | {"COROCTL_SSH": ssh.command(lab.plan), "XDG_CONFIG_HOME": str(tmp_path)}

    def from_outside():
        words = [*COROCTL, "check", "--all", "--ignore", "starved"]
        return subprocess.run(words, env=environment, capture_output=True, text=True, check=False).stdout

    lab.until(lambda: "OK shop: SERVING" in from_outside(), 90, "check --all to be OK")
    node = next(name for name in ("node2", "node1") if lab.roles("node3")[lab.plan.node(name).nodeid] != "M")
    for command, printed in TYPED.items():
        words = shlex.split(command.replace("NODE", node).replace("CODE", "margin"))
        if words[1] in ("pause", "drill", "promote", "maintenance", "suspend", "resume"):
            words.append("--yes")
        words += ["--ignore", "starved"] * (words[1] == "check")
        answer = lab.ask("node3", "env", "-C", "/root", *words, timeout_s=120)
        assert (answer.returncode, printed in answer.stdout) == (0, True), answer
