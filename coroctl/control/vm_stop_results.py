"""Find out whether the guests that a change has stopped were shut down cleanly.

The inventory records only that a VM is off. How its guest ended is in the events of the node on which it ran.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, NamedTuple

from coroctl.catalogue.events.former import upgraded
from coroctl.changes import ChangeKind
from coroctl.control.vm_progress import NAMED
from coroctl.words import agreeing, listed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from coroctl.analysis.history.values import Record
    from coroctl.analysis.vms import VmList
    from coroctl.control.operations import OperationRequest
    from coroctl.control.preflight import PreflightResult
    from coroctl.model import NodeId

CLOCK_SKEW_S = 300.0
"""A node's clock may be so far behind this one's. Beyond that, the end of its guests counts as unknown."""
_CAUSE_KEYS = {"machine-stopped": "cause", "machine-ended": "reason", "machine-crashed": "reason"}
"""The events about the end of a guest, each with the detail that has libvirt's reason."""
_ORDERLY = frozenset({"shutdown", "saved", "migrated"})


class StopResults(NamedTuple):
    """The names of the VMs that are not known to have shut down cleanly."""

    powered_off: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()


def describe(powered_off: Sequence[str], unknown: Sequence[str]) -> Iterator[str]:
    """Yield what the result of a change says about these VMs."""
    if powered_off:
        verb = agreeing(len(powered_off), "was", "were")
        yield f"{listed(powered_off)} {verb} POWERED OFF without a clean shutdown"
    if unknown:
        yield f"it is not known whether {listed(unknown, NAMED)} shut down cleanly"


def may_stop_guests(operation: OperationRequest, preflight: PreflightResult) -> bool:
    """Return True for a stop, and for a move that is not live."""
    is_cold_move = operation.action is ChangeKind.VM_MOVE and (operation.cold or preflight.interrupts)
    return is_cold_move or operation.action is ChangeKind.VM_STOP


def find_stopped(operation: OperationRequest, before: VmList, after: VmList | None) -> dict[str, NodeId]:
    """Return the VMs of the change that may have had a process and have lost it, each with the node that ran it."""
    now = {vm.name: vm for vm in (after.vms if after else ())}
    stopped = {}
    for vm in before.vms:
        is_concerned = operation.all_vms or vm.name == operation.vm
        if not is_concerned or vm.node is None or vm.seen in ("off", "failed"):
            continue
        latest = now.get(vm.name)
        if latest is None:
            stopped[vm.name] = vm.node
        elif latest.node != vm.node or latest.seen == "off":
            # A live migration is completed before the stop.
            stopped[vm.name] = (latest.node or vm.node) if vm.live else vm.node
    return stopped


def read_results(
    stopped: Mapping[str, NodeId], took_s: float, fetch_events: Callable[[dict[NodeId, float]], Iterable[Record]]
) -> StopResults:
    """Return how these guests have ended. `fetch_events` returns the events of each node from the given time on."""
    since = time.time() - took_s - CLOCK_SKEW_S
    last = _find_last_causes(fetch_events(dict.fromkeys(stopped.values(), since)))
    causes = {name: last.get((name, node), "unknown") for name, node in sorted(stopped.items())}
    return StopResults(
        powered_off=tuple(name for name, cause in causes.items() if cause != "unknown" and cause not in _ORDERLY),
        unknown=tuple(name for name, cause in causes.items() if cause == "unknown"),
    )


def _find_last_causes(records: Iterable[Record]) -> dict[tuple[str, NodeId], str]:
    """Return libvirt's reason for the last stop of each VM on each node, unless it was started there again."""
    causes: dict[tuple[str, NodeId], str] = {}
    for record in records:
        key = str(record.details.get("machine")), record.node
        if record.event == "machine-started":
            causes.pop(key, None)
        elif record.event in _CAUSE_KEYS:
            details = upgraded(record.event, record.level, record.details, "", "")
            if cause := details.get(_CAUSE_KEYS[record.event]):
                causes[key] = str(cause)
    return causes
