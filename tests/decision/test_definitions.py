"""M7: the inventory follows the owner's definition. And a start that fails is tried again."""

from __future__ import annotations

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.operator_requests import ChangeKind
from coroctl.decision.vms.actions import Alarm, Command, EndAlarm, RaiseAlarm, ReadDomain, VmCommand
from coroctl.decision.vms.events import DomainRead, Done, Failed, Hypervisor, HypervisorGone, Tick, VmRequest
from coroctl.decision.vms.types import NOTHING, Domain, ManagedVm, Notice, Position, Report, Seen, Wanted
from coroctl.model import NodeId
from tests.decision.build_estate import ME, TERM, THREE, TWO, Holder, managed_vm

UUID = "uuid of a"


def known(one: Holder) -> ManagedVm:
    return one.vm_state.replica.inventory.vms["a"]


def says(one: Holder, node: NodeId, *reports: Report) -> None:
    one.stocks[node] = one.stocks[node]._replace(reports=reports)
    one.feed(Tick())


def answers(one: Holder, xml: str) -> None:
    (reading,) = one.of(ReadDomain)
    one.feed(DomainRead(reading.number, Domain("a", UUID, Seen.OFF), xml, 1024))


def commands(one: Holder) -> list[VmCommand]:
    return [each.command for each in one.of(Command)]


def test_a_changed_definition_is_stored_and_the_vm_is_still_wanted_to_run() -> None:
    one = Holder(managed_vm("a", TWO))
    says(one, TWO, Report("a", known(one).grant, Seen.RUNNING, redefined=True))
    answers(one, "new")
    assert (known(one).xml, known(one).memory_mib, known(one).node) == ("new", 1024, TWO)
    assert known(one).wanted is Wanted.RUNNING


def test_a_wrong_size_is_corrected_although_the_xml_is_current() -> None:
    """Release 0.3.0 has stored such rows."""
    holder = Holder(managed_vm("a", ME))
    holder.feed(Hypervisor((Domain("a", UUID, Seen.RUNNING, memory_mib=1024),), holder.free_mib))
    answers(holder, known(holder).xml)
    assert known(holder).memory_mib == 1024
    holder.passes(2)
    assert holder.of(ReadDomain) == []


def test_a_move_does_not_wait_for_the_size_which_an_earlier_master_never_stores() -> None:
    holder = Holder(managed_vm("a", ME))
    holder.feed(Hypervisor((Domain("a", UUID, Seen.RUNNING, memory_mib=1024),), holder.free_mib))
    holder.feed(VmRequest("move", ChangeKind.VM_MOVE, "a", TWO, ME, cold=True))
    assert commands(holder) == [VmCommand.STOP]


def test_the_size_alone_does_not_renew_the_grant_of_an_undefined_vm() -> None:
    holder = Holder(managed_vm("a", ME))
    holder.feed(Hypervisor((Domain("a", UUID, Seen.RUNNING, transient=True, memory_mib=1024),), holder.free_mib))
    assert holder.of(ReadDomain) == []


def test_a_reading_that_fails_is_repeated_and_the_vm_is_not_taken_meanwhile() -> None:
    one = Holder(managed_vm("a", TWO, to=THREE))
    says(one, TWO, Report("a", known(one).grant, Seen.OFF, given_up=True, redefined=True))
    (reading,) = one.of(ReadDomain)
    one.feed(Failed(reading.number, "no answer"))
    assert (one.of(ReadDomain), known(one).node) == ([], TWO)
    one.passes(1.1)
    answers(one, "new")
    assert (known(one).xml, known(one).node) == ("new", THREE)


def test_a_vm_is_not_taken_on_a_word_that_was_withdrawn_during_the_reading() -> None:
    """The owner's daemon was restarted, and does not remember that it gave the VM up."""
    one = Holder(managed_vm("a", TWO, to=THREE))
    says(one, TWO, Report("a", known(one).grant, Seen.OFF, given_up=True, redefined=True))
    says(one, TWO)
    answers(one, "new")
    assert (known(one).xml, known(one).node) == ("new", TWO)


def test_a_late_reading_from_a_former_owner_is_dropped() -> None:
    one = Holder(managed_vm("a", TWO, to=THREE))
    says(one, TWO, Report("a", known(one).grant, Seen.RUNNING, redefined=True))
    says(one, TWO, Report("a", known(one).grant, Seen.OFF, given_up=True))
    answers(one, "late")
    assert (known(one).xml, known(one).node) == ("", THREE)


def test_a_definition_that_is_not_stored_is_an_alarm_until_it_is() -> None:
    one = Holder(managed_vm("a", ME))
    one.feed(Hypervisor((Domain("a", UUID, Seen.RUNNING, definition="new"),), one.free_mib))
    one.passes(31)
    assert [each.alarm for each in one.of(RaiseAlarm)] == [Alarm.NOT_STORED]
    answers(one, "new")
    assert one.of(EndAlarm) == [EndAlarm(Alarm.NOT_STORED, "a")]


def test_a_definition_that_was_here_before_the_grant_is_removed_and_not_stored() -> None:
    one = Holder(managed_vm("a", TWO, seen=Seen.OFF, wanted=Wanted.OFF))
    one.feed(HypervisorGone())
    replica = one.vm_state.replica
    granted = replica.inventory._replace(vms={"a": known(one)._replace(node=ME)})
    one.vm_state = one.vm_state._replace(replica=replica._replace(inventory=granted))
    one.feed(Tick())
    one.feed(Hypervisor((Domain("a", UUID, Seen.OFF, definition="old"),), one.free_mib))
    (removal,) = one.of(Command)
    assert (removal.command, one.of(ReadDomain)) == (VmCommand.UNDEFINE, [])
    one.feed(Hypervisor((), one.free_mib))
    one.feed(Done(removal.number))
    assert commands(one) == [VmCommand.DEFINE]


def test_the_last_owner_gets_a_vm_back_only_when_it_knows_that_it_had_lost_it() -> None:
    one = Holder(managed_vm("a", TWO, to=THREE, memory_mib=100_000), nodes=(TWO,))
    one.stocks[TWO] = one.ready(obeys=Position(TERM, 1), free_mib=200_000)
    says(one, TWO, Report("a", known(one).grant, Seen.OFF, given_up=True))
    one.passes(15)
    assert known(one).node == NOBODY
    one.stocks[TWO] = one.ready(free_mib=200_000)
    one.feed(Tick())
    assert known(one).node == TWO


def test_pauses_between_starts_grow_and_never_end() -> None:
    one = Holder(managed_vm("a", TWO, memory_mib=100_000), nodes=(TWO,))
    one.stocks[TWO] = one.ready(free_mib=200_000)
    pauses = []
    for _ in range(27):
        says(one, TWO, Report("a", known(one).grant, Seen.FAILED, given_up=True, why="locked"))
        (notice,) = one.vm_state.vm_status.notices
        pauses.append(notice.retry_s - 1_700_000_000)
        assert notice == Notice("a", "its start failed on node 2: locked", unplaced=True, retry_s=notice.retry_s)
        one.passes(pauses[-1] - 0.1)
        assert known(one).node == NOBODY
        one.passes(0.2)
        assert (known(one).node, known(one).tried) == (TWO, (TWO,))
    assert pauses == [2, 4, *[8] * 20, 30, 60, 120, 300, 300]
    assert (len(one.of(RaiseAlarm)), one.of(EndAlarm)) == (1, [])
    says(one, TWO, Report("a", known(one).grant, Seen.RUNNING))
    assert (one.of(EndAlarm), one.vm_state.vm_status.notices) == ([EndAlarm(Alarm.NOT_PLACED, "a")], ())


def test_the_alarm_says_why_a_start_failed_while_the_node_still_removes_the_definition() -> None:
    one = Holder(managed_vm("a", TWO, memory_mib=100_000), nodes=(TWO,))
    one.stocks[TWO] = one.ready(obeys=NOTHING, free_mib=200_000)
    says(one, TWO, Report("a", known(one).grant, Seen.FAILED, given_up=True, why="no disk"))
    assert one.of(RaiseAlarm) == [RaiseAlarm(Alarm.NOT_PLACED, "a", "its start failed on node 2: no disk")]
    one.passes(10)
    assert [each.text for each in one.vm_state.vm_status.notices] == ["no node has 100000 MiB free"]
    one.stocks[TWO] = one.ready(free_mib=200_000)
    one.feed(Tick())
    assert known(one).node == TWO
