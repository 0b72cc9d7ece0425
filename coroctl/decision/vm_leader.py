"""Keep the lease where VMs can be recovered, while no node serves (I6).

This only delays a coordinator's hand-over, or chooses its target. No vote, promise or lease depends on it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease_types import NOBODY, Eligibility
from coroctl.decision.vms.types import LOST

if TYPE_CHECKING:
    from coroctl.decision.lease.survey import Survey
    from coroctl.decision.state import StepContext
    from coroctl.model import NodeId


def find_host_for_lease(ctx: StepContext, survey: Survey) -> NodeId:
    """Return the host to which this witness gives the lease for the sake of VMs; NOBODY if the ranks decide."""
    settings = ctx.files.settings
    if not settings.is_witness(ctx.instance.node) or not _has_inventory(ctx):
        return NOBODY
    if survey.ranks[survey.best][0] > Eligibility.COORDINATOR:
        return NOBODY
    electable = (node for node, rank in survey.ranks.items() if rank[0] > Eligibility.NONE)
    hosts = (node for node in electable if not settings.is_witness(node))
    return max(hosts, key=survey.ranks.__getitem__, default=NOBODY)


def keeps_lease(ctx: StepContext, survey: Survey) -> bool:
    """Return True if this coordinator does not hand over to the best node for now."""
    # The service comes first: such a node is expected to serve, and then has the time to recover the VMs.
    if survey.ranks[survey.best][0] is Eligibility.MASTER:
        return False
    return ctx.environment.recovers_vms or (ctx.files.settings.is_witness(survey.best) and _has_inventory(ctx))


def _has_inventory(ctx: StepContext) -> bool:
    statuses = (ctx.vm_status, *(advertised.vm_status for advertised in ctx.heard.values()))
    return any(status.position > LOST for status in statuses)
