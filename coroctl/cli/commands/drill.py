"""``coroctl drill``: test the standbys by switching over to each of them and back."""

from __future__ import annotations

import argparse
import sys
from functools import partial
from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.cli import change, procedures
from coroctl.control.drill.client_test import run_test
from coroctl.control.drill.procedure import TIMEOUT_S, Drill
from coroctl.control.maintenance.procedure import present
from coroctl.control.operations import OperationRequest, find_node
from coroctl.model import NodeId, Snapshot
from coroctl.words import plain

if TYPE_CHECKING:
    from coroctl.cli.parser import Parser
    from coroctl.control.access.interface import ClusterAccess

OVER_SSH = True


def configure(parser: Parser) -> None:
    parser.later_options = ("--test",)
    parser.add_argument("node", metavar="NODE", nargs="?", help="name or node ID of a standby; default: each in turn")
    text = f"how long to wait for a service or a replica; default {TIMEOUT_S:g}"
    parser.add_argument("--timeout", type=procedures.seconds, default=TIMEOUT_S, metavar="SECONDS", help=text)
    text = "a test such as 'curl -fsS URL'; runs on this computer at the start and after each switchover"
    parser.add_argument("--test", action="append", default=[], metavar="COMMAND", help=text)
    change.configure_options(parser, ChangeKind.DRILL)
    parser.epilog = (
        "Each switchover interrupts the service. Requires root or the group coroctl-admin. "
        "Exit codes: 0 passed, 1 failed, 4 refused (nothing has moved), 5 incomplete or not confirmed."
    )


def run(args: argparse.Namespace) -> int:
    if len(args.test) > 1 or not all(map(str.strip, args.test)):
        return change.refuse("--test takes one command, which must not be empty; join several with &&")
    with procedures.followed(args) as (cluster, snapshot):
        if procedures.is_foreign(snapshot):
            return change.refuse("this cluster does not run corolistener; coroctl what-if forecasts a failure")
        if args.test and args.node is None and any(node.name == args.test[0] for node in snapshot.nodes):
            return change.refuse(f"--test takes a command, but {args.test[0]} is a node")
        return change.perform(args, lambda now: _operation(args, now), way=lambda: _way(args, cluster))


def _operation(args: argparse.Namespace, snapshot: Snapshot) -> OperationRequest:
    node, words = (NodeId(0), []) if args.node is None else (find_node(snapshot, args.node), [args.node])
    words += ["--timeout", f"{args.timeout:.0f}"] if args.timeout != TIMEOUT_S else []
    words += ["--test", *args.test] if args.test else []
    return OperationRequest(ChangeKind.DRILL, node, words=tuple(words))


def _way(args: argparse.Namespace, cluster: ClusterAccess) -> tuple[Drill, Snapshot]:
    drill = Drill(cluster, procedures.changes(args), args.timeout)
    drill.test = partial(run_test, args.test[0]) if args.test else None
    drill.tell = lambda text: print(f"coroctl: {plain(text)}", file=sys.stderr)  # until the run begins
    return drill, present(cluster)
