"""``coroctl maintenance``: take a node out of service and back, or all nodes in turn; or show how far that has come."""

from __future__ import annotations

import argparse
import json
import os
import sys
from typing import TYPE_CHECKING

from coroctl.changes import ChangeKind
from coroctl.cli import change, draining, procedures, target
from coroctl.control.draining import plan as draining_plan
from coroctl.control.maintenance import steps
from coroctl.control.maintenance.claimant import Claimant, this_run
from coroctl.control.maintenance.plan import RESTART
from coroctl.control.maintenance.procedure import TIMEOUT_S, Procedure
from coroctl.control.maintenance.rolling import EndOfAll, Job, Rolling
from coroctl.control.operations import OperationRequest, find_node
from coroctl.control.reason import checked
from coroctl.errors import CoroctlError
from coroctl.model import NodeId, Role, Snapshot, label
from coroctl.words import plain

if TYPE_CHECKING:
    from coroctl.control.access.interface import ClusterAccess

OVER_SSH = True


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("node", metavar="NODE", nargs="?", help="name or node ID; without one, show the progress")
    parser.add_argument("--reason", default="", metavar="TEXT", help=change.REASON_HELP)
    parser.add_argument("--end", action="store_true", help="resume the node; corolistener also moves its VMs back")
    parser.add_argument(
        "--leave-vms", action="store_true", help="with corolistener and --end: leave the VMs where they are"
    )
    parser.add_argument(
        "--cold", action="store_true", help="with corolistener: restart the VMs that cannot be migrated live"
    )
    parser.add_argument("--all", action="store_true", help="all nodes, one at a time; needs --run or --end")
    parser.add_argument("--run", metavar="CMD", help="a shell command that reboots the node $COROCTL_NODE")
    parser.add_argument("--no-reboot", action="store_true", help="continue when CMD succeeds, without a reboot")
    text = f"how long to wait for a node to empty, or to come back; default {TIMEOUT_S:g}"
    parser.add_argument("--timeout", type=procedures.seconds, default=TIMEOUT_S, metavar="SECONDS", help=text)
    change.configure_options(parser, ChangeKind.MAINTENANCE)


def _check_usage(args: argparse.Namespace) -> None:
    has_command = args.run is not None
    mistakes = (
        (args.all and args.node is not None, "give either a NODE or --all"),
        (args.all and has_command == args.end, "--all needs either --run CMD or --end"),
        (has_command and not args.all, "--run needs --all"),
        (has_command and not args.run.strip(), "the command of --run is empty"),
        (args.no_reboot and not has_command, "--no-reboot needs --run"),
        (args.leave_vms and not args.end, "--leave-vms needs --end"),
        (args.reason and args.end, "--end takes no --reason"),
        (
            (args.end or args.cold or args.yes or args.reason) and not args.all and args.node is None,
            "give a NODE, or --all",
        ),
    )
    for applies, text in mistakes:
        if applies:
            raise CoroctlError(text)


def run(args: argparse.Namespace) -> int:
    _check_usage(args)
    args.reason = checked(args.reason)
    with procedures.followed(args) as (cluster, snapshot):
        if not snapshot.nodes and target.of(args).hosts:
            target.of(args).remote.host()  # It raises the host's own reason, if there is one.
        if draining_plan.applies(snapshot):
            return _on_manager(args, cluster, snapshot)
        if procedures.is_foreign(snapshot):
            return change.refuse("this cluster does not run corolistener: see coroctl ok-to-stop NODE")
        if args.node is None and not args.all:
            return _show(Procedure(cluster), as_json=args.json)
        args.force += [RESTART] * args.cold
        return change.perform(args, lambda now: _operation(args, now), way=lambda: _way(args, cluster))


def _on_manager(args: argparse.Namespace, cluster: ClusterAccess, snapshot: Snapshot) -> int:
    manager = snapshot.manager.name if snapshot.manager else "the cluster manager"
    if args.all:
        return change.refuse(f"--all needs corolistener; with {manager}, take one node at a time")
    if args.cold or args.leave_vms:
        option = "--cold" if args.cold else "--leave-vms"
        return change.refuse(f"{option} needs corolistener; {manager} decides by itself how and where things move")
    if args.node is None:
        return draining.show(cluster, snapshot, as_json=args.json)
    return draining.perform(args, cluster, lambda now: _operation(args, now), args.timeout)


def _operation(args: argparse.Namespace, snapshot: Snapshot) -> OperationRequest:
    action = ChangeKind.MAINTENANCE_END if args.end else ChangeKind.MAINTENANCE
    words = ["--all"] if args.all else [args.node]
    words += ["--run", args.run] if args.run else []
    words += ["--no-reboot"] * args.no_reboot + ["--leave-vms"] * args.leave_vms
    words += ["--timeout", f"{args.timeout:.0f}"] if args.timeout != TIMEOUT_S else []
    words += [f"--reason={args.reason}"] if args.reason else []
    node = NodeId(0) if args.all else find_node(snapshot, args.node)
    return OperationRequest(action, node, words=tuple(words), reason=args.reason)


def _way(args: argparse.Namespace, cluster: ClusterAccess) -> tuple[Procedure, Snapshot]:
    chosen, changes = target.of(args), procedures.changes(args)
    kind = EndOfAll if args.all else Procedure
    procedure = kind(cluster, changes, args.timeout, with_vms=not args.leave_vms)
    snapshot = procedure.look().snapshot
    if args.run:
        own = _node_of_this_host(snapshot) if chosen.hosts else snapshot.local
        job = Job(args.run, not args.no_reboot, own, sys.stderr.fileno() if args.json else None)
        procedure = Rolling(cluster, changes, args.timeout, job, Claimant(cluster.claim, this_run()))
        procedure.tell = lambda text: print(f"coroctl: {plain(text)}", file=sys.stderr)  # until the run begins
    return procedure, snapshot


def _node_of_this_host(snapshot: Snapshot) -> NodeId | None:
    host = os.uname().nodename.partition(".")[0]
    return next((node.nodeid for node in snapshot.nodes if node.name.partition(".")[0] == host), None)


def _show(procedure: Procedure, *, as_json: bool) -> int:
    situation, rows, lines = procedure.look(), [], []
    for node in situation.snapshot.nodes:
        if node.maintenance is None:
            continue
        here = [vm.name for vm in situation.active_on(node.nodeid)]
        is_out = node.maintenance.is_closed and bool(node.suspended) and node.role is not Role.MASTER and not here
        objection = procedure.objection(situation, node.nodeid) if is_out else ""
        verdict = f"; do NOT switch it off: {objection}" if objection else "; may be switched off" * is_out
        lines.append(plain(f"{label(node)}: {steps.standing_of(situation, node)}{verdict}"))
        rows.append(
            {
                "node": node.nodeid,
                "name": node.name,
                "stage": node.maintenance.stage.value,
                "rolling": node.maintenance.rolling,
                "reason": node.suspended_reason,
                "vms_here": here,
                "vms_to_return": [vm.name for vm in situation.away_from(node.nodeid)],
                "may_be_switched_off": is_out and not objection,
            }
        )
    print(json.dumps({"schema": 1, "nodes": rows}) if as_json else "\n".join(lines) or "no node is in maintenance")
    return change.EXIT_OK
