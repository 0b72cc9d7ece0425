"""The dialogue of ``coroctl serve-alone``: its preflight, its confirmations, and the wait for the result."""

from __future__ import annotations

import asyncio
import os
import sys
from functools import partial
from typing import TYPE_CHECKING

from coroctl.changes import Check, Verdict
from coroctl.cli import change
from coroctl.cli.text import table
from coroctl.control.change import EXIT_UNKNOWN
from coroctl.control.operations import topic
from coroctl.daemon.checks.startup import check_quickly
from coroctl.daemon.settings.paths import Paths
from coroctl.errors import CoroctlError
from coroctl.setup.survivor import checks, probes, steps
from coroctl.setup.survivor.situation import Situation, read_situation
from coroctl.sources.corolistener.client import Client
from coroctl.terminal import folded
from coroctl.words import listed, plain

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from coroctl.model import NodeId

ELECTION_S = 60
_AGAIN = "run the same command again to finish"


def make_sole_node(args: argparse.Namespace) -> int:
    """Make this node the only one, if the checks pass and the operator confirms. Return the exit code."""
    if os.geteuid():
        return change.refuse("serve-alone requires root")
    paths = Paths()
    situation, failures = _preflight(paths, args, shows=True)
    if failures or args.dry_run:
        return change.refuse(failures) if failures else change.EXIT_OK
    if not args.yes and not steps.is_complete(paths, situation):
        if not sys.stdin.isatty() or not all(map(_is_confirmed, situation.lost.values())):
            return change.refuse("nothing was changed: type each name on a terminal, or confirm with --yes")
        now, failures = _preflight(paths, args, shows=False)
        if failures or now.after != situation.after:
            return change.refuse(failures or "the configuration has changed since the preflight")
    try:
        asyncio.run(steps.carry_out(paths, situation, os.environ.get("SUDO_USER", "root"), partial(print, flush=True)))
    except (CoroctlError, OSError, KeyboardInterrupt) as error:
        raise CoroctlError(f"{str(error) or 'interrupted'}; {_AGAIN}") from error
    return asyncio.run(_report(situation))


def _is_confirmed(name: str) -> bool:
    try:
        return input(f"Is {plain(name)} powered off for good? Type its name to confirm: ").strip() == name
    except EOFError:
        return False


def _named(situation: Situation, word: str) -> NodeId:
    if not situation.lost:
        raise CoroctlError("corosync.conf lists no other node; if you have removed them by hand, undo that first")
    found = [node for node, name in situation.lost.items() if word in (name, str(node))]
    if len(found) != 1:
        raise CoroctlError(f"{word!r} does not name one of the other nodes: {listed(situation.lost.values())}")
    return found[0]


def _preflight(paths: Paths, args: argparse.Namespace, *, shows: bool) -> tuple[Situation, str]:
    """Return what this node has, and why it may not serve alone; that is empty if it may."""
    situation, force = read_situation(paths, check_quickly(paths.conf)), frozenset(args.force)
    named = {_named(situation, word) for word in args.nodes}
    if steps.is_complete(paths, situation):
        print(f"{plain(situation.ready.name)} is the only node already")
        return situation, ""
    found: list[Check] = [*checks.of_files(situation, named), *asyncio.run(probes.probed(situation, Client()))]
    status = probes.status_of(Client())
    if status is None or status["mastership"]["lease"] is None:  # The program may only be asked without a service.
        found += asyncio.run(probes.data(situation))
    elif not situation.is_decided:
        found.append(Check("lease", Verdict.FAIL, "a node holds the lease, which takes a majority", safety=True))
    failing = [one for one in found if one.verdict is Verdict.FAIL and (one.safety or one.name not in force)]
    if shows:
        rows = [
            _row(check, fails=check in failing)
            for check in found
            if check.verdict is not Verdict.PASS or not check.safety
        ]
        verdict = "failed" if failing else "no other node shows a sign of life"
        _show(f"Preflight: let {situation.ready.name} serve alone: {verdict}", rows)
        effects = [(topic(effect.what), plain(effect.text)) for effect in checks.effects(situation)]
        _show(f"What {'would' if failing else 'will'} happen:", effects)
    return situation, "; ".join(f"{check.name}: {check.reason}" for check in failing)


def _row(check: Check, *, fails: bool) -> tuple[str, str, str]:
    mark = "FAIL" if fails else "ok" if check.verdict is Verdict.PASS else "WARNING"
    hint = f" (--force {check.name} accepts this)" if fails and not check.safety else ""
    return mark, check.name, plain(check.reason) + hint


def _show(title: str, rows: Sequence[Sequence[str]]) -> None:
    lines = table(rows[0], rows[1:]) if rows else []
    print(plain(title), *(folded(f"  {line}") for line in lines), sep="\n", flush=True)


async def _report(situation: Situation) -> int:
    """Wait until this node is master, and return the exit code."""
    name = plain(situation.ready.name)
    for _ in range(ELECTION_S + situation.after.cluster.listener.service_start_s):
        status = probes.status_of(Client())
        if status is not None and status["mastership"]["master"] == situation.ready.node:
            print(f"{name} serves alone. Keep the lost nodes off; to add nodes, see coroctl help runbooks")
            return change.EXIT_OK
        await asyncio.sleep(1)
    print(f"coroctl: {name} is the only node now, but does not serve yet: see coroctl status", file=sys.stderr)
    return EXIT_UNKNOWN
