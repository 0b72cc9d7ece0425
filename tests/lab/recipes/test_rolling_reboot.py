"""One command reboots all nodes of a cluster with VMs and a replicated PostgreSQL, while a client writes."""

from __future__ import annotations

import itertools
import os
import subprocess
import time
from dataclasses import replace

import pytest

from coroctl.interpreter import command
from coroctl.lab import ssh
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.vms import vms
from tests.checker.client import Client
from tests.lab.corolistener.services.writer import Writer
from tests.lab.recipes import page
from tests.safety import must_hold

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.timeout(1500)]

GAP_US = 500_000
"""A longer time without a commit counts as downtime."""


def boots(lab):
    return {lab.run(name, "cat", "/proc/sys/kernel/random/boot_id") for name in lab.names}


def places(lab):
    return {name: sorted(lab.run(name, "virsh", "list", "--name").split()) for name in lab.names}


@pytest.mark.parametrize(
    ("nodes", "vm_count"),
    [
        pytest.param(3, 2, id="three-nodes", marks=pytest.mark.long(piece="variants")),
        pytest.param(5, 6, id="five-nodes", marks=pytest.mark.long(piece="repetitions")),
    ],
)
def test_a_rolling_reboot_restarts_no_vm_and_loses_no_row(make_lab, nodes, vm_count):
    wanted = Wanted(nodes=nodes, listener=True, lease_ms=2000, service="postgresql-replicated", fencing="agent")
    lab = make_lab(replace(wanted, vms=vm_count, adopt=True, ssh=True))
    page.wait_check(lab, "node1", 0)
    booted, placed = boots(lab), places(lab)
    words = ["--host", "node2", "maintenance", "--all", "--yes", "--timeout", "240"]
    words += ["--run", '$COROCTL_SSH "$COROCTL_NODE" systemctl reboot']
    with Client(lab.plan) as client:
        with Writer(client) as writer:
            writer.wait_rows()
            begun = time.monotonic()
            environment = os.environ | {"COROCTL_SSH": ssh.command(lab.plan)}
            subprocess.run(command("coroctl", *words), env=environment, check=True)
            took_s = time.monotonic() - begun
            writer.wait_rows()
        stored = set(map(int, client.query("SELECT * FROM numbers")))

    rows = writer.acknowledged
    gaps = [b.moment - a.moment for a, b in itertools.pairwise(rows) if b.moment - a.moment > GAP_US]
    print(f"took {took_s:.0f} s; {len(rows)} rows; downtime {sum(gaps) / 1e6:.1f} s in {len(gaps)} gaps: {gaps}")
    lost = {row.number for row in rows} - stored
    must_hold(not lost, f"acknowledged and lost: {sorted(lost)}")
    assert len(list(itertools.groupby(row.node for row in rows))) == 2, "one switchover"
    assert booted.isdisjoint(boots(lab))
    assert places(lab) == placed
    for vm in itertools.chain(*placed.values()):
        counts = [line for file in vms.folder(lab.plan).glob(f"*/{vm}") for line in file.read_text().split()]
        assert counts.count("00000001") == 1, f"{vm} has booted once"
    assert "fenced" not in lab.run("node1", "coroctl", "events")
    page.wait_check(lab, "node1", 0)
