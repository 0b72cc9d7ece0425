"""The operator's terminal is lost, or the operator gives up, while a real cluster hands the master role over."""

from __future__ import annotations

import os
import shlex
import signal
from contextlib import closing

import pytest

from coroctl.interpreter import command
from coroctl.lab import ssh
from coroctl.lab.lifecycle import Wanted
from tests.lab.marks import VARIANT
from tests.tui.test_terminal import BACK, DEADLINE_S, OnATerminal

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(600)]

SERVER = "/etc/coroctl-lab/vmmgr.py"
GATE = """\
import os, runpy, time
while os.path.exists("/run/hangs"): time.sleep(0.1)
if os.path.exists("/run/fails"): raise SystemExit(1)
runpy.run_path("/run/server", run_name="__main__")
"""
STANDBYS = ("node2", "node3")
MAINTENANCE = ("maintenance", "node1", "--yes")
NOTICE = b"wait until the switchover has ended"
PROCESS = "coroctl( maintenance .*)?$"


@pytest.fixture(scope="module")
def wanted():
    return Wanted(lease_ms=4000, ssh=True)


@pytest.fixture(autouse=True)
def _standbys_hang_at_their_start(cluster):
    """An earlier test may have left a maintenance, and standbys that only a drill clears of their failure."""

    def succeed(*words):
        cluster.lab.until(lambda: not ask(cluster, *words, "--yes").returncode, 180, " ".join(words))

    for name in cluster.lab.names:
        gate = f"cp {SERVER} /run/server && printf %s {shlex.quote(GATE)} >{SERVER}"
        cluster.shell(name, f"rm -f /run/hangs /run/fails; test -e /run/server || {{ {gate}; }}")
    succeed("maintenance", "--all", "--end")
    succeed("promote", "node1")
    if ask(cluster, *MAINTENANCE, "--dry-run").returncode:
        succeed("drill")
    succeed(*MAINTENANCE, "--dry-run")
    for name in STANDBYS:
        cluster.shell(name, "touch /run/hangs")


def ask(cluster, *words):
    return cluster.lab.ask("node3", "coroctl", *words, timeout_s=200)


def on_workstation(cluster, *words):
    """Run coroctl --host on a terminal, whose signals go to its whole process group."""
    environment = ("env", "--default-signal", f"COROCTL_SSH={ssh.command(cluster.lab.plan)}")
    return closing(OnATerminal(command=(*environment, *command("coroctl", "--host", "node3", *words))))


def in_login(cluster, line):
    """Run a command line on a node, on the terminal of an ssh session."""
    return closing(OnATerminal(command=(*shlex.split(ssh.command(cluster.lab.plan)), "-tt", "node3", line)))


def wait_for_hang_up(cluster):
    """Wait until the ssh session has ended, and require that coroctl has outlived it."""
    cluster.lab.until(lambda: cluster.lab.ask("node3", "pgrep", "-f", "^sshd: .*@pts").returncode, 60, "the hang-up")
    cluster.lab.run("node3", "pgrep", "-f", PROCESS)


def wait_for_successors_start(cluster):
    def is_starting():
        states = (cluster.lab.ask(name, "systemctl", "is-active", "vmmgr").stdout for name in STANDBYS)
        return any(state.startswith("activ") for state in states)

    cluster.lab.until(is_starting, 180, "a standby to start the service")


def end_start(cluster, *, fails):
    for name in STANDBYS:
        cluster.shell(name, "touch /run/fails; rm /run/hangs" if fails else "rm /run/hangs")


def hang_up(terminal):
    os.close(terminal.master)
    terminal.master = -1


def wait_taken_back(cluster):
    cluster.wait_role("node1", "M")
    cluster.wait_output("node3", "no node is in maintenance", "coroctl", "maintenance")
    cluster.lab.until(lambda: cluster.lab.ask("node3", "pgrep", "-f", PROCESS).returncode, 60, "coroctl to end")


def begin_maintenance_in_console(cluster, terminal):
    for awaited, keys in ((b"slave", b"T"), (b"confirm", b"node1\r"), (b"suspending", b"")):
        terminal.until(awaited)
        os.write(terminal.master, keys)
    wait_for_successors_start(cluster)


@pytest.mark.parametrize(
    "line",
    [
        pytest.param("coroctl maintenance node1 --yes", id="terminal"),
        pytest.param("coroctl maintenance node1 --yes 2>&1 | cat", id="pipe", marks=VARIANT),
    ],
)
def test_a_maintenance_whose_ssh_session_is_lost_resumes_the_master(cluster, line):
    with in_login(cluster, line):
        wait_for_successors_start(cluster)
    wait_for_hang_up(cluster)
    end_start(cluster, fails=True)
    wait_taken_back(cluster)


@VARIANT
def test_a_maintenance_over_ssh_whose_terminal_is_closed_resumes_the_master(cluster):
    with on_workstation(cluster, *MAINTENANCE) as terminal:
        wait_for_successors_start(cluster)
        hang_up(terminal)
        end_start(cluster, fails=True)
        assert terminal.process.wait(DEADLINE_S) == 1
    wait_taken_back(cluster)


@VARIANT
def test_ctrl_c_lets_a_rolling_run_over_ssh_finish_its_handover_and_no_more(cluster, tmp_path):
    words = ("maintenance", "--all", "--no-reboot", "--yes", "--run", f"echo $COROCTL_NODE >>{tmp_path}/ran")
    with on_workstation(cluster, *words) as terminal:
        wait_for_successors_start(cluster)
        os.write(terminal.master, b"\x03")
        terminal.until(NOTICE)
        end_start(cluster, fails=False)
        terminal.until(b"interrupted. Now node2 serves")
        assert terminal.process.wait(DEADLINE_S) == 5
    assert (tmp_path / "ran").read_text().split() == list(STANDBYS)


@VARIANT
def test_ctrl_c_lets_a_promotion_over_ssh_report_the_old_master_back(cluster):
    with on_workstation(cluster, "promote", "node2", "--yes") as terminal:
        wait_for_successors_start(cluster)
        os.write(terminal.master, b"\x03")
        terminal.until(NOTICE)
        end_start(cluster, fails=True)
        terminal.until(b"Now node1 serves")
        assert terminal.process.wait(DEADLINE_S) == 1


@VARIANT
def test_ctrl_c_at_the_question_ends_the_command_at_once(cluster):
    with on_workstation(cluster, "maintenance", "node1") as terminal:
        terminal.until(b"to confirm")
        os.write(terminal.master, b"\x03")
        assert terminal.process.wait(DEADLINE_S) == 130
    assert "no node is in maintenance" in ask(cluster, "maintenance").stdout


@VARIANT
def test_a_console_whose_ssh_session_is_lost_resumes_the_master(cluster):
    with in_login(cluster, "coroctl") as terminal:
        begin_maintenance_in_console(cluster, terminal)
    wait_for_hang_up(cluster)
    end_start(cluster, fails=True)
    wait_taken_back(cluster)


@VARIANT
@pytest.mark.parametrize(("number", "code"), [(None, 129), (signal.SIGTERM, 143), (signal.SIGINT, 0)])
def test_a_console_over_ssh_that_is_ended_resumes_the_master(cluster, number, code):
    with on_workstation(cluster) as terminal:
        begin_maintenance_in_console(cluster, terminal)
        if number is None:
            hang_up(terminal)
        else:
            os.killpg(terminal.process.pid, number)
            terminal.until(BACK)
            terminal.until(b"coroctl: stopping")
            os.killpg(terminal.process.pid, number)
        end_start(cluster, fails=True)
        assert terminal.process.wait(DEADLINE_S) == code
    wait_taken_back(cluster)
