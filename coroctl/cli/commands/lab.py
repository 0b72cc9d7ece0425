"""``coroctl lab``: run real corosync clusters on this host, for experiments and fault tests."""

from __future__ import annotations

import argparse
import json
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, cast

from coroctl.errors import LabError
from coroctl.lab import conditions, lifecycle, node, ssh
from coroctl.lab.corosync_conf import TRANSPORTS
from coroctl.lab.fencing import fencing
from coroctl.lab.host import network, requirements
from coroctl.lab.lifecycle import end_on_signals
from coroctl.lab.plan import NodePlan, Plan, load
from coroctl.lab.services import catalog
from coroctl.words import plural

if TYPE_CHECKING:
    from coroctl.cli.parser import Parser

    _Verbs = argparse._SubParsersAction[argparse.ArgumentParser]
    _Verb = Callable[..., int | None]

DEFAULT_NAME = "lab"
_NODE_HELP = "a node of the lab, such as node1"


def configure(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "Requires root. See coroctl help lab."
    verbs = parser.add_subparsers(metavar="VERB", required=True)
    _configure_life(verbs)
    _configure_commands(verbs)
    _configure_faults(verbs)


def run(args: argparse.Namespace) -> int:
    requirements.check_root()
    end_on_signals()
    code: int | None = args.verb(args)
    return code or 0


def _add(verbs: _Verbs, name: str, verb: _Verb, text: str) -> argparse.ArgumentParser:
    parser = verbs.add_parser(name, help=text, description=text)
    parser.add_argument("--name", default=DEFAULT_NAME, help=f"the lab's name (default {DEFAULT_NAME})")
    parser.set_defaults(verb=verb)
    return parser


def _add_of_node(verbs: _Verbs, name: str, verb: _Verb, text: str, argument: str = "") -> argparse.ArgumentParser:
    """Add a verb that is called with the plan, the node, and the value of `argument`, if it has one."""

    def call(args: argparse.Namespace) -> int | None:
        plan = load(args.name)
        return verb(plan, plan.node(args.node), *([getattr(args, argument)] if argument else []))

    parser = _add(verbs, name, call, text)
    parser.add_argument("node", metavar="NODE", help=_NODE_HELP)
    return parser


def _configure_life(verbs: _Verbs) -> None:
    up = _add(verbs, "up", _up, "start a lab, and wait until all nodes are online and quorate")
    up.add_argument("--nodes", type=int, metavar="N", help="number of nodes (default 3, or as many as FILE lists)")
    up.add_argument("--witness", action="store_true", help="add a node that only votes; then the default of N is 2")
    up.add_argument("--token", type=int, metavar="MS", help="totem.token (default: as init chooses it)")
    up.add_argument("--transport", choices=TRANSPORTS, default="knet", help="totem.transport (default knet)")
    up.add_argument(
        "--networks", type=int, choices=(1, 2), default=1, help="number of networks between the nodes (default 1)"
    )
    text = "further virtual IPs, such as ipv4,ipv6@eth1"
    up.add_argument("--extra-ips", default="", metavar="KINDS", help=text)
    up.add_argument("--conf", type=Path, metavar="FILE", help="use this corosync.conf, with the lab's addresses")
    up.add_argument("--corolistener", action="store_true", help="run corolistener on every node")
    text = "what the master runs: a web page (the default), a server on a shared disk, or a recipe"
    up.add_argument("--service", choices=catalog.NAMES, default=catalog.PAGE, help=text)
    up.add_argument("--pacemaker", action="store_true", help="run Pacemaker on every node; it has a DC after 20 s")
    up.add_argument("--lease", type=int, metavar="MS", help="lease_ms of corolistener (default: as init chooses it)")
    up.add_argument("--heartbeat", type=int, metavar="MS", help="heartbeat_ms of corolistener (default: its own)")
    up.add_argument("--machines", type=int, metavar="M", default=0, help="total number of VMs")
    up.add_argument("--disks", action="store_true", help="the VMs write to qcow2 disks; some have NVRAM and a TPM")
    up.add_argument("--adopt", action="store_true", help="corolistener manages the VMs from the start")
    up.add_argument("--fencing", choices=fencing.KINDS, default="", help="the fencing method")
    up.add_argument("--ssh", action="store_true", help="run sshd on every node, for coroctl --host")
    up.add_argument("--bare", action="store_true", help="like --ssh, but without coroctl or Python on the nodes")
    up.add_argument("--lose-unsynced", action="store_true", help="a power cut loses what the node has not synced")
    up.add_argument("--ordinary", action="store_true", help="nodes with ext4 and ufw, and a client behind a router")
    cast("Parser", up).later_options = {"--lose-unsynced"}
    _add(verbs, "down", _down, "stop a lab and delete its files")
    status = _add(verbs, "status", _status, "show the lab's nodes and their power state")
    status.add_argument("--json", action="store_true", help="print JSON")
    kill = _add(verbs, "kill", _kill, "power nodes off abruptly, all at one moment")
    kill.add_argument("node", nargs="+", metavar="NODE", help=_NODE_HELP)
    _add_of_node(verbs, "start", lifecycle.start, "power a node on again")
    gc = verbs.add_parser("gc", help="remove what crashed runs left behind")
    gc.set_defaults(verb=_gc)


def _configure_commands(verbs: _Verbs) -> None:
    run_on = _add_of_node(verbs, "exec", _exec, "run a command on a node, and return its exit code", "command")
    run_on.add_argument("command", nargs=argparse.REMAINDER, metavar="-- CMD", help="the command and its arguments")
    _add_of_node(verbs, "shell", partial(node.open_terminal, command="bash -l"), "open a shell on a node")
    console = partial(node.open_terminal, command="coroctl")
    _add_of_node(verbs, "console", console, "open the console on a node")
    _add_of_node(verbs, "boot-log", _boot_log, "show a node's boot messages")
    wait = _add(verbs, "wait", _wait, "wait until all conditions hold")
    wait.formatter_class = argparse.RawDescriptionHelpFormatter
    wait.epilog = (conditions.__doc__ or "").partition("\n\n")[2]
    wait.add_argument("conditions", nargs="+", metavar="CONDITION", help="such as node3=left or quorate@node1")
    wait.add_argument("--timeout", type=float, default=120, metavar="S", help="wait at most S seconds (default 120)")


def _configure_faults(verbs: _Verbs) -> None:
    for name, verb, text in (
        ("freeze", node.freeze, "SIGSTOP a service, or a whole node (all)"),
        ("thaw", node.thaw, "SIGCONT what was frozen"),
        ("kill-process", node.kill_processes, "SIGKILL a service, or every process of a node but its init (all)"),
    ):
        parser = _add_of_node(verbs, name, verb, text, "what")
        targets = (*node.SERVICES, node.EVERYTHING)
        what = "a service, or the whole node (the default)"
        parser.add_argument("what", choices=targets, nargs="?", default=node.EVERYTHING, help=what)
    text = "set how the power switch responds to the fence agent for a node"
    treat = _add_of_node(verbs, "power-switch", _treat, text, "mode")
    text = (
        "ok works, and slow takes some seconds. The others do nothing: fail reports an error, hang never answers,"
        " deaf reports success and then the status on, and lie reports success and then the status off"
    )
    treat.add_argument("mode", choices=[mode.value for mode in fencing.Mode], help=text)
    cut = _add(verbs, "cut", _cut, "create a network partition")
    cut.epilog = "The nodes' cables are unplugged. With --from, --one-way or --silent, they keep their carrier instead."
    cut.add_argument("nodes", metavar="A[,B]", help="the group of nodes to cut off")
    cut.add_argument(
        "--from", dest="others", metavar="C[,D]", help="drop only the traffic between the group and these nodes"
    )
    cut.add_argument("--one-way", choices=("in", "out"), help="drop only the group's incoming or outgoing traffic")
    cut.add_argument("--silent", action="store_true", help="drop all traffic between the group and the other nodes")
    cut.add_argument("--network", type=int, choices=(1, 2), help="only on this network (default: on all)")
    loss = _add_of_node(
        verbs, "loss", _loss, "drop a percentage of a node's packets in both directions; 0 ends it", "percent"
    )
    loss.add_argument("percent", type=int, metavar="PERCENT", help="0 to 100")
    _add(verbs, "heal", _heal, "end all network partitions and packet loss")


def _up(args: argparse.Namespace) -> None:
    more = (args.corolistener, args.lease, args.heartbeat, args.machines, args.fencing, args.pacemaker, args.service)
    wanted = lifecycle.Wanted(args.name, args.nodes, args.token, args.transport, args.networks, args.conf, *more)
    wanted = replace(wanted, extra_ips=tuple(args.extra_ips.replace(",", " ").split()), witness=args.witness)
    wanted = replace(wanted, lose_unsynced=args.lose_unsynced, ordinary=args.ordinary)
    plan = lifecycle.up(replace(wanted, disks=args.disks, adopt=args.adopt, ssh=args.ssh, bare=args.bare))
    print(
        f"lab {plan.name}: {plural(len(plan.nodes), 'node')}, quorate ({', '.join(each.name for each in plan.nodes)})"
    )
    if plan.ssh:
        print(f"to watch it from this host: COROCTL_SSH='{ssh.command(plan)}' coroctl --host {plan.nodes[0].name}")


def _down(args: argparse.Namespace) -> None:
    print(f"lab {args.name} is gone" if lifecycle.down(args.name) else f"there is no lab {args.name!r}")


def _kill(args: argparse.Namespace) -> None:
    plan = load(args.name)
    node.switch_off(plan, *map(plan.node, args.node))


def _gc(_args: argparse.Namespace) -> None:
    for line in lifecycle.gc():
        print(f"removed {line}")


def _status(args: argparse.Namespace) -> None:
    plan = load(args.name)
    rows = [
        {
            "name": each.name,
            "nodeid": each.nodeid or None,
            "addresses": list(each.addresses),
            "pid": node.init_pid(plan, each),
            "state": node.power(plan, each).value,
        }
        for each in plan.containers
    ]
    if args.json:
        networks = [{"bridge": each.bridge, "subnet": each.subnet} for each in plan.networks]
        ips = {"cloud_ip": plan.cloud_ip, "extra_ips": plan.extra_ips}
        hosts = {"nodes": rows[: len(plan.nodes)], "outsiders": rows[len(plan.nodes) :]}
        print(json.dumps({"name": plan.name, **ips, "networks": networks, **hosts}))
        return
    print(f"lab {plan.name}: {', '.join(f'{n.bridge} {n.subnet}' for n in plan.networks)}, cloud_ip {plan.cloud_ips}")
    for row in rows:
        nodeid, pid = row["nodeid"] or "-", row["pid"] or "-"
        print(f"{row['name']:>12} {nodeid:>6} {row['state']:>8} {pid:>8}  {row['addresses']}")


def _exec(plan: Plan, each: NodePlan, words: list[str]) -> int:
    command = words[1:] if words[:1] == ["--"] else words
    if not command:
        raise LabError("nothing to run (coroctl lab exec NODE -- CMD)")
    return node.execute(plan, each, command)


def _boot_log(plan: Plan, each: NodePlan) -> None:
    print(node.console_tail(plan, each, lines=1000))


def _wait(args: argparse.Namespace) -> None:
    conditions.wait(load(args.name), args.conditions, args.timeout)


def _treat(plan: Plan, each: NodePlan, mode: str) -> None:
    fencing.set_mode(plan, each, fencing.Mode(mode))


def _ports(plan: Plan, words: str, network_number: int | None) -> tuple[str, ...]:
    """Return the ports of the nodes in ``A,B`` on one network; None: on all networks."""
    wanted = slice(None) if network_number is None else slice(network_number - 1, network_number)
    if not plan.networks[wanted]:
        raise LabError(f"lab {plan.name} has one network")
    return tuple(port for name in words.split(",") for port in plan.ports(plan.node(name))[wanted])


def _cut(args: argparse.Namespace) -> None:
    plan = load(args.name)
    ports = _ports(plan, args.nodes, args.network)
    inward, outward = args.one_way != "out", args.one_way != "in"
    if args.others is not None:
        network.part(plan, ports, _ports(plan, args.others, args.network), inward=inward, outward=outward)
    elif args.silent or args.one_way:
        network.isolate(plan, ports, inward=inward, outward=outward)
    else:
        network.unplug(plan, ports)


def _loss(plan: Plan, each: NodePlan, percent: int) -> None:
    network.lose(plan, plan.ports(each), percent)


def _heal(args: argparse.Namespace) -> None:
    network.heal(load(args.name))
