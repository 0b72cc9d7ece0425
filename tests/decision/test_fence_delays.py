"""When a fence agent is not called yet: a node may be booting, or a former master may still be cleaning up."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import MessageId
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.settings import SECOND
from coroctl.decision.vms.actions import Fence
from coroctl.decision.vms.events import VmRequest
from coroctl.decision.vms.master.dead_nodes import BOOTING
from coroctl.decision.vms.node.watchdog import may_feed
from tests.decision.build_estate import LIFE, ME, THREE, TWO, Holder, managed_vm

if TYPE_CHECKING:
    from coroctl.decision.vms.facts import Facts
    from coroctl.model import NodeId


class Waiting(Holder):
    """A holder that knows when quorum returned, and may wait for former holders."""

    quorum_since = 0
    unreleased: frozenset[NodeId] = frozenset()

    def facts(self) -> Facts:
        facts = super().facts()
        return facts._replace(quorum_since=self.quorum_since, unreleased=self.unreleased, service_stop_us=30 * SECOND)


def after_an_outage() -> Waiting:
    """Node 2 has a VM, and is missing when quorum returns."""
    holder = Waiting(managed_vm("a", TWO))
    holder.silent.add(TWO)
    holder.quorum_since = holder.now
    return holder


def test_a_node_that_is_missing_when_quorum_returns_gets_a_minute() -> None:
    holder = after_an_outage()
    holder.passes(59)
    assert not holder.of(Fence)
    assert [wait.why for wait in holder.vm_state.vm_status.waits] == [BOOTING]
    holder.passes(1.1)
    assert [one.node for one in holder.of(Fence)] == [TWO]


def test_a_node_that_fails_after_quorum_has_returned_gets_none() -> None:
    holder = after_an_outage()
    holder.silent.clear()
    holder.passes(2)
    holder.silence(TWO)
    holder.passes(2.3)
    assert [one.node for one in holder.of(Fence)] == [TWO]


def test_an_operator_can_end_that_minute() -> None:
    holder = after_an_outage()
    holder.passes(5)
    holder.feed(VmRequest("r1", ChangeKind.CONFIRM_DEAD, "", TWO, ME, "ann"))
    assert [one.node for one in holder.failed()] == [TWO]


def test_the_time_for_a_clean_up_begins_when_the_former_master_is_heard_again() -> None:
    holder = after_an_outage()
    holder.unreleased = frozenset({TWO})
    holder.passes(50)
    holder.silent.clear()
    holder.passes(59)
    assert not holder.of(Fence)
    holder.passes(2.1)
    assert [one.node for one in holder.of(Fence)] == [TWO]


def test_restarts_of_its_daemon_gain_a_former_master_no_time() -> None:
    holder = Waiting()
    holder.unreleased = frozenset({TWO})
    holder.silence(TWO)
    for life in range(1, 14):
        assert not holder.of(Fence)
        holder.known[THREE] = {TWO: MessageId(LIFE + (life << 20), 5)}
        holder.passes(4.9)
    assert [one.node for one in holder.of(Fence)] == [TWO]


def test_a_daemon_that_has_never_heard_a_majority_does_not_feed_its_watchdog() -> None:
    holder = Holder(managed_vm("a", ME))
    assert not may_feed(holder.vm_state, holder.facts()._replace(nodes={}))
