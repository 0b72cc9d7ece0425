"""What nodes tell about single VMs, as alarms."""

from __future__ import annotations

import pytest

from coroctl.analysis.alarms import alarms
from coroctl.decision.vms.types import LACKS, NOTICES_MAX, OWNER_LACKS, REPLACED, WHY_MAX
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
        ("machines.warning", "db on n2: it is paused", "remove the cause on n2, and the warning ends by itself")
    ]


def advice(*notices: VmNotice) -> str:
    snapshot = WELL._replace(vm_summary=VmSummary(3, (), (), (), notices=notices, should_run=3))
    return alarms(snapshot, 1000.0)[0].todo


@pytest.mark.parametrize("lacks", [LACKS, OWNER_LACKS])
def test_what_a_node_lacks_is_to_be_provided(lacks: str) -> None:
    assert advice(VmNotice("db", TWO, f"{lacks}disk /a.img")) == (
        "provide what is missing on n2, or keep the VM's files on shared storage"
    )


def test_the_list_on_the_node_is_advised_only_if_it_may_say_more() -> None:
    more = "; coroctl vms on n2 lists all its warnings in full"
    assert advice(VmNotice("db", TWO, "x" * WHY_MAX)).endswith(more)
    assert advice(*(VmNotice(f"vm{number}", TWO, "it is paused") for number in range(NOTICES_MAX))).endswith(more)
    assert "coroctl vms" not in advice(VmNotice("db", NodeId(WELL.local or 0), "x" * WHY_MAX))


def test_a_rebuilt_vm_is_to_be_adopted() -> None:
    assert advice(VmNotice("my db", TWO, REPLACED)).endswith("run coroctl vm adopt 'my db' n2")
