"""A lab with machines: guests that count, where they run, and the driver against libvirtd and qemu on a node."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import pytest

from coroctl.errors import LabError
from coroctl.lab import lifecycle as labs
from coroctl.lab.host.processes import this_process
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.vms import vms
from coroctl.lab.vms.guest_firmware import LINE, PERIOD_US
from tests.checker.checker import Checker
from tests.lab.lab import Lab
from tests.lab.on_node import TOP, run_on_node

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Two nodes; vm1 and vm3 run on the first."""
    try:
        vms.check_host(3)
    except LabError as error:
        pytest.skip(str(error))
    name = f"t{os.getpid()}-vm"
    yield Lab(labs.up(Wanted(name=name, nodes=2, token_ms=1000, vms=3), owner=this_process()))
    labs.down(name)


def lines(lab: Lab, node: str, name: str) -> list[int]:
    path = vms.writes(lab.plan, lab.plan.node(node)) / name
    data = path.read_bytes() if path.exists() else b""
    return [int(line, 16) for line in data[: len(data) // LINE * LINE].split()]


def test_each_machine_counts_on_its_node_and_nowhere_else(lab: Lab) -> None:
    for name, at, other in (("vm1", "node1", "node2"), ("vm2", "node2", "node1"), ("vm3", "node1", "node2")):
        until(lambda at=at, name=name: len(lines(lab, at, name)) > 5, 60, f"{name} to count")  # type: ignore[misc]
        counts = lines(lab, at, name)
        assert counts == list(range(1, len(counts) + 1))
        assert lines(lab, other, name) == []


def test_none_of_them_starts_by_itself(lab: Lab) -> None:
    assert lab.run("node1", "virsh", "-q", "list", "--all", "--name", "--autostart").split() == []


def test_libvirt_guests_shuts_down_a_quick_and_a_slow_guest_but_not_a_deaf_one(lab: Lab) -> None:
    node = lab.plan.node("node2")
    guests = {"quick": 0, "slow": 2, "deaf": None}
    for name, shutdown_s in guests.items():
        definition = vms.xml(name, shutdown_s=shutdown_s)
        lab.run("node2", "sh", "-ec", f"virsh create /dev/stdin <<'END'\n{definition}END")
    until(lambda: all(lines(lab, "node2", name) for name in guests), 60, "the guests to count")
    before = len(lines(lab, "node2", "slow"))
    lab.run("node2", "virsh", "shutdown", "deaf")
    lab.run("node2", "virsh", "shutdown", "slow")
    until(lambda: vms.endings(lab.plan, node, "slow") == [True], 60, "the slow guest to shut down")
    assert len(lines(lab, "node2", "slow")) > before + 2_000_000 // PERIOD_US
    lab.run("node2", "virsh", "destroy", "deaf")
    lab.run("node2", "systemctl", "restart", "libvirt-guests", timeout_s=60)
    assert lab.run("node2", "virsh", "-q", "list", "--name").split() == []
    assert [vms.endings(lab.plan, node, name) for name in ("quick", "vm2", "deaf")] == [[True], [True], [False]]
    lab.run("node2", "virsh", "start", "vm2")


@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", ["test_driver.py", "test_changes_by_hand.py"])
def test_the_driver_on_a_node(lab: Lab, name: str) -> None:
    pytest.importorskip("libvirt", reason="libvirt-python is not installed (scripts/debian-packages libvirt)")
    run_on_node(lab, TOP / "tests/on_node/machines" / name, 290)


def test_a_second_start_is_flagged_and_a_move_is_not(lab: Lab) -> None:
    with Checker(lab, provoked=True) as checker:
        checker.wait_running("vm1", "node1")
        lab.run("node1", "virsh", "migrate", "--live", "--p2p", "vm1", "qemu+tcp://node2/system")
        checker.wait_running("vm1", "node2")
        lab.run("node2", "virsh", "suspend", "vm1")
        checker.wait_running("vm1")
        lab.run("node2", "virsh", "resume", "vm1")
        checker.wait_running("vm1", "node2")
        assert checker.report().violations == ()

        start_too(lab, "node1")
        # Both write now: but the second's first write must have been followed by one of the first's.
        until(lambda: bool(checker.report().vms), 30, "vm1 to be seen on both nodes")
        lab.run("node2", "virsh", "destroy", "vm1")
        checker.wait_running("vm1", "node1")
        report = checker.report()
        print(report)
        assert [one.vm for one in report.vms] == ["vm1"]
        assert [line.partition(" ms")[0].rpartition(" ")[0] for line in report.violations] == [
            "P2: vm1 ran on node1 and node2 for"
        ]
        checker.mark()
        checker.wait_running("vm1", "node1")
        assert checker.report().violations == ()


def start_too(lab: Lab, name: str) -> None:
    """As somebody would who does not know of the other one."""
    lab.run(name, "sh", "-ec", f"virsh define /dev/stdin <<'END' && virsh start vm1\n{vms.xml('vm1')}END")


def test_a_lab_has_not_any_number_of_machines() -> None:
    with pytest.raises(LabError, match="a lab has 1 to 200 VMs, not 201"):
        vms.check_host(201)
