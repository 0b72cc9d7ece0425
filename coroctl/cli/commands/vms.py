"""``coroctl vms``: list the managed VMs with node and state, as this node's corolistener knows them."""

from __future__ import annotations

import argparse
import json
import time

from coroctl.alarms.vms import next_attempt
from coroctl.cli.text import plain, table
from coroctl.control.client import Client, Json

_HEADER = ("NAME", "NODE", "STATE", "WANTED", "MEMORY", "LAST MOVE")


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--json",
        action="store_true",
        help='{"machines": [...], "recovery": [...], "notices": [...]}, as in docs/control-sockets.md',
    )


def run(args: argparse.Namespace) -> int:
    """Print the VMs. Without a corolistener on this node, this is an error with exit code 1."""
    found = Client().vms()
    vms, notices = found["machines"], found.get("notices", [])
    if args.json:
        print(json.dumps({"machines": vms, "recovery": found["recovery"], "notices": notices}))
        return 0
    for one in found["recovery"]:
        print(_wait(one, time.time()))
    if not vms:
        print("no VMs are managed")
    else:
        print("\n".join(table(_HEADER, [_row(one) for one in vms], right=(1, 4))))
    for one in vms:
        if one["stayed"]:
            print(f"{plain(str(one['name']))} stays: {plain(str(one['stayed']))}")
    for one in notices:
        print(_notice(one, time.time()))
    return 0


def _notice(one: Json, now: float) -> str:
    name, text = plain(str(one["machine"])), plain(str(one["text"]))
    if one["unplaced"]:
        return f"{name} waits: {text}; {next_attempt(one['retry_s'], now)}"
    return f"warning: {name} on node {one['node']}: {text}"


def _wait(one: Json, now: float) -> str:
    """Describe a lost node, what its VMs wait for, and for how long."""
    left = f", {max(one['until_s'] - now, 0):.0f} s from now" if one["until_s"] else ""
    why = f" ({plain(str(one['why']))})" if one["why"] else ""
    return f"node {one['node']} is lost, and its VMs wait for {one['waits_for']}{left}{why}"


def _row(one: Json) -> tuple[str, ...]:
    node = str(one["node"] or "-") if not one["moving_to"] else f"{one['node'] or '-'} > {one['moving_to']}"
    elsewhere = one["seen_on"] not in (None, one["node"])
    state = f"{one['seen']} on {one['seen_on']}" if elsewhere else str(one["seen"])
    if one["failed_on"]:
        failed = f"failed on {' '.join(map(str, sorted(one['failed_on'])))}"
        state = failed if one["seen"] == "failed" else f"{state}, {failed}"
    last = one["last_move"]
    if one["live"]:
        state += ", moves live" if one["node"] else ""
    if one["stayed"]:
        state += ", not moved"
    moved = f"{_route(last['from'], last['to'])}: {plain(str(last['why']))}" if last else "-"
    return (
        plain(str(one["name"])),
        node,
        state,
        str(one["wanted"]),
        f"{one['memory_mib']} MiB",
        moved,
    )


def _route(source: int | None, target: int | None) -> str:
    """Return ``3 > 2``, or only the end that is known."""
    if not source:
        return f"to {target or '-'}"
    return f"{source} > {target}" if target else f"from {source}"
