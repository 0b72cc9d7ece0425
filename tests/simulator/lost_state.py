"""Deletes or restores a node's state, and tells the checkers what lease.md and replication.md then no longer promise.

Nothing is excused while another voter remembers, unless the node cannot notice that its state is from a backup.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from coroctl.decision.lease_types import PersistentState
    from coroctl.model import NodeId
    from tests.simulator.cluster import Cluster
    from tests.simulator.node import Node


def replace_state(sim_node: Node, backup: PersistentState | None) -> None:
    """Replace the state file by a backup, or delete it together with the staged entry."""
    cluster, disk, lost = sim_node.cluster, sim_node.disk, sim_node.disk.record
    sim_node.forgot, disk.record = True, backup
    if backup is None:
        disk.staged = None
    if lost is None:
        return
    # Without /run, only a peer that remembers the node can tell that the state is old.
    is_unnoticed = backup is not None and sim_node.run is None
    left = [backup] if is_unnoticed else [cluster.sim_nodes[node].disk.record for node in sure_voters(cluster)]
    if all(term_of(one) < term_of(lost) for one in left if one is not None):
        cluster.checker.terms_may_repeat()
    if all(one.decided.ballot < lost.decided.ballot for one in left if one is not None):
        cluster.checker.changes_may_be_undone()
        if cluster.database is not None:
            cluster.database.entry_forgotten(is_unnoticed=is_unnoticed)


def sure_voters(cluster: Cluster) -> set[NodeId]:
    """Return the nodes that a node without state asks, whichever of the files it has or is given."""
    return set(cluster.sim_nodes).intersection(*(dict(file.settings.entry.votes) for file in cluster.files.values()))


def term_of(record: PersistentState) -> int:
    return max(record.vote.term if record.vote else 0, record.floor, record.decided.ballot.term)
