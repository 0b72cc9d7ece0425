"""Which sections of fence_conf name the same outlet."""

from __future__ import annotations

import pytest

from coroctl.daemon.fencing.fence_conf import parse_fences, refusal, sharing
from coroctl.model import NodeId

ONE, TWO = NodeId(1), NodeId(2)


@pytest.mark.parametrize(
    ("one", "two", "same"),
    [
        ("", "", True),
        ("plug = 1", "plug = 1", True),
        ("plug = 1", 'port = "1"', True),
        ("ip = pdu\nplug = 1", "plug = 1\nipaddr = pdu\ndelay = 5\npower-timeout = 9\npassword = x", True),
        ("plug = 1,2", "plug = 2,3", True),
        ("plug = 1+2\nplug_separator = +", "plug = 2", True),
        ("plug = 1", "plug = 2", False),
        ("plug = 1,2", "plug = 3,4", False),
        ("ip = a\nplug = 1", "ip = b\nplug = 1", False),
        ("ip = a\nipport = 623", "ip = a\nipport = 624", False),
        ("plug = 1", "plug = 1\nagent = fence_wti", False),
    ],
)
def test_the_same_outlet(one: str, two: str, same: bool) -> None:
    text = f"[*]\nagent = fence_apc\n[1]\n{one}\n[2]\n{two}\n"
    devices = parse_fences(text.encode(), "fence.conf", {ONE: "", TWO: ""}).devices
    assert (sharing(ONE, devices), sharing(TWO, devices)) == (([TWO], [ONE]) if same else ([], []))


@pytest.mark.parametrize("agent", ["fence_ifmib", "fence_cisco_mds"])
@pytest.mark.parametrize(("plug", "refused"), [("1,9", True), ("1", False)])
async def test_an_agent_that_closes_one_port_is_refused_for_several(agent: str, plug: str, refused: bool) -> None:
    text = f"[1]\nagent = {agent}\ncuts = storage\nplug = {plug}\n"
    devices = parse_fences(text.encode(), "fence.conf", {ONE: ""}).devices
    assert ("cannot close several ports" in await refusal(ONE, devices, {ONE: ""}, needs_power="")) == refused
