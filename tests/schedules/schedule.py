"""Runs, judges and shrinks schedules: a cluster and its faults. `random_schedule` draws a schedule from a seed.

Faults begin within the first 36 virtual seconds, and all have ended by 40, but for those of a minority that stays
broken. 15 s after all the other nodes are up there must be a master, and 5 s later nothing may move any more.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from coroctl.conf.rules.corolistener import slack_ms
from coroctl.decision.lease_types import Identity
from coroctl.decision.mutation_flags import NO_MUTATION, MutationFlags
from coroctl.decision.settings import Fencing, Settings
from coroctl.decision.vms.mutation_flags import NO_MUTATION as NO_VM_MUTATION
from coroctl.decision.vms.mutation_flags import MutationFlags as VmMutationFlags
from coroctl.sim.clock import MS, SECOND
from coroctl.sim.kernel import SWEEP_US
from tests.schedules.ending import SERVES_US, UP_US
from tests.schedules.faults import inject
from tests.simulator import Cluster
from tests.simulator.fault_types import Fault, Kind
from tests.simulator.health import candidates, is_up, leave_broken

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from tests.simulator.checker import Violation

T = TypeVar("T")

ALL_OVER = 40 * SECOND
CALM_US = 5 * SECOND


class Schedule(NamedTuple):
    """A cluster and its faults. Equal schedules run equally."""

    seed: int
    nodes: int
    lease_ms: int
    heartbeat_ms: int
    faults: tuple[Fault, ...]
    failback: bool = False
    check_liveness: bool = True
    nftables: bool = True
    replicas: int = 0
    """How many nodes have `replication: on`; with any, nodes have VMs."""
    fencing: Fencing = Fencing.NONE
    takeover_waits: bool = False
    shared_disk: tuple[int, ...] = ()
    """The nodes whose service mounts the shared block device."""
    watchdog_s: int = 0
    migrates: bool = False
    """Whether VMs move by live migration."""
    replica_sync: int | None = None
    """If set, the replicas have a database in place of VMs, and so many standbys have each commit."""
    lasting: tuple[tuple[int, str], ...] = ()
    """Faults that are not repaired in the end, as far as they leave a healthy majority (health.py)."""
    witness: bool = False
    """Whether node 1 is a witness."""
    vms: bool = False
    """Whether there are VMs beside the database."""
    service_first: bool = False
    cuts_storage: bool = False
    """Whether the fence agents close storage ports instead of cutting the power."""

    def __str__(self) -> str:
        """Return the commands of a scenario."""
        head = f"cluster nodes={self.nodes} lease={self.lease_ms} heartbeat={self.heartbeat_ms} seed={self.seed}"
        words = [head, *([] if self.nftables else ["nftables=none"])]
        words += ["failback=on failback_delay=5"] if self.failback else []
        words += [] if self.fencing is Fencing.NONE else ["stopped=recover"]
        words += [f"replicas={self.replicas}"] if self.replicas else []
        words += [f"fencing={self.fencing.value} watchdog={self.watchdog_s}"] if self.fencing.value != "none" else []
        words += [] if self.replica_sync is None else [f"sync={self.replica_sync}"]
        words += ["takeover_waits=fence"] if self.takeover_waits else []
        words += [f"shared_disk={','.join(map(str, self.shared_disk))}"] if self.shared_disk else []
        words += ["cuts=storage"] if self.cuts_storage else []
        words += ["witness=1"] if self.witness else []
        words += ["vms=1"] if self.vms else []
        words += ["order=service-first"] if self.service_first else []
        words += ["migration=on"] if self.migrates else []
        repair = Fault(ALL_OVER, Kind.REPAIR, extra=tuple(f"{node}:{fault_name}" for node, fault_name in self.lasting))
        return "\n".join([" ".join(words), *map(str, (*self.faults, repair))])


class Result(NamedTuple):
    """The outcome of a schedule."""

    violations: tuple[Violation, ...]
    steps: int
    leases: int
    lasted_us: int
    expected: bool
    """Whether a node could be master in the end, so that there had to be one."""


def run(
    schedule: Schedule,
    mutation_flags: MutationFlags = NO_MUTATION,
    *,
    keep_events: bool = False,
    vm_mutation_flags: VmMutationFlags = NO_VM_MUTATION,
) -> tuple[Result, Cluster]:
    """Run a schedule from power-on to the end. Return its result and the cluster."""
    cluster = cluster_of(schedule, mutation_flags, keep_events=keep_events, vm_mutation_flags=vm_mutation_flags)
    cluster.run(ALL_OVER)
    leave_broken(cluster, schedule.lasting)
    cluster.repair()
    cluster.run_until(partial(is_up, cluster), UP_US)
    cluster.run(SERVES_US)
    return judged(schedule, cluster)


def cluster_of(
    schedule: Schedule,
    mutation_flags: MutationFlags = NO_MUTATION,
    *,
    keep_events: bool = False,
    vm_mutation_flags: VmMutationFlags = NO_VM_MUTATION,
) -> Cluster:
    """Return the schedule's cluster, powered on, with its faults on the timeline."""
    settings = settings_of(schedule)
    cluster = Cluster(
        schedule.seed,
        schedule.nodes,
        settings,
        mutation_flags,
        keep_events=keep_events,
        nftables=schedule.nftables,
        replicas=schedule.replicas,
        witness=schedule.witness,
        hypervisors=schedule.vms or (schedule.replicas > 0 and schedule.replica_sync is None),
        vm_mutation_flags=vm_mutation_flags,
    )
    cluster.power.timeout_us = schedule.watchdog_s * SECOND
    if schedule.cuts_storage:
        cluster.power.cut_storage()
    for node, sim_node in cluster.sim_nodes.items():
        sim_node.services.shared_disk = node in schedule.shared_disk
    cluster.start()
    for fault in schedule.faults:
        inject(cluster, fault)
    return cluster


def judged(schedule: Schedule, cluster: Cluster) -> tuple[Result, Cluster]:
    """Check that there is a master, and that it stays. Return the result and the cluster."""
    checker, since = cluster.checker, cluster.timeline.now
    expected = bool(candidates(cluster))
    if schedule.check_liveness and expected:
        if checker.leases and checker.leases[-1][0] > since - 3 * SECOND - schedule.lease_ms * MS:
            # A hand-over that was put off (L13) is just under way, perhaps to a node whose kernel refuses.
            cluster.run(CALM_US)
        checker.serves()
        cluster.run(CALM_US)
        allowed = 12 + 6 * sum(weight(fault) for fault in schedule.faults)
        # With failback the role may return late: the next hand-over to the same node waits for 10 L (L13).
        calm_from = cluster.timeline.now if schedule.failback else since
        checker.finally_good(calm_from, allowed, 10 * schedule.lease_ms * MS)
    result = Result(tuple(checker.violations), cluster.steps, len(checker.leases), cluster.timeline.now, expected)
    return result, cluster


def settings_of(schedule: Schedule) -> Settings:
    """Return settings with the schedule's times, and the daemon's slack: for the ticket, the kernel and two clocks.

    Without nftables the address's lifetime takes the ticket's place: whole seconds, and the kernel's delay after them.
    """
    lease = schedule.lease_ms * MS
    late = SECOND + SWEEP_US[1]
    slack = slack_ms(schedule.lease_ms) * MS if schedule.nftables else 20 * MS + late + int(0.0101 * (lease + late))
    return Settings(
        Identity(1, ""),
        (),
        lease_us=lease,
        slack_us=slack,
        heartbeat_us=schedule.heartbeat_ms * MS,
        holdoff_us=lease + slack + SECOND,
        failback=schedule.failback,
        failback_delay_us=5 * SECOND,
        fencing=schedule.fencing,
        takeover_waits=schedule.takeover_waits,
        recover_stopped=schedule.fencing is not Fencing.NONE,
        migrates=schedule.migrates,
        replica_sync=schedule.replica_sync,
        service_first=schedule.service_first,
    )


def weight(fault: Fault) -> int:
    """Return how many changes of the lease a fault may cost."""
    return int(fault.extra[1]) if fault.kind is Kind.FLAP else 3 if fault.us > 5 * SECOND else 1


# Shrinking


def shrink(schedule: Schedule, fails: Callable[[Schedule], bool]) -> Schedule:
    """Return the schedule with the fewest faults that still fails."""
    for one in schedule.lasting:
        fewer = schedule._replace(lasting=tuple(other for other in schedule.lasting if other != one))
        if fails(fewer):
            schedule = fewer
    return schedule._replace(faults=fewest(schedule.faults, lambda some: fails(schedule._replace(faults=some))))


def fewest(parts: Sequence[T], fails: Callable[[tuple[T, ...]], bool], budget: int = 300) -> tuple[T, ...]:
    """Return the fewest parts that still fail, by delta debugging: ever shorter runs of them are removed in turn."""
    kept, size = tuple(parts), max(1, len(parts) // 2)
    while size and budget > 0:
        start = 0
        while start < len(kept) and budget > 0:
            budget -= 1
            rest = kept[:start] + kept[start + size :]
            if fails(rest):
                kept = rest
            else:
                start += size
        size //= 2
    return kept
