"""D1 with `cuts = storage`: a closed port frees disks and VMs, and never ends a wait under `takeover_waits: fence`."""

import pytest

from coroctl.decision.settings import SECOND
from coroctl.decision.vms.actions import STILL_HEARD, TAKEOVER_WAITS, Fence, Silenced
from coroctl.decision.vms.events import Fenced
from tests.decision.build_estate import TWO, managed_vm
from tests.decision.test_fence_delays import Waiting


class Master(Waiting):
    takeover_waits = False

    def facts(self):
        return super().facts()._replace(takeover_waits=self.takeover_waits)


def call_for_node_2(*, was_master, takeover_waits):
    holder = Master(managed_vm("a", TWO))
    holder.takeover_waits, holder.unreleased = takeover_waits, frozenset({TWO} if was_master else ())
    holder.silence(TWO)
    holder.passes(2.3)
    [call] = holder.of(Fence)
    return holder, call


def reports_off(holder, call, *, storage):
    """Return who has lost its VMs, and who is no longer waited for."""
    holder.feed(Fenced(call.number, off=True, asked_at=holder.now, on=False, why="", storage=storage), SECOND)
    return [one.node for one in holder.failed()], [one.node for one in holder.of(Silenced)]


@pytest.mark.parametrize("takeover_waits", [False, True])
def test_it_frees_the_vms_of_a_standby(takeover_waits):
    holder, call = call_for_node_2(was_master=False, takeover_waits=takeover_waits)
    assert not call.needs_power
    assert reports_off(holder, call, storage=True) == ([TWO], [])


def test_it_frees_the_shared_disk_of_a_former_master():
    holder, call = call_for_node_2(was_master=True, takeover_waits=False)
    assert not call.needs_power
    assert reports_off(holder, call, storage=True) == ([TWO], [TWO])


@pytest.mark.parametrize(("storage", "freed"), [(True, []), (False, [TWO])])
def test_takeover_waits_for_a_loss_of_power(storage, freed):
    holder, call = call_for_node_2(was_master=True, takeover_waits=True)
    assert call.needs_power == TAKEOVER_WAITS
    assert reports_off(holder, call, storage=storage) == (freed, freed)


def test_also_if_that_is_set_during_the_call():
    holder, call = call_for_node_2(was_master=True, takeover_waits=False)
    holder.takeover_waits = True
    assert reports_off(holder, call, storage=True) == ([], [])
    assert [TAKEOVER_WAITS in wait.why for wait in holder.vm_state.vm_status.waits] == [True]


def test_a_former_master_that_is_heard_keeps_its_port():
    holder = Master(managed_vm("a", TWO))
    holder.unreleased = frozenset({TWO})
    holder.passes(62)
    assert [call.needs_power for call in holder.of(Fence)] == [STILL_HEARD]
