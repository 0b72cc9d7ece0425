"""The choice of a host for a VM, and how a recovery uses it."""

from __future__ import annotations

from itertools import product

import pytest

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.vms.events import Tick
from coroctl.decision.vms.hosts import LACKS_MAX, Offer, best_host, digests, lacks
from coroctl.decision.vms.master.placement import STARTS_AT_ONCE
from coroctl.decision.vms.types import LACKS, Notice, Seen, VmStatus, Wanted
from coroctl.model.inventory_votes import votes_to_open
from tests.decision.build_estate import THREE, TWO, Holder, managed_vm
from tests.decision.test_recovery import granted, put, report


@pytest.mark.parametrize(
    ("offers", "for_a_move", "for_a_recovery"),
    [
        pytest.param([], None, None, id="no node"),
        pytest.param([Offer(1, 600), Offer(2, 900)], 2, 2, id="most memory"),
        pytest.param([Offer(2, 512), Offer(1, 512)], 1, 1, id="exactly enough, and the lowest ID"),
        pytest.param([Offer(1, 511)], None, None, id="too little memory"),
        pytest.param([Offer(1, 600), Offer(2, 900, is_lacking=True)], 1, 1, id="a lack outweighs memory"),
        pytest.param([Offer(1, 100), Offer(2, 900, is_lacking=True)], None, 2, id="last resort"),
        pytest.param([Offer(1, 100, is_lacking=True)], None, None, id="a last resort needs memory"),
        pytest.param([Offer(1, 600), Offer(2, 900, is_busy=True)], 1, 1, id="busy"),
        pytest.param([Offer(1, 600, is_busy=True), Offer(2, 900, is_lacking=True)], None, None, id="busy is awaited"),
    ],
)
def test_best_host(offers, for_a_move, for_a_recovery):
    assert best_host(iter(offers), 512) == for_a_move
    assert best_host(iter(offers), 512, last_resort=True) == for_a_recovery


def test_a_vm_that_stays_off_needs_no_memory():
    assert best_host([Offer(1, -100), Offer(2, 0, is_lacking=True)], None) == 1


def test_a_status_names_the_vms_that_its_node_could_not_start():
    status = VmStatus(lacks=digests(["a", "база", "a"]))
    assert len(status.lacks) == 2
    assert [lacks(status, name) for name in ("a", "база", "b")] == [True, True, False]


def test_a_full_list_stands_for_all_vms():
    names = [f"vm{number}" for number in range(LACKS_MAX + 10)]
    assert not lacks(VmStatus(lacks=digests(names[: LACKS_MAX - 1])), "other")
    assert len(digests(names)) == LACKS_MAX
    assert all(lacks(VmStatus(lacks=digests(names)), name) for name in names)


def test_an_older_daemon_says_it_in_a_notice():
    status = VmStatus(notices=(Notice("a", f"{LACKS}/srv/a.iso"), Notice("b", "its CPU model is the host's")))
    assert [lacks(status, name) for name in "abc"] == [True, False, False]


def recovering(*vms, free_on_three=2000):
    """Node 2 has most memory, and lacks something for all of the VMs."""
    holder = Holder(free_mib=-1)
    holder.stocks[TWO] = holder.ready(free_mib=9000, lacks=digests(vm.name for vm in vms))
    holder.stocks[THREE] = holder.ready(free_mib=free_on_three)
    put(holder, *vms)
    holder.feed(Tick())
    return holder


@pytest.mark.parametrize("wanted", Wanted)
def test_a_recovery_prefers_a_node_that_lacks_nothing(wanted):
    assert granted(recovering(managed_vm("a", NOBODY, wanted=wanted))) == [("a", THREE)]


def test_a_node_that_lacks_something_gets_what_fits_nowhere_else():
    holder = recovering(managed_vm("a", NOBODY), managed_vm("b", NOBODY), free_on_three=600)
    assert granted(holder) == [("a", THREE), ("b", TWO)]


def test_a_node_that_lacks_something_is_tried_when_the_others_have_failed():
    holder = recovering(managed_vm("a", NOBODY))
    report(holder, THREE, "a", Seen.FAILED)
    assert granted(holder) == [("a", THREE), ("a", TWO)]


def test_a_recovery_waits_for_a_busy_node_rather_than_use_the_last_resort():
    vms = [managed_vm(f"vm{number}", NOBODY, 10) for number in range(STARTS_AT_ONCE + 1)]
    holder = recovering(*vms)
    assert [node for _, node in granted(holder)] == [THREE] * STARTS_AT_ONCE
    report(holder, THREE, "vm0", Seen.RUNNING)
    assert granted(holder)[STARTS_AT_ONCE:] == [(vms[-1].name, THREE)]


def test_the_replicas_that_open_an_inventory_share_a_node_with_every_majority():
    for all_votes, replica_votes in product(range(1, 10), repeat=2):
        least = next(votes for votes in range(10) if 2 * (all_votes - votes) <= all_votes)
        assert votes_to_open(all_votes, replica_votes) == (least if replica_votes >= least else 0)
