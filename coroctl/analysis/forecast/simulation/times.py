"""The durations that no rule determines, and how to find the usual ones in a cluster's event log."""

from __future__ import annotations

from collections import defaultdict
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.actions import Step
from coroctl.decision.vms.actions import VmCommand
from coroctl.decision.vms.master.placement import KEPT_OFF
from coroctl.sim.clock import SECOND
from coroctl.sim.world import hypervisor, services, vm_core

if TYPE_CHECKING:
    from collections.abc import Iterable

    from coroctl.analysis.history.values import Record

LONGEST_S = 600
RECENT = 9
"""A duration is the median of so many measurements, since a single one varies with the load of its moment."""
_STEPS = {Step.START_SERVICE.value: "start", Step.CHECK_PORTS.value: "ports", Step.STOP_SERVICE.value: "stop"}
_ENDS = {"fenced": "fencing", "machine-started": "machine-granted"}
"""The events that end a duration, and those that begin it."""
_INTERRUPTIONS = ("machine-wanted-off", "machine-wanted-running", "machine-ended", "machine-crashed")
"""The start that follows one of these is not the one for which the VM was granted."""


class Times(NamedTuple):
    """Seconds, as they were recently measured; None if they never were."""

    start: float | None = None
    """Starting the service's units."""
    ports: float | None = None
    """From then until its ports accept connections."""
    stop: float | None = None
    fence: float | None = None
    vm_start: float | None = None

    def us(self, field: str) -> int:
        """Return a duration in microseconds; the simulator's own if it was never measured."""
        seconds = getattr(self, field)
        return _DEFAULT_US[field] if seconds is None else round(seconds * SECOND)


_DEFAULT_US = {
    "start": services.DURATIONS[Step.START_SERVICE],
    "ports": services.DURATIONS[Step.CHECK_PORTS],
    "stop": services.DURATIONS[Step.STOP_SERVICE],
    "fence": vm_core.SAID_US,
    "vm_start": hypervisor.DURATIONS[VmCommand.START],
}


def measured(records: Iterable[Record]) -> Times:
    """Return the usual durations in the records, which are sorted by time."""
    found: dict[str, list[float]] = defaultdict(list)
    begun: dict[tuple[str, str], Record] = {}
    for record in records:
        about = record.text("machine") or record.text("of")
        took_ms = record.details.get("took_ms")
        if record.event == "step" and record.text("step") in _STEPS and isinstance(took_ms, int | float):
            found[_STEPS[record.text("step")]].append(took_ms / 1000)
        elif record.event in _INTERRUPTIONS or record.text("text") == KEPT_OFF:
            begun.pop(("machine-granted", about), None)
        elif record.event in _ENDS.values():
            begun[record.event, about] = record
        elif (first := begun.pop((_ENDS.get(record.event, ""), about), None)) is not None:
            found["fence" if record.event == "fenced" else "vm_start"].append(record.at - first.at)
    # Two nodes' clocks may differ, and a VM that was migrated is started much later than it was granted.
    plausible = {name: [one for one in seconds if 0 <= one <= LONGEST_S] for name, seconds in found.items()}
    return Times(**{name: median(seconds[-RECENT:]) for name, seconds in plausible.items() if seconds})
