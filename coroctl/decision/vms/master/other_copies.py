"""M9 (a): what other nodes have of a VM that is to be adopted, or started for the first time (M10 c).

The master and the preflight both judge by this.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from coroctl.decision.vms.node.dormant import is_dormant
from coroctl.decision.vms.types import Seen

if TYPE_CHECKING:
    from collections.abc import Mapping

    from coroctl.decision.vms.events import DomainRead
    from coroctl.decision.vms.facts import Facts
    from coroctl.decision.vms.inventory import Inventory
    from coroctl.decision.vms.types import Domain, ManagedVm
    from coroctl.model import NodeId

    States = tuple[tuple[NodeId, Seen], ...]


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


def other_name(inventory: Inventory, domain: Domain) -> str:
    """M12: return the name under which the VM is managed, if that is not its name in libvirt; else an empty string."""
    return next((vm.name for vm in inventory.vms.values() if vm.uuid == domain.uuid and vm.name != domain.name), "")


def are_at_risk(known: ManagedVm | None) -> bool:
    """Return True if an adoption would newly expose other copies to M3. `known`: the VM in the inventory."""
    return known is None or is_dormant(known)


def from_answers(facts: Facts, adopter: NodeId, found: DomainRead) -> OtherCopies:
    """Return what is known of the copies on nodes other than `adopter`, which has the VM that was read."""
    is_undecided = found.domain.seen not in (Seen.RUNNING, Seen.OFF)
    return from_states(facts, adopter, found.elsewhere, needs_every_answer=is_undecided)


def from_states(facts: Facts, own_node: NodeId, states: States, *, needs_every_answer: bool) -> OtherCopies:
    others = [(node, seen) for node, seen in states if node != own_node]
    processes = tuple((node, seen) for node, seen in others if seen in (Seen.RUNNING, Seen.PAUSED))
    answered = {node for node, seen in others if seen is not Seen.UNKNOWN}
    hosts = {member.node for member in facts.members_in_file if not member.witness}
    silent = tuple(sorted(hosts - answered - {own_node}))
    return OtherCopies(processes, silent, needs_every_answer)


def objection_to_start(facts: Facts, owner: NodeId, states: States) -> str:
    """Return why the master refuses to start a dormant VM; empty if it does not."""
    copies = from_states(facts, owner, states, needs_every_answer=True)
    if copies.silent and not copies.processes:
        return (
            f"it has not run since its adoption, and node {copies.silent[0]} did not answer whether it runs there;"
            " if it does not, start the VM with virsh"
        )
    return objection(copies)


def objection(copies: OtherCopies) -> str:
    """Return why the master refuses the adoption; empty if it does not."""
    if copies.processes:
        node, seen = copies.processes[0]
        return f"it is {seen.value} on node {node}"
    if copies.silent and copies.needs_every_answer:
        return f"it is paused, and may be running on node {copies.silent[0]}, which did not answer"
    return ""
