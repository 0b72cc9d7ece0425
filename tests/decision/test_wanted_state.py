"""M10 to M12 in single steps: what the scenarios' logs do not show."""

from __future__ import annotations

import json

import pytest

from coroctl.daemon.inventory import json_rows
from coroctl.decision.lease_types import NOBODY
from coroctl.decision.operator_requests import ChangeKind, Verdict
from coroctl.decision.vms.actions import Answer, Command, Log, LogEvent, RaiseAlarm, VmCommand
from coroctl.decision.vms.events import Done, Failed, Hypervisor, Leaving, Tick, VmRequest
from coroctl.decision.vms.node.dormant import is_dormant
from coroctl.decision.vms.node.undefined_vms import UNDEFINED
from coroctl.decision.vms.types import Domain, Notice, Position, Report, Seen, Stop, Wanted
from tests.decision.build_estate import ME, THREE, TWO, Holder, managed_vm

UUID = "uuid of a"


def ask(holder, kind, name="a"):
    holder.feed(VmRequest(f"r{holder.now}", kind, name, NOBODY, ME, is_for_all=not name))


def show(holder, *domains):
    holder.feed(Hypervisor(domains, holder.free_mib))


def vm(holder, name="a"):
    return holder.vm_state.replica.inventory.vms[name]


def commands(holder):
    return [action.command for action in holder.of(Command)]


def test_a_stop_request_is_stored_under_a_key_that_earlier_releases_pass_on():
    stopping = managed_vm("a", TWO, wanted=Wanted.OFF, stop=Stop.REQUESTED_WITH_ALL)
    row = json.loads(json_rows.row(stopping))
    assert " ".join(row) == "name uuid xml node wanted seen seen_on priority memory_mib grant to tried live stayed"
    assert row["priority"] == 3
    assert json_rows.read_vm(json_rows.row(stopping)) == stopping


def test_a_report_from_before_the_request_does_not_end_it():
    holder = Holder(managed_vm("a", TWO))
    former_grant = vm(holder).grant
    ask(holder, ChangeKind.VM_STOP)
    holder.stocks[TWO] = holder.ready(reports=(Report("a", former_grant, Seen.OFF),))
    holder.feed(Tick())
    assert vm(holder).is_stopping
    holder.stocks[TWO] = holder.ready(reports=(Report("a", vm(holder).grant, Seen.OFF),))
    holder.feed(Tick())
    assert (vm(holder).stop, vm(holder).seen) == (Stop.DONE, Seen.OFF)
    assert not is_dormant(vm(holder))


def test_a_vm_that_still_runs_during_its_stop_does_not_become_wanted_again():
    holder = Holder(managed_vm("a", TWO, seen=Seen.PAUSED))
    ask(holder, ChangeKind.VM_STOP)
    holder.stocks[TWO] = holder.ready(reports=(Report("a", vm(holder).grant, Seen.RUNNING),))
    holder.feed(Tick())
    assert vm(holder).is_stopping


def test_a_vm_that_an_earlier_release_left_unprotected_becomes_wanted():
    holder = Holder(managed_vm("a", ME, wanted=Wanted.OFF))
    assert vm(holder).wanted is Wanted.RUNNING


def test_a_stop_leaves_a_dormant_vm_dormant():
    holder = Holder(managed_vm("a", TWO, wanted=Wanted.OFF, seen=Seen.OFF))
    ask(holder, ChangeKind.VM_STOP)
    ask(holder, ChangeKind.VM_STOP, "")
    ask(holder, ChangeKind.VM_START, "")
    assert [action.answer.verdict for action in holder.of(Answer)] == [Verdict.OK] * 3
    assert is_dormant(vm(holder))


def test_a_vm_that_is_stopped_by_name_after_all_is_not_started_with_all():
    holder = Holder(managed_vm("a", TWO), managed_vm("b", THREE))
    ask(holder, ChangeKind.VM_STOP, "")
    ask(holder, ChangeKind.VM_STOP, "a")
    ask(holder, ChangeKind.VM_START, "")
    assert (vm(holder, "a").wanted, vm(holder, "b").wanted) == (Wanted.OFF, Wanted.RUNNING)


def test_stopped_vms_without_an_owner_are_spread_and_need_no_free_memory():
    stopped = [managed_vm(name, NOBODY, 100_000, wanted=Wanted.OFF) for name in "abc"]
    holder = Holder(*stopped, free_mib=-1)
    holder.free_mib = 1000
    holder.stocks = {TWO: holder.ready(), THREE: holder.ready()}
    show(holder)
    assert sorted(holder.owners().values()) == [ME, TWO, THREE]


def test_a_stopped_vm_that_no_node_accepts_is_a_warning_and_is_forgotten_with_its_file():
    holder = Holder(managed_vm("a", NOBODY, wanted=Wanted.OFF), free_mib=-1)
    assert holder.vm_state.vm_status.notices == (Notice("a", "no node can accept VMs"),)
    assert not holder.vm_state.alarms
    ask(holder, ChangeKind.VM_FORGET)
    holder.passes(11)
    [action] = holder.of(Answer)
    assert action.answer.verdict is Verdict.OK
    assert action.answer.why == "no node is known to have it defined; its definition is saved in kept/a on node 1"


def test_a_renamed_vm_has_one_notice_and_gets_no_command():
    holder = Holder(managed_vm("a", ME))
    ask(holder, ChangeKind.VM_STOP)
    show(holder, Domain("a", UUID, Seen.OFF))
    holder.feed(Done(holder.of(Command)[0].number))
    show(holder)  # libvirt announces the end of the old name first
    show(holder, Domain("b", UUID, Seen.OFF))
    holder.passes(30)
    [notice] = holder.vm_state.vm_status.notices
    assert (notice.name, "under the name b" in notice.text) == ("a", True)
    assert commands(holder) == []
    assert holder.of(RaiseAlarm) == []


def test_a_vm_that_is_undefined_during_its_restart_is_not_given_to_another_node():
    holder = Holder(managed_vm("a", ME))
    show(holder, Domain("a", UUID, Seen.OFF))
    [start] = holder.of(Command)
    show(holder)
    holder.feed(Failed(start.number, "is not defined here"))
    holder.passes(30)
    assert holder.owners() == {"a": ME}
    assert commands(holder) == []
    assert holder.vm_state.vm_status.notices == (Notice("a", UNDEFINED),)
    assert not holder.vm_state.alarms
    assert holder.of(RaiseAlarm) == []


def test_vm_start_defines_a_running_vm_again_after_virsh_undefine():
    holder = Holder(managed_vm("a", ME))
    show(holder, Domain("a", UUID, Seen.RUNNING, transient=True))
    assert commands(holder) == []
    ask(holder, ChangeKind.VM_START)
    assert commands(holder) == [VmCommand.DEFINE]
    show(holder, Domain("a", UUID, Seen.RUNNING))
    assert holder.vm_state.vm_status.notices == ()


class Inquorate(Holder):
    is_suspended = False
    out_of_service = False

    def facts(self):
        return super().facts()._replace(suspended=self.is_suspended, out_of_service=self.out_of_service)


@pytest.mark.parametrize(
    ("is_leaving", "out_of_service", "live", "is_paused"),
    [
        (True, False, Position(0, 0), False),
        (False, False, Position(0, 0), True),
        (True, True, Position(0, 0), True),
        (True, False, Position(99, 1), True),
    ],
)
def test_only_the_pause_for_want_of_quorum_is_waived_in_a_shutdown(is_leaving, out_of_service, live, is_paused):
    holder = Inquorate(managed_vm("a", ME, live=live))
    if is_leaving:
        holder.feed(Leaving())
    holder.is_suspended = True
    holder.out_of_service = out_of_service
    holder.passes(2)
    assert (VmCommand.PAUSE in commands(holder)) == is_paused
    assert holder.vm_state.vm_status.running == 1  # D2, D3: the guest still counts.


def test_a_pause_does_not_wait_for_a_guest_that_is_being_shut_down():
    holder = Inquorate(managed_vm("a", ME))
    ask(holder, ChangeKind.VM_STOP)
    holder.is_suspended = True
    holder.feed(Tick())
    assert commands(holder) == [VmCommand.STOP, VmCommand.PAUSE]


@pytest.mark.parametrize("kind", [ChangeKind.VM_STOP, ChangeKind.VM_START])
def test_a_stop_or_a_start_clears_a_failed_migration(kind):
    holder = Holder(managed_vm("a", TWO, stayed="no route"))
    assert vm(holder).stayed
    ask(holder, kind)
    assert vm(holder).stayed == ""


def test_the_log_names_a_failed_command_once():
    holder = Holder(managed_vm("a", ME), nodes=())
    show(holder, Domain("a", UUID, Seen.OFF))
    holder.feed(Failed(holder.of(Command)[-1].number, "start a: no disk"))
    assert [line.detail for line in holder.of(Log) if line.event is LogEvent.COMMAND_FAILED] == ["start: no disk"]
