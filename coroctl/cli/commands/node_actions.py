"""The commands that request a change of one node, such as ``coroctl promote``."""

from __future__ import annotations

import argparse

from coroctl.changes import ENDS_A_WAIT, ChangeKind
from coroctl.cli import change, target
from coroctl.control.operations import OperationRequest, find_node
from coroctl.control.reason import checked
from coroctl.model import NodeId, Snapshot
from coroctl.sources.query import node_list

OVER_SSH = True
_WHICH_NODE = {
    ChangeKind.CONFIRM_DEAD: " of the offline node, whose VMs and shared disks are then taken over",
    ChangeKind.SINGLE_COPY: " of the master",
    ChangeKind.ACCEPT_DATA_LOSS: " of a node whose data the failover is waiting for",
}


def configure(parser: argparse.ArgumentParser) -> None:
    """Add the arguments of the command that `parser.prog` ends in."""
    action = next(kind for kind in ChangeKind if kind.command == parser.prog.rpartition(" ")[2])
    parser.add_argument("node", metavar="NODE", help=f"name or node ID{_WHICH_NODE.get(action, '')}")
    if "value" in action.arguments:
        parser.add_argument("value", metavar="N", type=change.prio, help="0 (never master) to 1000000")
    if "reason" in action.arguments:
        parser.add_argument("--reason", default="", metavar="TEXT", help=change.REASON_HELP)
    change.configure_options(parser, action)


def run(args: argparse.Namespace) -> int:
    value = getattr(args, "value", None)
    reason = checked(getattr(args, "reason", ""))

    def operation_of(snapshot: Snapshot) -> OperationRequest:
        return OperationRequest(args.asks_for, _node(snapshot, args), value, reason=reason)

    may_drain = args.asks_for in (ChangeKind.SUSPEND, ChangeKind.RESUME) and not change.is_forbidden(args)
    if not may_drain or _has_corolistener(args):
        return change.perform(args, operation_of)
    from coroctl.cli import draining, procedures
    from coroctl.control.draining.plan import applies

    with procedures.followed(args) as (cluster, snapshot):
        if applies(snapshot):
            return draining.perform(args, cluster, operation_of)
        return change.perform(args, operation_of)


def _has_corolistener(args: argparse.Namespace) -> bool:
    """Return True if a first look shows corolistener, running or not. This waits for no cluster manager."""
    chosen = target.of(args)
    if not chosen.hosts:
        return node_list().is_for_corolistener
    snapshot = chosen.first_host().answer.snapshot
    return snapshot is not None and snapshot.is_for_corolistener


def _node(snapshot: Snapshot, args: argparse.Namespace) -> NodeId:
    """Return the node that is named. One that is no longer listed is named by its ID, while a failover waits for it."""
    own = snapshot.mastership.alarms if snapshot.mastership is not None else ()
    troubles = (*own, *(trouble for node in snapshot.nodes for trouble in node.alarms))
    awaited = {str(node) for one in troubles if one.code in ("TAKEOVER", "POSITIONS") for node in one.nodes}
    is_listed = any(node.name == args.node for node in snapshot.nodes)
    if args.asks_for in ENDS_A_WAIT and args.node in awaited and not is_listed:
        return NodeId(int(args.node))
    return find_node(snapshot, args.node)
