"""The demo's faults and their repair. Each returns a sentence about what it has done, and works in any state."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.conf.maintenance_record import OFF
from coroctl.decision.actions import Alarm
from coroctl.demo.world import SERVICE, Fault

if TYPE_CHECKING:
    from coroctl.demo.world import DemoCluster
    from coroctl.sim.world.node import SimNode

_FAILURES = frozenset({Alarm.PROMOTION, Alarm.SERVICE, Alarm.HAS_FAILED})


def _victim(cluster: DemoCluster) -> SimNode | None:
    """Return the master, or else the first node that runs; None if only one does."""
    running = [sim_node for sim_node in cluster.everywhere() if sim_node.state is not None]
    if len(running) < 2:
        return None
    return cluster.holder() or running[0]


def power_off(cluster: DemoCluster) -> str:
    if (victim := _victim(cluster)) is None:
        return "the last node stays on: the console runs there"
    cluster.faults |= {Fault.POWER_CUT}
    victim.power_off()
    return f"node{victim.node} loses power"


def isolate(cluster: DemoCluster) -> str:
    """Cut the master off from all other nodes without notice: it must detect this itself."""
    if (victim := _victim(cluster)) is None:
        return "only one node runs, so there is nothing to split"
    cluster.faults |= {Fault.SPLIT}
    cluster.isolated_at.setdefault(victim.node, cluster.timeline.now)
    for other in cluster.sim_nodes.keys() - {victim.node}:
        cluster.network.cut(victim.node, other, on=True)
        cluster.network.cut(other, victim.node, on=True)
    cluster.corosync.changed()
    return f"a partition isolates node{victim.node}"


def ship_bad_release(cluster: DemoCluster) -> str:
    cluster.faults |= {Fault.BAD_RELEASE}
    for service in cluster.services.values():
        service.crash()
    return f"every node gets a bad release of {SERVICE}"


def repair(cluster: DemoCluster) -> str:
    """Switch every node on, reconnect the network, and roll the release back."""
    repaired = cluster.faults
    cluster.faults = frozenset()
    cluster.network.heal()
    cluster.isolated_at.clear()
    for sim_node in cluster.everywhere():
        sim_node.power_on()
    cluster.corosync.changed(graceful=True)
    if Fault.BAD_RELEASE in repaired:
        return "repaired; each failed node is promoted once, as a test"
    return "all faults are repaired" if repaired else "no fault is in force"


def tidy_up(cluster: DemoCluster) -> None:
    """Take an operator's next step after a repair, if one is left. A refused request is repeated by the next call."""
    for sim_node in cluster.everywhere():
        sim_node.power_on()  # A fence may have been under way.
    holder = cluster.holder()
    if holder is None or holder.state is None:
        return
    cluster.services[holder.node].request_pause(0)
    for member in holder.state.files.settings.members:
        state = cluster.sim_nodes[member.node].state
        if member.suspended:
            cluster.ask(holder.node, ChangeKind.RESUME, member.node)
        elif member.maintenance:
            cluster.ask(holder.node, ChangeKind.MARK, member.node, name=OFF)
        elif member.prio == 0:
            cluster.ask(holder.node, ChangeKind.PRIORITY, member.node, 1)
        elif member.node != holder.node and holder.state.role_change.serving and state and state.alarms & _FAILURES:
            # A node that has failed as master keeps its alarm until it has served again.
            cluster.ask(holder.node, ChangeKind.PROMOTE, member.node)
        else:
            continue
        return
