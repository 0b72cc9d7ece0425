"""The commands that request a change of one node, such as ``coroctl promote``."""

from __future__ import annotations

import argparse

from coroctl.changes import ENDS_A_WAIT, ChangeKind
from coroctl.cli import change
from coroctl.control.operations import OperationRequest, find_node
from coroctl.model import NodeId, Snapshot

OVER_SSH = True


def configure(parser: argparse.ArgumentParser) -> None:
    """Add the arguments of the command that `parser.prog` ends in."""
    action = next(kind for kind in ChangeKind if kind.command == parser.prog.rpartition(" ")[2])
    parser.add_argument("node", metavar="NODE", help="name or node ID")
    if "value" in action.arguments:
        parser.add_argument("value", metavar="N", type=change.prio, help="0 (never master) to 1000000")
    change.configure_options(parser, action)


def run(args: argparse.Namespace) -> int:
    value = getattr(args, "value", None)
    return change.perform(args, lambda snapshot: OperationRequest(args.asks_for, _node(snapshot, args), value))


def _node(snapshot: Snapshot, args: argparse.Namespace) -> NodeId:
    """Return the node that is named. Of an ID that is not listed, the daemon knows whether it is waited for."""
    word: str = args.node
    is_id = word.isascii() and word.isdecimal() and len(word) <= 10 and 0 < int(word) < 1 << 32
    is_listed = any(word in (node.name, str(node.nodeid)) for node in snapshot.nodes)
    return NodeId(int(word)) if args.asks_for in ENDS_A_WAIT and is_id and not is_listed else find_node(snapshot, word)
