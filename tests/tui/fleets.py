"""Virtual machines in every state, and a node whose machines wait."""

from __future__ import annotations

from coroctl.analysis.vms import LastMove, VmList, VmView
from coroctl.model import Failure, NodeId, Outage, VmSummary, Wait
from coroctl.model.vms import Unmanaged, UnmanagedVm
from tests.alarms.build import NOW, ONE, THREE, TWO

FAILED = Failure(THREE, "fenced by its agent in 3.1 s", NOW - 60, 2)
LOST = Wait(THREE, "confirm-dead: no fencing is configured", None, "", by_hand=True)
OUTAGES = (Outage("down", 2, ("queue", "wiki")), Outage("paused", 1, ("mail",)))
VM_SUMMARY = VmSummary(7, (LOST,), (FAILED,), (), should_run=6, running=2, outages=OUTAGES)
RECOVERED = LastMove(None, TWO, "recovered", NOW - 56)
SANDBOX = UnmanagedVm("sandbox", TWO, "7b1e4a52-3c0d-4f6e-9a88-51d2c0f3e7aa", "running", 2048)
UNMANAGED = Unmanaged((SANDBOX,), unknown=(THREE,))
VM_LIST = VmList(
    (
        VmView("db", TWO, "running", "running", TWO, 4096, None, (), RECOVERED, live=False, stayed=""),
        VmView("mail", ONE, "running", "paused", ONE, 1024, None, (), None, live=False, stayed=""),
        VmView("old", None, "off", "off", ONE, 512, None, (), None, live=False, stayed=""),
        VmView(
            "queue",
            None,
            "running",
            "running",
            THREE,
            512,
            None,
            (),
            LastMove(THREE, None, FAILED.why, FAILED.at),
            live=False,
            stayed="",
        ),
        VmView("web", ONE, "running", "running", ONE, 2048, TWO, (), None, live=False, stayed=""),
        VmView("web2", TWO, "running", "off", NodeId(3), 2048, None, (), RECOVERED, live=False, stayed=""),
        VmView(
            "wiki",
            None,
            "running",
            "failed",
            TWO,
            256,
            None,
            (ONE, TWO),
            LastMove(TWO, None, "its start failed", NOW),
            live=False,
            stayed="",
        ),
    ),
    known=True,
)
