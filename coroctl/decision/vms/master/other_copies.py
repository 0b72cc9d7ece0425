"""M9 (a): what other nodes have of a VM that is to be adopted. The master and the preflight both judge by this."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.vms.node.dormant import is_dormant
from coroctl.decision.vms.types import Seen

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.decision.vms.events import DomainRead
    from coroctl.decision.vms.facts import Facts
    from coroctl.decision.vms.types import Domain, ManagedVm
    from coroctl.model import NodeId


class OtherCopies(NamedTuple):
    """The answers of the other nodes, as far as they matter to an adoption."""

    processes: tuple[tuple[NodeId, Seen], ...]
    """The nodes on which the VM is running or paused."""
    silent: tuple[NodeId, ...]
    """The hosts of which that is not known."""
    needs_every_answer: bool
    """The VM is neither running nor off: it would be wanted running, although its only live guest may be elsewhere."""


def nodes_to_ask(facts: Facts, here: NodeId, adopter: NodeId) -> tuple[NodeId, ...]:
    """Return the reachable nodes, including this one, other than the one on which the VM is adopted."""
    reachable = {here, *(node for node, fact in facts.nodes.items() if fact.heard)}
    return tuple(sorted(reachable - {adopter}))


def state_of(domains: Mapping[str, Domain] | None, uuid: str) -> Seen:
    """Return a node's answer: the state of that UUID among its VMs, under any name. None: no hypervisor answers."""
    if domains is None:
        return Seen.UNKNOWN
    return next((domain.seen for domain in domains.values() if domain.uuid == uuid), Seen.OFF)


def are_at_risk(known: ManagedVm | None) -> bool:
    """Return True if an adoption would newly expose other copies to M3. `known`: the VM in the inventory."""
    return known is None or is_dormant(known)


def from_answers(facts: Facts, adopter: NodeId, found: DomainRead) -> OtherCopies:
    """Return what is known of the copies on nodes other than `adopter`, which has the VM that was read."""
    processes = tuple((node, seen) for node, seen in found.elsewhere if seen in (Seen.RUNNING, Seen.PAUSED))
    answered = {node for node, seen in found.elsewhere if seen is not Seen.UNKNOWN}
    hosts = {member.node for member in facts.members_in_file if not member.witness}
    silent = tuple(sorted(hosts - answered - {adopter}))
    return OtherCopies(processes, silent, needs_every_answer=found.domain.seen not in (Seen.RUNNING, Seen.OFF))


def objection(copies: OtherCopies) -> str:
    """Return why the master refuses the adoption; empty if it does not."""
    if copies.processes:
        node, seen = copies.processes[0]
        return f"it is {seen.value} on node {node}"
    if copies.silent and copies.needs_every_answer:
        return f"it is paused, and may be running on node {copies.silent[0]}, which did not answer"
    return ""
