"""``coroctl conf``: check a corosync.conf, compare two, show and restore former ones, and take the cluster's."""

from __future__ import annotations

import argparse
import json
import sys
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING

from coroctl import typed_json
from coroctl.changes import ChangeKind
from coroctl.cli import change
from coroctl.cli.text import moment, plain, plural, table
from coroctl.conf.document import Document
from coroctl.conf.files import DEFAULT_FILE, load, load_document
from coroctl.control.operations import OperationRequest
from coroctl.errors import ConfigError, CoroctlError
from coroctl.model import NodeId

if TYPE_CHECKING:
    from coroctl.control.client import Json
    from coroctl.daemon.config_files.history import History

    Verbs = argparse._SubParsersAction[argparse.ArgumentParser]

STATE = "/var/lib/corolistener"
ADOPTING = """\
A node does not replace its corosync.conf automatically if that would lose local changes: if its file differs from the
cluster's with the same version, has a higher version, or never came from the cluster. This command shows the difference
and installs the cluster's file. Run it on the node whose file is to be replaced; the old file is kept in the history.
"""

EXIT_OK = 0
EXIT_FOUND = 1
EXIT_TROUBLE = 2
LOADED = "node:"
"""The prefix of a node's name: stands for the file that this node has loaded."""

_LINT_EPILOG = """\
exit codes:
  0  no errors (there may be warnings)
  1  errors
  2  the file could not be read
"""
_DIFF_EPILOG = """\
exit codes:
  0  the files are identical
  1  they differ
  2  one of them could not be read, or corosync could not parse it
"""


def configure(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="verb", metavar="COMMAND", required=True)
    raw = argparse.RawDescriptionHelpFormatter
    lint = commands.add_parser("lint", help="check a file for errors", epilog=_LINT_EPILOG, formatter_class=raw)
    lint.add_argument(
        "file", metavar="FILE", nargs="?", help=f"default: {DEFAULT_FILE}, also checked against this host"
    )
    diff = commands.add_parser("diff", help="compare two files", epilog=_DIFF_EPILOG, formatter_class=raw)
    diff.add_argument("before", metavar="A", help=f"a file, or {LOADED}NODE for the file that a node has loaded")
    diff.add_argument("after", metavar="B")
    for command in (lint, diff):
        command.add_argument("--json", action="store_true", help="print one JSON object")
    _configure_history(commands)


def run(args: argparse.Namespace) -> int:
    try:
        match args.verb:
            case "lint":
                return _lint(args.file, as_json=args.json)
            case "diff":
                return _diff(args.before, args.after, as_json=args.json)
            case _:
                return _run_history(args)
    except ConfigError as error:
        print(f"coroctl: {plain(str(error))}", file=sys.stderr)
        return EXIT_TROUBLE


def _lint(file: str | None, *, as_json: bool) -> int:
    from coroctl.conf.lint import Severity, blockers, lint
    from coroctl.sources.config.host_addresses import local_facts

    name = file or DEFAULT_FILE
    data = load(name)
    findings = lint(data, name, local_facts() if name == DEFAULT_FILE else None)
    if name == DEFAULT_FILE and b"corolistener" in data and not blockers(findings):
        from coroctl.cli import service_units

        findings = tuple(sorted((*findings, *service_units.findings(data, name)), key=lambda one: one.line))
    errors = sum(finding.severity is Severity.ERROR for finding in findings)
    if as_json:
        print(
            json.dumps(
                {"version": 1, "file": name, "errors": errors, "findings": typed_json.plain(findings)},
                indent=2,
            )
        )
    else:
        for finding in findings:
            print(finding)
        print(f"{plain(name)}: {plural(errors, 'error')}, {plural(len(findings) - errors, 'warning')}")
    return EXIT_FOUND if errors else EXIT_OK


def _diff(before: str, after: str, *, as_json: bool) -> int:
    from coroctl.conf.diff import diff, in_lines

    found = diff(_document(before), _document(after))
    if as_json:
        changes = [change._asdict() for change in found.changes]
        print(
            json.dumps(
                {"version": 1, "identical": found.identical, "changes": changes, "diff": list(found.lines)}, indent=2
            )
        )
    elif not found.identical:
        print("\n".join(in_lines(found)))
    return EXIT_OK if found.identical else EXIT_FOUND


def _document(name: str) -> Document:
    if not name.startswith(LOADED):
        return load_document(name)
    from coroctl.control.client import Client
    from coroctl.control.operations import find_node
    from coroctl.sources.config.shown_files import loaded_by
    from coroctl.sources.corolistener.snapshot import snapshot_of

    try:
        client = Client()
        node = find_node(snapshot_of(client.snapshot()), name.removeprefix(LOADED))
        data = loaded_by(node, client).data
    except CoroctlError as error:
        raise ConfigError(name, 0, str(error)) from error
    return Document.parse(data, name)


def _configure_history(commands: Verbs) -> None:
    history = commands.add_parser("history", help="list this node's last 20 files, with time and author")
    history.add_argument("--json", action="store_true", help="print one JSON object")
    show = commands.add_parser("show", help="print a file from the history")
    restore = commands.add_parser("restore", help=ChangeKind.RESTORE.help)
    for command in (show, restore):
        command.add_argument("number", metavar="N", type=int, help="its number in the history")
    adopt = commands.add_parser("adopt", help=ChangeKind.ADOPT.help, description=ADOPTING)
    adopt.add_argument("--from", dest="source", metavar="NODE", help="refuse unless NODE has the cluster's file")
    change.configure_options(restore, ChangeKind.RESTORE)
    change.configure_options(adopt, ChangeKind.ADOPT)
    restore.epilog = f"{restore.epilog} Only root can read the history."


def _run_history(args: argparse.Namespace) -> int:
    """Run one of the verbs about this node's history and the cluster's file."""
    history = _history()
    try:
        match args.verb:
            case "history":
                _print_history(history, as_json=args.json)
            case "show":
                sys.stdout.buffer.write(history.read(args.number))
            case "restore":
                return _restore(args, history)
            case _:
                return change.perform(args, lambda snapshot: _adoption(args.source, snapshot))
    except PermissionError:
        raise CoroctlError(f"{STATE} is readable only by root") from None
    return EXIT_OK


def _adoption(source: str | None, snapshot: Json) -> OperationRequest:
    """Return the request. Raises Rejected if `source` names a node whose file is not the one that would be taken."""
    from coroctl.control.client import Rejected
    from coroctl.control.operations import find_node
    from coroctl.sources.corolistener.snapshot import snapshot_of

    if source is not None:
        known = snapshot_of(snapshot)
        node = known.node(find_node(known, source))
        if node is None or not node.current:
            raise Rejected(
                "refused", f"{source} is not known to have the cluster's file, and only that one can be adopted"
            )
    return OperationRequest(ChangeKind.ADOPT, NodeId(0), words=() if source is None else ("--from", source))


def _history() -> History:
    from coroctl.daemon.config_files.history import History

    return History(Path(STATE) / "conf")


def _print_history(history: History, *, as_json: bool) -> None:
    entries = history.entries()
    own = sha256(load(DEFAULT_FILE)).hexdigest()
    if as_json:
        rows = [
            {"number": entry.number, "time": entry.time, **entry.identity._asdict(), "actor": entry.actor}
            for entry in entries
        ]
        print(json.dumps({"version": 1, "in_place": own, "entries": rows}, indent=2))
        return
    lines = [
        (str(one.number), moment(one.time), f"{one.identity}{' *' * (one.identity.digest == own)}", plain(one.actor))
        for one in entries
    ]
    print("\n".join(table(("number", "in force since", "file", "by"), lines, right=(0,))))


def _restore(args: argparse.Namespace, history: History) -> int:
    history.read(args.number)
    found = next(entry.identity for entry in history.entries() if entry.number == args.number)
    operation = OperationRequest(ChangeKind.RESTORE, NodeId(0), words=(str(args.number),), former=found)
    return change.perform(args, lambda _snapshot: operation)
