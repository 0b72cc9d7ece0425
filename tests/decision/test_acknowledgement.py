"""I5 on the holder: which replicas count towards an acknowledgement."""

from __future__ import annotations

from coroctl.decision.vms.events import Tick
from coroctl.decision.vms.types import INCARNATION_STEP, NOTHING, Position
from tests.decision.build_estate import ME, TERM, TWO, Holder


class RestartedHolder(Holder):
    def facts(self):
        return super().facts()._replace(replicas=frozenset({ME, TWO}), resumed_by=3)


def test_a_replica_from_an_earlier_opening_of_the_epoch_acknowledges_nothing():
    holder = RestartedHolder()
    holder.stocks[TWO] = holder.ready(position=Position(TERM, 2 * INCARNATION_STEP + 5))
    holder.feed(Tick())
    assert holder.vm_state.vm_status.acknowledged == NOTHING
    head = holder.vm_state.vm_status.head
    holder.stocks[TWO] = holder.ready(position=head)
    holder.feed(Tick())
    assert holder.vm_state.vm_status.acknowledged == head
