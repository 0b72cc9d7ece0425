"""``coroctl vms``: list the managed VMs with node and state, as this node's corolistener knows them."""

from __future__ import annotations

import argparse
import json
import time
from collections.abc import Callable

from coroctl.analysis.alarms.vms import next_attempt
from coroctl.analysis.vms import VmView
from coroctl.cli import target
from coroctl.cli.text import table
from coroctl.model import NodeId
from coroctl.sources.corolistener.client import Client, Json
from coroctl.typed_json import read
from coroctl.words import plain

OVER_SSH = True
_HEADER = ("NAME", "NODE", "STATE", "WANTED", "MEMORY", "LAST MOVE")


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--json",
        action="store_true",
        help="machines, recovery, notices and inventory (see coroctl help sockets)",
    )


def run(args: argparse.Namespace) -> int:
    """Print the VMs. Without a corolistener on this node, this is an error with exit code 1."""
    if target.of(args).hosts:
        return target.of(args).relay()
    client = Client()
    found = client.vms()
    notices = found.get("notices", [])
    if args.json:
        inventory = {key: found[key] for key in ("inventory", "live_migration") if key in found}
        print(
            json.dumps({"machines": found["machines"], "recovery": found["recovery"], "notices": notices} | inventory)
        )
        return 0
    names = {row["nodeid"]: plain(row["name"] or "") for row in client.snapshot()["nodes"]}

    def name(node: NodeId) -> str:
        return names.get(node) or f"node {node}"

    vms, now = read(tuple[VmView, ...], found["machines"]), time.time()
    lines = [_wait(one, name(one["node"]), now) for one in found["recovery"]]
    lines += table(_HEADER, [_row(one, name) for one in vms], right=(4,)) if vms else ["no VMs are managed"]
    lines += [plain(f"{one.name} was not moved: {one.stayed}") for one in vms if one.stayed]
    print("\n".join([*lines, *(_notice(one, name(one["node"]), now) for one in notices)]))
    return 0


def _notice(one: Json, node: str, now: float) -> str:
    if one["unplaced"]:
        return plain(f"{one['machine']} is waiting: {one['text']}; {next_attempt(one['retry_s'], now)}")
    return plain(f"warning: {one['machine']} on {node}: {one['text']}")


def _wait(one: Json, node: str, now: float) -> str:
    """Describe an offline node, what its VMs wait for, and for how long."""
    left = f", {max(one['until_s'] - now, 0):.0f} s from now" if one["until_s"] else ""
    why = f" ({one['why']})" if one["why"] else ""
    return plain(f"{node} is offline, and its VMs wait for {one['waits_for']}{left}{why}")


def _row(one: VmView, name: Callable[[NodeId], str]) -> tuple[str, ...]:
    node = " > ".join(name(node) for node in (one.node, one.moving_to) if node) or "-"
    failed = f", failed on {' '.join(map(name, sorted(one.failed_on)))}" if one.failed_on else ""
    moved = one.last_move.described(name) if one.last_move else "-"
    return tuple(map(plain, (one.name, node, one.state + failed, one.wanted, one.memory, moved)))
