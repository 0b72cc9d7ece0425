"""What stands between a lab's nodes and their power: the fence agent's switch and the played watchdog, as they are."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from coroctl.errors import LabError
from coroctl.lab import lifecycle
from coroctl.lab.fencing import fencing
from coroctl.lab.fencing.fencing import Mode
from coroctl.lab.host.run import until
from coroctl.lab.lifecycle import Wanted

if TYPE_CHECKING:
    from tests.lab.fixtures import MakeLab
    from tests.lab.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.long(piece="lab")]


def call(of: Lab, action: str, plug: str, timeout_s: float = 10) -> int:
    """As corolistener's transient unit calls it, from the first node; 124: no end in that time."""
    script = f"printf 'plug={plug}\\naction={action}\\n' | fence_coroctl"
    return of.ask("node1", "timeout", str(timeout_s), "sh", "-c", script).returncode


def test_the_agent_says_and_does_what_its_mode_says(make_lab: MakeLab) -> None:
    two = make_lab(Wanted(nodes=2, listener=True, fencing="agent"))
    assert two.run("node1", "coroctl", "fence", "test").splitlines()[1].startswith("node2: on (fence_coroctl")
    for mode, off, status in ((Mode.FAIL, 1, 0), (Mode.DEAF, 0, 0), (Mode.LIE, 0, 2)):
        two.treat("node2", mode)
        assert (call(two, "off", "node2"), call(two, "status", "node2")) == (off, status), mode
        assert two.is_on("node2")
    two.treat("node2", Mode.HANG)
    assert call(two, "off", "node2", 1) == 124
    assert two.is_on("node2")
    two.treat("node2", Mode.OK)
    assert call(two, "off", "nobody") == 1
    assert (call(two, "off", "node2"), call(two, "status", "node2")) == (0, 2)
    assert not two.is_on("node2")


@pytest.mark.timeout(240)
def test_pacemaker_reboots_a_node_with_the_agent(make_lab: MakeLab) -> None:
    three = make_lab(Wanted(pacemaker=True, fencing="agent"))
    before = three.init_pid("node3")
    three.until(lambda: "power" in three.ask("node1", "stonith_admin", "--list", "node3").stdout, 60, "the device")
    three.run("node1", "stonith_admin", "--reboot", "node3", timeout_s=90)
    three.until(lambda: three.init_pid("node3") not in (None, before), 60, "node3 to boot again")
    three.wait("formed")


def test_the_watchdog_takes_the_power_from_a_node_that_stands_still(make_lab: MakeLab) -> None:
    one = make_lab(Wanted(nodes=1, listener=True, fencing="watchdog"))
    [node1] = one.plan.nodes
    until(lambda: any("is running" in line for line in fencing.log(one.plan)), 20, "the watchdog to be fed")
    one.run("node1", "systemctl", "restart", "corolistener", timeout_s=60)
    assert one.is_on("node1")
    one.freeze("node1")
    until(lambda: not one.is_on("node1"), fencing.WATCHDOG_S + 5, "node1 to go off")
    assert any(line.endswith(f"{node1.name}: its watchdog fires") for line in fencing.log(one.plan))


def test_fencing_that_would_be_without_effect_is_refused() -> None:
    with pytest.raises(LabError, match="--fencing needs --corolistener"):
        lifecycle.up(Wanted(fencing="agent"))
