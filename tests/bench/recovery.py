"""What recovery costs the master's core: 5,000 machines without an owner are given to 32 nodes, and all start.

Pure: no cluster, no clock but the one that measures. Each round every node reports the starts that it was given.
"""

from __future__ import annotations

import sys
import time

from coroctl.decision.lease_types import NOBODY
from coroctl.decision.vms.events import Tick
from coroctl.decision.vms.types import REPORTS_MAX, ManagedVm, Report, Seen
from coroctl.model import NodeId
from tests.decision.build_estate import ME, Holder, managed_vm

MACHINES, NODES = 5000, 32
MEMORY_MIB = 1024


def table() -> list[tuple[str, str, str, str]]:
    """Return the rows that `tests.bench` prints."""
    total_s, longest_s, steps = place()
    return [
        (
            f"placing {MACHINES} machines of failed nodes on {NODES} nodes, core time",
            f"{total_s:.2f} s in {steps} steps",
            f"longest step {longest_s * 1e3:.0f} ms",
            "",
        )
    ]


def place(vms: int = MACHINES, nodes: int = NODES) -> tuple[float, float, int]:
    """Seconds in all, in the longest step, and the number of steps, until all of them run."""
    others = tuple(NodeId(number) for number in range(2, nodes + 1))
    room_mib = (vms // nodes + 1) * MEMORY_MIB * 2
    queue = (managed_vm(f"vm{number:05}", NOBODY, MEMORY_MIB) for number in range(vms))
    holder = Holder(*queue, nodes=others, free_mib=room_mib)
    took = []
    while not all_run(holder):
        report(holder)
        holder.hear()
        begin = time.perf_counter()
        holder.feed(Tick())
        took.append(time.perf_counter() - begin)
    return sum(took), max(took), len(took)


def all_run(holder: Holder) -> bool:
    """This node's own ones count when they are given to it: it has no hypervisor that would start them."""
    return all(vm.node and (vm.seen is Seen.RUNNING or vm.node == ME) for vm in owned(holder))


def owned(holder: Holder) -> list[ManagedVm]:
    return list(holder.vm_state.replica.inventory.vms.values())


def report(holder: Holder) -> None:
    """Every node has started what it was given, and shows the memory that this takes."""
    reports: dict[NodeId, list[Report]] = {node: [] for node in holder.stocks}
    used = dict.fromkeys(holder.stocks, 0)
    for vm in owned(holder):
        if vm.node in reports:
            used[vm.node] += vm.memory_mib
            if vm.seen is not Seen.RUNNING and len(reports[vm.node]) < REPORTS_MAX:
                reports[vm.node].append(Report(vm.name, vm.grant, Seen.RUNNING))
    for node, said in reports.items():
        holder.stocks[node] = holder.ready(reports=tuple(said), free_mib=holder.free_mib - used[node])


if __name__ == "__main__":
    print(table())
    sys.exit(0)
