"""What a node keeps on its disk about a VM that was undefined."""

from __future__ import annotations

from coroctl.decision.vms.actions import Command, RememberedVms, VmCommand
from coroctl.decision.vms.core import Start, boot
from coroctl.decision.vms.events import Hypervisor
from coroctl.decision.vms.node import remembered
from tests.decision.build_estate import ME, Holder, managed_vm


def restart(holder: Holder, notes: RememberedVms) -> list[VmCommand]:
    """Restart the daemon with these notes, on a host that has no VM. Return the commands that it gives."""
    holder.actions.clear()
    holder.stocks.clear()
    holder.vm_state = boot(Start(ME, holder.vm_state.replica.inventory, notes))
    holder.feed(Hypervisor((), 1000))
    holder.passes(1)
    return [action.command for action in holder.of(Command)]


def undefine(name: str) -> Holder:
    holder = Holder(managed_vm(name, ME))
    holder.feed(Hypervisor((), 1000))
    return holder


def test_the_note_outlasts_a_restart():
    holder = undefine("web 1.example")
    assert restart(holder, holder.vm_state.local.stored) == []


def test_a_host_without_the_note_defines_its_vm_again():
    assert restart(undefine("web"), RememberedVms(frozenset({"web"}))) == [VmCommand.START]


def test_the_note_is_neither_a_name_nor_a_renamed_vm():
    notes = undefine("web").vm_state.local.stored
    assert list(remembered.read_undefined(notes)) == ["web"]
    assert (remembered.names(notes), remembered.uuids(notes)) == ({"web"}, {})


def test_a_damaged_note_is_ignored():
    assert remembered.read_undefined(RememberedVms(frozenset({"/web/uuid/1/x/3", "/web"}))) == {}
