"""``coroctl why``: explain the newest incident, from the logs of a running cluster or from log files."""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import sys
import time

from coroctl.analysis.history.evidence.collect import short_name
from coroctl.analysis.history.evidence.sent import NO_FILE
from coroctl.analysis.history.incidents.markdown import escaped, markdown
from coroctl.analysis.history.story import story_of
from coroctl.analysis.history.values import Past
from coroctl.cli import target
from coroctl.cli.account import COLLECT, Account, account_of, as_json, as_text, sources
from coroctl.cli.text import escape_unencodable
from coroctl.errors import CoroctlError
from coroctl.sources.history import files
from coroctl.words import listed, plain
from coroctl_widgets.logfile import times

OVER_SSH = True
WEEK_S = 7 * times.DAY
WIDEST = 120


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("node", nargs="?", metavar="NODE", help="only incidents in which this node failed or rebooted")
    logs = "read these files instead of a cluster: logs, also compressed, and corosync.conf; - is standard input"
    parser.add_argument("--logs", nargs="+", action="extend", metavar="[NAME=]FILE", help=logs)
    since = f"start at this time (default: a week ago, or the start of the files): {times.FORMS}"
    parser.add_argument("--since", type=_time, metavar="TIME", help=since)
    parser.add_argument("--until", type=_time, metavar="TIME", help="explain the last incident that began by this time")
    form = parser.add_mutually_exclusive_group()
    form.add_argument("--json", action="store_true", help="print all incidents as JSON (see coroctl help json)")
    form.add_argument("--markdown", action="store_true", help="print the incident as Markdown")
    parser.epilog = (
        "Exit code 0 whether or not there was an incident; 1 if no log could be read. "
        "Examples: coroctl why node3; coroctl why --logs pve1.log pve2.log.gz"
    )


def run(args: argparse.Namespace) -> int:
    """Print the answer. Raises CoroctlError if there is nothing to read, or the node is unknown."""
    escape_unencodable()
    account = _of_files(args) if args.logs else _of_cluster(args)
    account = account._replace(node=_node(args.node, account) if args.node else "")
    if args.json:
        print(json.dumps(as_json(account), indent=2))
    elif args.markdown and account.incidents:
        print(markdown(account.incidents[0], account.cluster, account.missing), end="")
    elif args.markdown:
        print("# No incident\n", *(f"- {escaped(sentence)}" for sentence in sources(account)), sep="\n")
    else:
        width = min(shutil.get_terminal_size().columns, WIDEST) if sys.stdout.isatty() else sys.maxsize
        print("\n".join(as_text(account, max(width, 60))))
    return 0


def _of_cluster(args: argparse.Namespace) -> Account:
    where, now = target.of(args), time.time()
    since, until = _period(args, now)
    since = min(until, now) - WEEK_S if args.since is None else since
    if since > now:
        raise CoroctlError(f"--since {args.since} is in the future")
    snapshot = where.snapshot()
    try:
        story = where.cluster().history(None, now - since)
    except CoroctlError as error:
        raise CoroctlError(plain(f"{error}; to read log files instead, use --logs FILE...")) from None
    remedy = f"To add a log, run this on its node, and pass all nodes' files to --logs:\n  {COLLECT}"
    if not where.hosts and snapshot.mastership is None:
        remedy = "To read the other nodes' journals, run: coroctl why --ssh"
    account = account_of(story, snapshot.cluster_name, remedy)
    return account._replace(until=min(until, account.until))


def _of_files(args: argparse.Namespace) -> Account:
    if target.of(args).hosts:
        raise CoroctlError("--logs reads files on this host, and cannot be used with --host or --ssh")
    *others, last = args.logs
    if others and not args.node and re.fullmatch(r"\w[\w-]*", last) and not os.path.lexists(last):
        raise CoroctlError(f"{last}: no such file; a node's name goes first: coroctl why {last} --logs FILE...")
    if "-" in args.logs and sys.stdin is not None and sys.stdin.isatty():
        print("Paste log lines, and end with Ctrl-D.", file=sys.stderr)
    with files.opened(args.logs) as opened:
        zone = _adopt_zone(files.stated_offset(opened))
        # A time without a year depends on where the logs end, so it cannot limit what is kept of them.
        is_dated = all(re.search(r"\d{4}", word) for word in (args.since, args.until) if word)
        sent = files.evidence_of_files(opened, *(_period(args, time.time()) if is_dated else ()))
    evidence = sent.evidence
    analysis = story_of(Past((), evidence.names, evidence.since, evidence.until), evidence).analysis
    since, until = _period(args, evidence.until)
    unseen = {node: NO_FILE for one in analysis.incidents for node in one.nodes if node not in sent.periods}
    remedy = f"To add a log, run this on its node, and pass the file, too:\n  {COLLECT}"
    period = evidence.since if args.since is None else since, evidence.until if args.until is None else until
    missing = {**unseen, **evidence.missing}
    notes = (*zone, *sent.notes)
    return Account(analysis, *period, sent.periods, evidence.boots, missing, remedy, notes)


def _adopt_zone(stated: tuple[int, float] | None) -> list[str]:
    """Read and show times in the logs' time zone, unless TZ is set. Returns a note if that is not this host's zone."""
    if stated is None or "TZ" in os.environ or time.localtime(stated[1]).tm_gmtoff == stated[0]:
        return []
    hours, minutes = divmod(abs(stated[0]) // 60, 60)
    sign, west = "+-" if stated[0] >= 0 else "-+"
    os.environ["TZ"] = f"<{sign}{hours:02}{minutes:02}>{west}{hours}:{minutes:02}"
    time.tzset()
    return [f"Times are in UTC{sign}{hours:02}:{minutes:02}, as in the logs."]


def _period(args: argparse.Namespace, newest: float) -> tuple[float, float]:
    """Return --since and --until. Parts that they leave out are taken from `newest`."""
    since, until = (word and times.typed(word, time.time(), newest) for word in (args.since, args.until))
    if until:  # The whole second, minute or day that was typed is meant.
        until += {0: times.DAY if "-" in args.until[1:] else 0, 1: 60}.get(args.until.count(":"), 1)
    if since and until and since > until:
        raise CoroctlError(f"--since {args.since} is after --until {args.until}")
    return since or 0.0, until or float("inf")


def _node(word: str, account: Account) -> str:
    """Return the node that a name, with or without its domain, or an ID stands for."""
    failed = (node for one in account.analysis.incidents for node in one.nodes)
    known = sorted({*account.read, *account.missing, *failed})
    by_id = {str(node): name for node, name in account.analysis.names.items()}
    wanted = {(short_name(word) or word).lower(), f"node {word}"}
    found = word if word in known else next((name for name in known if short_name(name).lower() in wanted), None)
    if found := found or by_id.get(word):
        return found
    raise CoroctlError(plain(f"unknown node {word!r}; the nodes are {listed(known)}"))


def _time(word: str) -> str:
    if times.typed(word, time.time(), time.time()) is None:
        raise argparse.ArgumentTypeError(f"not a time: {word!r} (for example {times.FORMS})")
    return word
