"""``coroctl postgresql``: the program of the recipe postgresql-replicated."""

from __future__ import annotations

import gc
import os
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl.cli import target
from coroctl.recipes.postgresql import cluster, files, report
from coroctl.recipes.postgresql.instance import SETTINGS, Instance, PostgresError

if TYPE_CHECKING:
    import argparse

OVER_SSH = True
_ACTIONS = {
    "setup": "hand this node's PostgreSQL over to the recipe; this stops it",
    "status": "print the term and end of this node's WAL, or why it does not follow the master",
    "rebuild": "replace this standby's database by a new copy of the master's; the former data is kept",
    "position": "for corolistener: stop receiving from terms below TERM for good, and print the position",
    "primary": "for coroctl-postgresql.service: promote the database, and run it",
    "standby": "for coroctl-postgresql-standby.service: run the database as a standby of the master",
}


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--settings", type=Path, default=SETTINGS, metavar="FILE", help="default: %(default)s")
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    of = {name: actions.add_parser(name, help=text, description=text) for name, text in _ACTIONS.items()}
    of["setup"].add_argument("--first", action="store_true", help="this node's database becomes the cluster's")
    of["setup"].add_argument("--cluster", metavar="VERSION/NAME", help="as in pg_lsclusters; default: the only one")
    of["position"].add_argument("term", type=int, metavar="TERM")


def run(args: argparse.Namespace) -> int:
    if target.of(args).hosts:
        if args.action != "status":
            raise target.local_only(f"postgresql {args.action}")
        return target.of(args).relay()
    if args.action == "setup":
        return _set_up(args)
    gc.freeze()  # A failover waits for the end of these processes, and so for their last garbage collection.
    instance = Instance.load(args.settings)
    if args.action in ("primary", "standby"):
        return _serve(instance, args.action)
    if args.action == "rebuild":
        return _rebuild(instance)
    instance.enter()
    answer = report.position(instance, args.term) if args.action == "position" else report.status(instance)
    print(answer.line)
    return answer.code


def _serve(instance: Instance, role: str) -> int:
    module = import_module(f"coroctl.recipes.postgresql.{role}")
    instance.enter()
    with suppress(cluster.Terminated):
        module.run(instance)
    return 0


def _set_up(args: argparse.Namespace) -> int:
    from coroctl.recipes.postgresql import set_up

    if os.geteuid() != 0:
        raise PostgresError("run this as root")
    for line in set_up.set_up(set_up.find(args.cluster), args.settings, first=args.first):
        print(line, flush=True)
    return 0


def _rebuild(instance: Instance) -> int:
    from coroctl.recipes.postgresql import rebuild

    instance.enter()
    if cluster.read(instance).is_master:
        raise PostgresError("this node is the master, and only a standby can be rebuilt")
    files.write(rebuild.request(instance), "")
    print("The standby service will copy the master's database. `coroctl postgresql status` shows its state.")
    return 0
