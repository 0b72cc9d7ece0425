"""Refuse a change whose result lacks a node that a failover may have to wait for, whichever command asks for it.

Safety does not rest on this: such a node is waited for whatever the file says. But no fence agent can be asked about a
node that is not listed, and a removed node cannot report its position, so the service would wait for an operator.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coroctl.decision.lease import former_holders
from coroctl.decision.replicas import in_force

if TYPE_CHECKING:
    from coroctl.decision.settings import Settings
    from coroctl.decision.state import StepContext


def objection(ctx: StepContext, after: Settings) -> str:
    """Return why this holder does not propose a file that says `after`; empty if it does."""
    hosts_before, hosts_after = (
        {one.node for one in file.members if not one.witness} for file in (ctx.files.settings, after)
    )
    gone = hosts_before - hosts_after
    if former_holders.waits(ctx) and ctx.instance.mutation_flags.waits_whatever_the_file:
        if ctx.instance.node in gone:
            return "with takeover_waits or a shared disk the master is not removed: promote another node first"
        if waited_for := gone & former_holders.waited_for(ctx):
            return f"the failover waits until node {min(waited_for)} is known to be down: see coroctl confirm-dead"
    now = in_force.replication(ctx)
    if now is None or after.replica_sync is None or not now.sync or now.master not in now.copies:
        return ""
    if now.master not in after.replicas:
        return f"only node {now.master} is known to have every commit: its copy stays until another node is master"
    return ""
