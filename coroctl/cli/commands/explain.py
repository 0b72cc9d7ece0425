"""``coroctl explain``: say what the code of an alarm, a reason or an event means, or lines of logs, and what to do."""

from __future__ import annotations

import argparse
import io
import json
import os
import re
import sys
from collections import Counter
from collections.abc import Iterator
from typing import cast

from coroctl.catalogue.manual import Article, articles_about, codes_like
from coroctl.cli.text import escape_unencodable, plain
from coroctl.errors import CoroctlError
from coroctl.sources.logs.explain import as_logged, explain
from coroctl_widgets.logfile.decoding import lines_of

_LIKE_A_PATH = re.compile(r"[.~]{0,2}/\S*|\S+\.(?:log|txt|gz|xz|bz2|zst|\d)")


def configure(parser: argparse.ArgumentParser) -> None:
    what = "a code such as quorum.device, log lines in quotes, or a log file, also compressed; default: standard input"
    parser.add_argument("line", nargs="?", metavar="CODE|LINE|FILE", help=what)
    parser.add_argument(
        "--json", action="store_true", help="print one JSON object for each known line, or each case of a code"
    )
    parser.epilog = (
        "Knows the codes that coroctl shows, and messages of corosync, its quorum device, "
        "Pacemaker, sbd, Proxmox VE, systemd and the kernel. "
        "Exit code 1 if nothing is known. Examples: coroctl explain margin; journalctl -b | coroctl explain"
    )


def run(args: argparse.Namespace) -> int:
    """Print the explanation of each line that is known. Returns 1 if none is. Raises CoroctlError for bad input."""
    escape_unencodable()
    if args.line is None and sys.stdin is not None and sys.stdin.isatty():
        print("Paste log lines, and end with Ctrl-D. To look up a code: coroctl explain CODE", file=sys.stderr)
    path = _path(args.line)
    if path is None and (articles := articles_about(args.line)):
        print("\n".join(json.dumps(one._asdict()) if args.json else _article(one) for one in articles))
        return 0
    alone = path is None and len(args.line.strip().splitlines()) == 1
    counts: Counter[str] = Counter()
    for lines in _lines(args.line, path):
        if texts := [text for line in lines if (text := _text(line, counts, as_json=args.json, alone=alone))]:
            print("\n".join(texts), flush=True)
    if not counts:
        similar = " or ".join(codes_like(args.line)) if alone else ""
        print(f"coroctl: no explanation is known{similar and f'; did you mean {similar}?'}", file=sys.stderr)
    elif not args.json and (
        repeated := [f"{name} ({count} lines)" for name, count in counts.most_common() if count > 1]
    ):
        print(f"Repeated: {', '.join(repeated)}")
    return 0 if counts else 1


def _article(one: Article) -> str:
    return f"{one.type} {one.code} ({one.severity}): {one.sentence}" + (
        f"\n    Next: {one.advice}" if one.advice else ""
    )


def _path(argument: str | None) -> str | None:
    """Return the file that the argument names, ``-`` for standard input, or None if the argument is log text."""
    if argument is None or argument == "-":
        return "-"
    is_file = os.access(argument, os.F_OK) or _LIKE_A_PATH.fullmatch(argument)
    return argument if is_file and explain(argument) is None else None


def _lines(argument: str, path: str | None) -> Iterator[list[str]]:
    try:
        if path is None:
            yield from lines_of(io.BytesIO(argument.encode("utf-8", "surrogateescape")))
        elif path != "-":
            with open(path, "rb") as file:  # noqa: PTH123 - pathlib costs a command 5 ms
                yield from lines_of(file)
        elif sys.stdin is not None:
            yield from lines_of(cast("io.BufferedIOBase", sys.stdin.buffer))
    except OSError as error:
        name = "standard input" if path == "-" else path or "the argument"
        raise CoroctlError(plain(f"{name}: {error.strerror or error}")) from None


def _text(line: str, counts: Counter[str], *, as_json: bool, alone: bool) -> str:
    """Return what is printed for a line, and count it. A message is explained once. `alone`: it is the only line."""
    if (found := explain(line)) is None:
        return ""
    counts[found.id] += 1
    if as_json:
        return json.dumps({"line": line, **found._asdict()})
    shown, meaning = plain(as_logged(line).expandtabs()), f"{found.means} Next: {found.next[0]}"
    return meaning if alone else shown if counts[found.id] > 1 else f"{shown}\n    {meaning}"
