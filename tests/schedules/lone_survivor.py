"""Does to a simulated node what `coroctl serve-alone` does, with the product's functions for state and inventory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.config import survivor
from coroctl.decision.lease_types import Identity
from coroctl.decision.settings import Member
from coroctl.model import NodeId

if TYPE_CHECKING:
    from tests.simulator import Cluster
    from tests.simulator.fault_types import Fault
    from tests.simulator.node import Node


def serve_alone(cluster: Cluster, fault: Fault) -> None:
    """Carry out the three steps, or only so many as the fault says, and start the daemon again."""
    sim_node, steps = cluster.sim_nodes[NodeId(fault.node)], int(fault.extra[0]) if fault.extra else 3
    before = cluster.files[sim_node.loaded].settings
    if len(before.members) > 1:
        settings = before._replace(
            identity=Identity(before.identity.version + survivor.LEAD, ""),
            members=(Member(sim_node.node, 10, replica=bool(before.replicas)),),
            replica_sync=before.replica_sync and 0,
        )
        cluster.reload(sim_node, cluster.write_by_hand(sim_node, settings, "alone"))
    sim_node.kill()
    disk, kept = sim_node.disk, sim_node.vm_core.kept
    assert disk.record is not None
    if steps >= 2 and disk.record.decided.identity != sim_node.loaded:
        disk.record = survivor.state_alone(disk.record, cluster.files[sim_node.loaded].settings)
        accept_losses(cluster, sim_node)
    if steps >= 3:
        disk.staged = disk.record.decided
        sim_node.vm_core.kept = kept._replace(inventory=survivor.inventory_alone(kept.inventory, sim_node.node, 0))
    sim_node.start()


def accept_losses(cluster: Cluster, sim_node: Node) -> None:
    """Tell the checkers that the operator has given up what only the other nodes have."""
    cluster.checker.serves_alone(sim_node)
    cluster.checker.vms.good.clear()
    if cluster.database is not None:
        lost = frozenset(cluster.sim_nodes) - {sim_node.node}
        cluster.losses.update({f"alone-{node}": node for node in lost})
        cluster.database.give_up(sim_node, lost)
