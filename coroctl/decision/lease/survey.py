"""Survey the cluster once per step: whether this node has quorum, and which node is the best.

The rules of election.py and voter.py read the result, and compute nothing again. `ctx.heard` has who is heard.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision import probes
from coroctl.decision.lease import peers
from coroctl.decision.lease.quorum import is_quorum_lost
from coroctl.decision.lease_types import Eligibility, LeaseState

if TYPE_CHECKING:
    from coroctl.decision.lease.peers import Rank
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId


class Survey(NamedTuple):
    """What a node knows when it acts by its lease state."""

    quorum_lost: bool
    eligibility: Eligibility
    """What this node may be elected for. For a holder that is not stopping, only ADDRESS_CHECKS count."""
    ranks: dict[NodeId, Rank]
    """The rank of this node, and of each node that it hears and that votes or is in the file. A holder compares itself
    only with nodes that corosync lists (L13)."""
    best: NodeId
    """The node with the highest rank. It may be ineligible, if all nodes are."""


def survey_peers(ctx: StepContext) -> Survey:
    """Find out what is known now. A change of the lease state, or of who votes, needs a new survey."""
    me, files, holding = ctx.instance.node, ctx.files, ctx.claim.lease_state is LeaseState.HOLDER
    preferred = probes.chosen(ctx) or peers.with_preferred_file(ctx)
    ranks = {me: peers.rank(ctx, me, preferred)}
    for node in ctx.heard:
        belongs = node in files.voters.weights or files.settings.member(node) is not None
        if belongs and (not holding or node in ctx.environment.members):
            ranks[node] = peers.rank(ctx, node, preferred)
    return Survey(is_quorum_lost(ctx), ranks[me][0], ranks, max(ranks, key=ranks.__getitem__))
