"""What nodes tell about single VMs, as alarms."""

from __future__ import annotations

from coroctl.analysis.alarms import alarms
from coroctl.model import NodeId, Trouble, VmNotice, VmSummary
from tests.alarms.test_alarms import WELL

TWO = NodeId(2)


def told(*notices: VmNotice, troubles: tuple[Trouble, ...] = ()) -> list[tuple[str, str, str]]:
    snapshot = WELL._replace(vm_summary=VmSummary(3, (), (), troubles, notices=notices, should_run=3))
    return [(one.code, one.text, one.todo.partition(";")[0]) for one in alarms(snapshot, 1000.0)]


def test_a_vm_that_cannot_be_started_is_one_alarm_with_the_reason_and_the_next_attempt() -> None:
    own = Trouble("no node could start a VM", "db", None, "NOT_PLACED")
    assert told(VmNotice("db", TWO, "its disk is locked", unplaced=True, retry_s=1007), troubles=(own,)) == [
        ("machines.not-placed", "no node could start db: its disk is locked", "the start is retried in 7 s")
    ]


def test_a_warning_names_the_vm_and_the_node() -> None:
    assert told(VmNotice("db", TWO, "it is paused")) == [
        ("machines.warning", "db on n2: it is paused", "run coroctl vms on n2, which lists all its warnings in full")
    ]
