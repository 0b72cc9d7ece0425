"""Run ``node remove --stop``: stop the node's daemons if its host lives, and remove it from the node list."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING

from coroctl.analysis.takeover import obstacles
from coroctl.catalogue.alarms.row import Takeover
from coroctl.changes import ChangeKind
from coroctl.conf.cluster import unit_names
from coroctl.control.operations import OperationRequest, find_node
from coroctl.errors import CoroctlError, HostError
from coroctl.model import NodeStatus, Role, label
from coroctl.setup.answers import Refused
from coroctl.setup.hosts import proof
from coroctl.setup.hosts.attempts import resumable
from coroctl.setup.hosts.login import logins
from coroctl.setup.hosts.runner import Task, carry_out
from coroctl.setup.hosts.survey import Facts, survey
from coroctl.setup.membership import checks, instructions, steps
from coroctl.setup.steps import Run, Step
from coroctl.shell_commands import word
from coroctl.words import listed, plain

if TYPE_CHECKING:
    from collections.abc import Iterator

    from coroctl.conf.cluster import Cluster
    from coroctl.model import Node, Snapshot
    from coroctl.setup.membership.session import Session


def stop(session: Session) -> None:
    nodeid = find_node(session.snapshot, session.args.node)
    node = next(one for one in session.snapshot.nodes if one.nodeid == nodeid)
    if nodeid == session.snapshot.local:
        raise Refused(f"{label(node)} cannot stop itself: run this on another node, or name another with --host")
    removal = OperationRequest(ChangeKind.NODE_REMOVE, nodeid, force=frozenset(session.args.force))
    with ExitStack() as stack:
        try:
            host = _reached(stack, session, node)
        except HostError as error:
            if node.status is NodeStatus.JOINED:
                raise Refused(f"{label(node)} is online, but cannot be stopped (see --login): {error}") from None
            session.make(removal, session.confirm(removal, [f"Nothing is stopped on {error}"]))
            print("\n".join(instructions.if_it_returns(label(node))))
        else:
            _retire(session, removal, node, host)


def _reached(stack: ExitStack, session: Session, node: Node) -> Facts:
    """Log in to the node. Raises HostError, also if another machine answers, such as its replacement."""
    address = next((entry.address for entry in session.cluster.nodes if entry.nodeid == node.nodeid), node.address)
    [login] = stack.enter_context(logins([session.args.login or session.destination(address)]))
    host = survey(login)
    if checks.id_in(session.cluster, host) != node.nodeid:
        raise HostError(login.name, f"this machine is not node {node.nodeid} of the cluster")
    return host


def _retire(session: Session, removal: OperationRequest, node: Node, host: Facts) -> None:
    standby = unit_names(session.cluster.listener_of(node.nodeid).standby_service or "")
    commands = (*steps.RETIRE, *(f"systemctl stop -- {word(unit)}" for unit in reversed(standby)))
    stopping = Step(f"stop the daemons on {host.name}", tuple(Run((node.address,), one) for one in commands))
    what = f"stop and disable corolistener and corosync{f', and stop {listed(standby)}' if standby else ''}"
    work: list[Step | Task]
    if can_stop_first(session.snapshot, session.cluster, node):
        # `copies` fails as long as the node runs. The second preflight applies it.
        early = removal._replace(force=removal.force | {"copies"}) if node.replica else removal
        session.confirm(early, [f"First, on {host.name}: {what}. The checks are then repeated."])
        work = [stopping, Task("change the node list", partial(_remove_stopped, session, removal, node))]
        advice = f"Run the same command again, or enable and start corosync and corolistener on {host.name}."
    else:
        preflight = session.confirm(removal, [f"Afterwards, on {host.name}: {what}."])
        work = [Task("change the node list", partial(session.make, removal, preflight)), stopping]
        advice = f"If the cluster's corosync.conf no longer lists {host.name}, run there: {'; '.join(commands)}"
    with resumable(advice):
        carry_out(work, {node.address: host.login})
    print(f"{host.name} is removed and stopped. It keeps its packages, its data and the cluster's keys.")


def can_stop_first(snapshot: Snapshot, cluster: Cluster, node: Node) -> bool:
    """Return True if the master, a majority of the present list and all other copies of the data stay at work."""
    others = [other for other in snapshot.nodes if other.nodeid != node.nodeid]
    voters = {other.nodeid for other in others if not obstacles(snapshot, other, {Takeover.ABSENT})}
    out_of_work = {Takeover.ABSENT, Takeover.BARRED, Takeover.BEHIND}
    lags = any(other.replica and obstacles(snapshot, other, out_of_work) for other in others)
    has_majority = sum(one.votes for one in cluster.nodes if one.nodeid in voters) >= cluster.majority
    return node.role is not Role.MASTER and has_majority and not (node.replica and lags)


def _remove_stopped(session: Session, removal: OperationRequest, node: Node) -> None:
    def awaited(snapshot: Snapshot | None) -> Iterator[str]:
        seen = snapshot.node(node.nodeid) if snapshot else node
        if seen and seen.status is NodeStatus.JOINED:
            yield f"{label(node)} is still online"
        else:
            yield from (check.reason for check in session.changes.preflight(removal).failing(removal.force))

    proof.wait_until_ready(session.source.login, awaited)
    preflight = session.changes.preflight(removal)
    if failing := preflight.failing(removal.force):
        raise CoroctlError(plain("; ".join(check.reason for check in failing)))
    session.make(removal, preflight)
