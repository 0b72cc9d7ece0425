"""With --lose-unsynced, a power cut loses what a node has not synced, and nothing else."""

from __future__ import annotations

import os
import signal
import subprocess
from pathlib import Path

import pytest

from coroctl.lab import node
from coroctl.lab.host.run import run, until
from coroctl.lab.lifecycle import Wanted, down, gc
from coroctl.lab.plan import ROOT, load
from coroctl.lab.services import shared_disk
from tests.lab.itself.test_life import COROCTL, coroctl
from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="lab")]

LOG = "/var/log/corolistener.log"
KEPT = "synced\n"


def write(lab, name, *folders):
    """Write a line to a file in each folder and sync it. Then append another line."""
    files = " ".join(f"{folder}/note" for folder in folders)
    lab.run(name, "sh", "-ec", f"echo synced | tee {files}; sync {files}; echo unsynced | tee -a {files}")


def read(lab, name, folder):
    """A file's new length may reach the disk without its data."""
    return lab.run(name, "cat", f"{folder}/note").replace("\0", "")


def attached():
    """Return the path of each loop device's file, by the loop device and the file's identity."""
    listing = run(["losetup", "--noheadings", "--raw", "--output", "NAME,BACK-MAJ:MIN,BACK-INO,BACK-FILE"])
    return dict(line.rpartition(" ")[::2] for line in listing.splitlines())


def loop_devices(name):
    return {device for device, file in attached().items() if f"/{name}/" in file}


def wait_released(name, devices):
    assert len(devices) >= 2
    assert f"/{name}" not in Path("/proc/self/mountinfo").read_text()
    until(lambda: devices.isdisjoint(attached()), 60, "the loop devices to go")


def test_a_cut_loses_what_is_unsynced_and_nothing_stays_behind():
    name = f"t{os.getpid()}-loss"
    try:
        made = coroctl("lab", "up", "--name", name, "--nodes", "2", "--token", "1000", "--lose-unsynced")
        assert made.returncode == 0, made.stderr
        lab = Lab(load(name))
        for each in lab.names:
            write(lab, each, "/etc", "/usr/local", "/opt")
        lab.run("node1", "sh", "-ec", f"echo one > {LOG}; sync {LOG}; echo two >> {LOG}")
        assert coroctl("lab", "kill", "--name", name, "node2", "node1").returncode == 0
        assert not any(map(lab.is_on, lab.names))
        lab.make_whole()
        assert {read(lab, each, folder) for each in lab.names for folder in ("/etc", "/usr/local", "/opt")} == {KEPT}
        assert lab.run("node1", "sh", "-c", f"echo three >> {LOG}; cat {LOG}").replace("\0", "") == "one\nthree\n"
        assert lab.log("node1") == ["one", "two", "three"]
        devices = loop_devices(name)
    finally:
        down(name)
    wait_released(name, devices)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["Ctrl-C", "killed, then gc"])
def test_an_interrupted_start_leaves_no_disk(number):
    name = f"t{os.getpid()}-ended"
    # A shell's background job ignores SIGINT, and its children would inherit that.
    words = ["env", "--default-signal=INT", *COROCTL, "lab", "up", "--name", name, "--nodes", "2", "--lose-unsynced"]
    try:
        with subprocess.Popen(words) as up:
            until((ROOT / name / "nodes/node2/nspawn").exists, 200, "the nodes to boot")
            devices = loop_devices(name)
            up.send_signal(number)
        if number == signal.SIGKILL:
            gc()
        wait_released(name, devices)
    finally:
        down(name)


def test_a_reboot_and_a_shutdown_lose_nothing(make_lab):
    lab = make_lab(Wanted(nodes=2, lose_unsynced=True))
    before = lab.init_pid("node1")
    for name, verb in (("node1", "reboot"), ("node2", "poweroff")):
        write(lab, name, "/etc")
        lab.run(name, "systemctl", "--no-block", verb)
    until(lambda: lab.init_pid("node1") not in (None, before) and not lab.is_on("node2"), 90, "both to shut down")
    node.wait_booted(lab.plan, lab.plan.node("node1"))
    lab.start("node2")
    lab.kill(*lab.names)
    lab.make_whole()
    assert [read(lab, name, "/etc") for name in lab.names] == ["synced\nunsynced\n"] * 2


@pytest.mark.timeout(600)
def test_the_fence_agent_cuts_the_shared_disk_only_with_the_node_that_has_it_mounted(make_lab):
    lab = make_lab(Wanted(service="postgresql", lose_unsynced=True))
    data = lab.plan.service.data

    def fence(name):
        lab.run("node1", "sh", "-c", f"printf 'action=off\\nplug={name}\\n' | fence_coroctl")
        assert not lab.is_on(name)

    lab.run("node2", "mount", shared_disk.DEVICE, data)
    write(lab, "node2", "/etc", data)
    fence("node3")
    assert read(lab, "node2", data) == "synced\nunsynced\n"
    fence("node2")
    lab.run("node1", "mount", shared_disk.DEVICE, data)
    assert read(lab, "node1", data) == KEPT
    lab.start("node2")
    assert read(lab, "node2", "/etc") == KEPT
