"""A move is followed until the VM has arrived, or the move is withdrawn."""

from __future__ import annotations

import pytest

from coroctl.analysis.vms import LastMove, VmList, VmView
from coroctl.changes import ChangeKind
from coroctl.control.operations import OperationRequest
from coroctl.control.vm_progress import VmProgress

AT_HOME = VmView("a", 2, "running", "running", 2, 512, None, (), None, live=False, stayed=None)
ASKED = AT_HOME._replace(moving_to=3)
RETURNED = AT_HOME._replace(last_move=LastMove(None, 2, "recovered", 1.0))


@pytest.mark.parametrize(
    ("rows", "failure"),
    [
        ([ASKED, AT_HOME], "a was not moved from node2: the move was cancelled"),
        ([AT_HOME], ""),
        ([ASKED], ""),
        ([ASKED, RETURNED], ""),
    ],
    ids=["cancelled", "not known here yet", "waiting", "back after a failed start"],
)
def test_a_cancelled_move_ends_the_wait(rows, failure):
    before = VmList((AT_HOME,), known=True, position="1.0")
    progress = VmProgress(OperationRequest(ChangeKind.VM_MOVE, 3, vm="a"), {2: "node2", 3: "node3"}, before, 60)
    for number, row in enumerate(rows, 1):
        progress.take(VmList((row,), known=True, position=f"1.{number}"))
    assert progress.failure() == failure
