"""``coroctl vm VERB``: choose which VMs are managed, whether they run, and where."""

from __future__ import annotations

import argparse
from functools import partial

from coroctl.changes import ChangeKind
from coroctl.cli import change
from coroctl.control.operations import OperationRequest, find_node, power_request
from coroctl.model import NodeId, Snapshot

OVER_SSH = True
_NAME = "the libvirt domain name"
_ALL = {
    ChangeKind.VM_STOP: "stop every managed VM",
    ChangeKind.VM_START: "start the VMs that vm stop --all has stopped",
}


def configure(parser: argparse.ArgumentParser) -> None:
    parser.epilog = f"coroctl vms lists the managed VMs. {change.EXIT_CODES}."
    verbs = parser.add_subparsers(dest="verb", metavar="VERB", required=True)
    for action in (kind for kind in ChangeKind if kind.command.startswith("vm ")):
        verb = verbs.add_parser(action.command.removeprefix("vm "), help=action.help)
        if action in _ALL:
            which = verb.add_mutually_exclusive_group(required=True)
            which.add_argument("name", metavar="NAME", nargs="?", help=_NAME)
            which.add_argument("--all", action="store_true", help=_ALL[action])
        else:
            verb.add_argument("name", metavar="NAME", help=_NAME)
        if action is ChangeKind.VM_ADOPT:
            verb.add_argument("node", metavar="NODE", nargs="?", help="the node that hosts it; default: this node")
        elif "node" in action.arguments:
            verb.add_argument("node", metavar="NODE", help="the target node: name or node ID")
        if "cold" in action.arguments:
            verb.add_argument(
                "--cold", action="store_true", help="stop and restart the VM, even if live migration is possible"
            )
        change.configure_options(verb, action)


def run(args: argparse.Namespace) -> int:
    return change.perform(args, partial(_operation, args))


def _operation(args: argparse.Namespace, snapshot: Snapshot) -> OperationRequest:
    action = args.asks_for
    if action in _ALL:
        return power_request(action, args.name)
    word = getattr(args, "node", None)
    words = (args.name,) if word is None else (args.name, word)
    if word is not None:
        node = find_node(snapshot, word)
    else:
        node = NodeId((snapshot.local or 0) if action is ChangeKind.VM_ADOPT else 0)
    cold = getattr(args, "cold", False)
    return OperationRequest(action, node, words=(*words, "--cold") if cold else words, vm=args.name, cold=cold)
