"""Quiet faults of a standby, as the daemon finds them from its sandbox and another node shows them."""

import json

import pytest

from coroctl.lab.fencing.fencing import Mode
from coroctl.lab.lifecycle import Wanted
from tests.lab.recipes.page import wait_check

pytestmark = [pytest.mark.lab, pytest.mark.slow]

DROP_IN = "/etc/systemd/system/vmmgr.service.d/fault.conf"
PROGRAM = "/etc/coroctl-lab/vmmgr.py"


def setting(text):
    write = f"mkdir -p $(dirname {DROP_IN}); echo '{text}' > {DROP_IN}; systemctl daemon-reload"
    return write, f"rm {DROP_IN}; systemctl daemon-reload"


def state_on(options):
    make, undo = setting("[Service]\nStateDirectory=app")
    mount = f"mkdir -p /var/lib/app; mount -t tmpfs -o {options} none /var/lib/app"
    return f"{mount}; {make}", f"{undo}; umount /var/lib/app"


FAULTS = {
    "the user web does not exist": setting("[Service]\nUser=web"),
    "none.service is not installed": setting("[Unit]\nRequires=none.service"),
    "ConditionHost=other is not met": setting("[Unit]\nConditionHost=other"),
    "environment file /etc/none": setting("[Service]\nEnvironmentFile=/etc/none"),
    "read-only file system": state_on("ro"),
    "full file system": state_on("nr_inodes=1"),
    f"{PROGRAM} is missing": (f"mv {PROGRAM} /root/away", f"mv /root/away {PROGRAM}"),
    "by other.service": (f"systemd-run -u other python3 {PROGRAM}", "systemctl stop other"),
}


def test_each_fault_is_shown_until_it_is_repaired(make_lab):
    """Each fault follows the last at once, while the checks still come every few seconds."""
    lab = make_lab(Wanted(listener=True, fencing="agent", lease_ms=3000, heartbeat_ms=300))
    wait_check(lab, "node3", 0, "node1 serves")
    repair = "true"
    for words, (fault, undo) in FAULTS.items():
        lab.run("node2", "sh", "-ec", f"{repair}; {fault}")
        wait_check(lab, "node3", 1, "node2: not ready", words, "can_lose=0")
        repair = undo
    lab.run("node2", "sh", "-ec", repair)
    wait_check(lab, "node3", 0)

    lab.treat("node1", Mode.LIE)
    assert lab.ask("node2", "coroctl", "fence", "test").returncode == 1
    wait_check(lab, "node1", 1, *(f"{name}: a fence device fails its test: node1" for name in ("node2", "node3")))
    lab.treat("node1", Mode.OK)
    lab.run("node2", "coroctl", "fence", "test")
    wait_check(lab, "node1", 0)


def test_a_node_that_was_broken_while_suspended_never_looks_ready(make_lab):
    lab = make_lab(Wanted(listener=True, lease_ms=3000, heartbeat_ms=300))
    wait_check(lab, "node3", 0, "node1 serves")

    def standby():
        return json.loads(lab.ask("node3", "coroctl", "status", "--json").stdout)["nodes"][1]

    lab.run("node3", "coroctl", "suspend", "node2", "--yes")
    lab.run("node2", "mv", PROGRAM, "/root/away")
    assert standby()["self_check"] == "pending"
    lab.run("node3", "coroctl", "resume", "node2", "--yes")
    resumed = standby()
    assert resumed["self_check"] == "pending" or "NOT_READY" in str(resumed["alarm_details"])
    wait_check(lab, "node3", 1, "node2: not ready", f"{PROGRAM} is missing")
    assert standby()["self_check"] != "pending"
