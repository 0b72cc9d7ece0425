"""The faults of the other files again, with two IPv4 addresses and one IPv6 address on two devices.

The checker asks for each address, so the bounds on overlap and downtime hold for each.
"""

from __future__ import annotations

from functools import partial

import pytest

from coroctl.lab.host.run import run
from coroctl.lab.lifecycle import Wanted
from coroctl.lab.plan import ipv6_of
from tests.lab.corolistener.faults import test_cuts, test_freezes, test_kills, test_power

pytestmark = [pytest.mark.lab, pytest.mark.thorough]

SEVERAL = Wanted(token_ms=1000, networks=2, extra_ips=("ipv4@eth1", "ipv6"))
FAULTS = {
    "master powered off": test_power.test_the_master_loses_its_power,
    "standby powered off": test_kills.test_a_slave_loses_its_power,
    "standby's daemon killed": test_kills.test_a_slaves_daemon_is_killed,
    "corosync killed on the master": test_kills.test_corosync_is_killed_on_the_master,
    "corosync killed on a standby": test_kills.test_corosync_is_killed_on_a_slave,
    **{f"corosync frozen {s} s": partial(test_freezes.test_corosync_is_frozen, seconds=s) for s in (5, 16, 60)},
    **{f"daemon frozen {s} s": partial(test_freezes.test_the_daemon_is_frozen, seconds=s) for s in (5, 15, 60)},
    "link down": test_cuts.test_the_masters_link_is_down,
    "isolated": test_cuts.test_the_master_is_isolated_silently,
    "hears nobody": partial(test_cuts.test_one_way, inward=True),
    "heard by nobody": partial(test_cuts.test_one_way, inward=False),
    "each pair cut": test_cuts.test_two_of_three_do_not_hear_each_other,
}
IN_THE_SOAK = ("isolated",)
"""Here the daemon blocks the addresses. In test_all_addresses_leave_a_frozen_node, the kernel does."""
LONG = pytest.mark.long(piece="repetitions")


@pytest.fixture(scope="module")
def wanted() -> Wanted:
    return SEVERAL


def test_all_addresses_leave_a_frozen_node(cluster):
    test_freezes.test_the_whole_node_is_frozen(cluster)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault", [fault if fault in IN_THE_SOAK else pytest.param(fault, marks=LONG) for fault in FAULTS]
)
def test_no_address_overlaps(cluster, fault):
    FAULTS[fault](cluster)
    cluster.checker.wait_answer(cluster.settle())


@pytest.mark.long(piece="variants")
def test_all_addresses_leave_a_master_whose_ipv6_is_disabled(cluster):
    master, marks = cluster.settle(), cluster.marks()
    following = cluster.best(without=master)
    [third] = set(cluster.lab.names) - {master, following}
    ping = ("ping", "-c", "1", "-w", "10", cluster.checker.ips[-1])
    cluster.lab.run(third, *ping)
    # Written from outside, because a container may have a read-only /proc/sys.
    sysctl = ["nsenter", f"--target={cluster.lab.init_pid(master)}", "--net", "sysctl", "-w"]
    cluster.checker.prove(run([*sysctl, "net.ipv6.conf.eth0.disable_ipv6=1"]).strip())
    try:
        cluster.checker.wait_answer(following)
        cause = "IPv6 is disabled there"
        cluster.lab.until(lambda: any(cause in line for line in cluster.log(master)[marks[master] :]), 60, repr(cause))
        cluster.lab.run(third, *ping)
        cluster.finish(answered=(master, following))
    finally:
        run([*sysctl, "net.ipv6.conf.eth0.disable_ipv6=0"])
        own = ipv6_of(cluster.lab.plan.node(master).addresses[0])
        cluster.lab.run(master, "ip", "address", "replace", f"{own}/64", "dev", "eth0", "nodad")
        cluster.forget_failures()
