"""``coroctl node add`` and ``coroctl node remove``: add a node to the cluster, or remove one."""

from __future__ import annotations

import argparse
import json
import sys
from functools import partial
from pathlib import Path

from coroctl import shell_commands as shell
from coroctl.changes import ChangeKind
from coroctl.cli import change, target
from coroctl.cli.commands.keygen import key_file
from coroctl.conf.files import DEFAULT_FILE
from coroctl.control.operations import OperationRequest, find_node
from coroctl.model import NodeId, Snapshot
from coroctl.sources.corolistener.client import Client, Rejected
from coroctl.sources.corolistener.snapshot import snapshot_of
from coroctl.words import plain

OVER_SSH = True
EXIT_USAGE = 2
COROSYNC_KEY = "/etc/corosync/authkey"


def configure(parser: argparse.ArgumentParser) -> None:
    parser.epilog = f"One node per change. {change.EXIT_CODES}."
    verbs = parser.add_subparsers(dest="verb", metavar="VERB", required=True)
    add = verbs.add_parser("add", help=ChangeKind.NODE_ADD.help)
    add.add_argument("name", metavar="NAME", help="the host name (uname -n)")
    add.add_argument("addresses", metavar="ADDRESS", help="one address per link, separated by commas")
    add.add_argument(
        "--nodeid", type=int, metavar="N", help="default: the next free ID; give a removed node its old one"
    )
    kind = add.add_mutually_exclusive_group()
    kind.add_argument("--prio", type=change.prio, metavar="N", default=1, help="0: it never becomes master; default 1")
    kind.add_argument("--witness", action="store_true", help="it only votes, and needs neither service nor virtual IP")
    remove = verbs.add_parser("remove", help=ChangeKind.NODE_REMOVE.help)
    remove.add_argument("node", metavar="NODE", help="name or node ID")
    mark = verbs.add_parser("mark", help=ChangeKind.MARK.help)
    mark.add_argument("node", metavar="NODE", help="name or node ID")
    mark.add_argument("record", metavar="RECORD", help="as coroctl maintenance writes it; off removes the record")
    claim = verbs.add_parser("claim", help="show the claim of maintenance --all or drill, as JSON")
    claim.add_argument("--run", dest="run_id", default="", metavar="ID", help="take or renew the claim for this run")
    claim.add_argument("--who", default="", help="with --run: where an operator finds the run")
    claim.add_argument("--release", action="store_true", help="with --run: give up the claim")
    verbs.add_parser("probe", help="have each node try the service as a client; prints JSON")
    drilled = verbs.add_parser("drilled", help="end a node's alarm about a failed drill")
    drilled.add_argument("node", metavar="NODE", help="name or node ID")
    drilled.add_argument("--failure", default="", metavar="TEXT", help="raise the alarm instead, with this cause")
    change.configure_options(mark, ChangeKind.MARK)
    change.configure_options(add, ChangeKind.NODE_ADD)
    change.configure_options(remove, ChangeKind.NODE_REMOVE)


def run(args: argparse.Namespace) -> int:
    if args.verb == "add":
        if target.of(args).hosts:  # Its next steps copy a node's keys to the new host.
            raise target.local_only("node add")
        addresses = tuple(args.addresses.split(","))
        return change.perform(args, partial(_newcomer, args, addresses), lambda: _next_steps(args.name, addresses[0]))
    if args.verb in ("claim", "probe", "drilled"):
        return _pass_on(args)
    if args.verb == "mark":
        mark = OperationRequest(ChangeKind.MARK, NodeId(0), words=(args.node, args.record), record=args.record)
        return change.perform(args, lambda snapshot: mark._replace(node=find_node(snapshot, args.node)))
    return change.perform(
        args,
        lambda snapshot: OperationRequest(ChangeKind.NODE_REMOVE, find_node(snapshot, args.node)),
        lambda: [
            f"On {plain(args.node)}, as root:",
            "  systemctl disable --now corolistener corosync",
            f"  {shell.SYNC}",
        ],
    )


def _pass_on(args: argparse.Namespace) -> int:
    """Pass a request to the daemon, and print its answer. A maintenance or a drill over ssh uses this."""
    if target.of(args).hosts:
        raise target.local_only(f"node {args.verb}")
    client = Client()
    try:
        if args.verb == "claim":
            answer = client.claim({"run": args.run_id, "who": args.who, "release": args.release})
        elif args.verb == "probe":
            answer = client.probe()
        else:
            answer = client.record_drill(find_node(snapshot_of(client.snapshot()), args.node), args.failure)
        print(json.dumps(answer))
    except Rejected as error:
        if error.code != "verb":
            raise
        print("coroctl: the running corolistener is of an earlier release, and cannot do this", file=sys.stderr)
        return EXIT_USAGE
    return change.EXIT_OK


def _newcomer(args: argparse.Namespace, addresses: tuple[str, ...], snapshot: Snapshot) -> OperationRequest:
    node = args.nodeid or max((one.nodeid for one in snapshot.nodes), default=0) + 1
    given = [] if args.nodeid is None else ["--nodeid", str(node)]
    words = (args.name, args.addresses, *given, *(["--witness"] if args.witness else ["--prio", str(args.prio)]))
    prio = 0 if args.witness else args.prio
    return OperationRequest(
        ChangeKind.NODE_ADD, NodeId(node), prio, words=words, name=args.name, addresses=addresses, witness=args.witness
    )


def _next_steps(name: str, address: str) -> list[str]:
    """Return the commands that make the new host a node. They must run on this node, which has the files."""
    keyfile = key_file()
    files = [DEFAULT_FILE, keyfile, *([COROSYNC_KEY] if Path(COROSYNC_KEY).exists() else [])]
    start = [f"systemctl {verb} corosync corolistener" for verb in ("enable", "restart")]
    return [
        f"{plain(name)} was added on all nodes. With corosync and coroctl installed there, run here as root:",
        *(f"  {shell.send(address, file, file, 0o644 if file == DEFAULT_FILE else 0o600)}" for file in files),
        *(f"  {shell.on(address, command)}" for command in (*start, shell.SYNC)),
        "  coroctl -l",
    ]
