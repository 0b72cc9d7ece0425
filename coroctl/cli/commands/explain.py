"""``coroctl explain``: say what lines of logs mean, and what to do next."""

from __future__ import annotations

import argparse
import io
import json
import os
import re
import sys
from collections.abc import Iterator
from typing import cast

from coroctl.cli.output import escape_unencodable
from coroctl.cli.text import plain
from coroctl.errors import CoroctlError
from coroctl.sources.logs.explain import Explanation, as_logged, explain
from coroctl_widgets.logfile.decoding import lines_of

_LIKE_A_PATH = re.compile(r"[.~]{0,2}/\S*|\S+\.(?:log|txt|gz|xz|bz2|zst|\d)")


def configure(parser: argparse.ArgumentParser) -> None:
    what = "lines in quotes, or a log file, which may be compressed; default: standard input"
    parser.add_argument("line", nargs="?", metavar="LINE", help=what)
    parser.add_argument("--json", action="store_true", help="print one JSON object for each line that is known")
    parser.epilog = (
        "Knows messages of corosync, its quorum device, Pacemaker, sbd, Proxmox VE, systemd and the kernel. "
        "Exit code 1 if no line is known. Example: journalctl -b | coroctl explain"
    )


def run(args: argparse.Namespace) -> int:
    """Print the explanation of each line that is known. Returns 1 if none is. Raises CoroctlError for bad input."""
    escape_unencodable()
    path = _path(args.line)
    alone = path is None and len(args.line.strip().splitlines()) == 1
    known = False
    for lines in _lines(args.line, path):
        if texts := [_text(line, found, args.json, alone) for line in lines if (found := explain(line))]:
            known = True
            print("\n".join(texts), flush=True)
    if not known:
        print("coroctl: no explanation is known", file=sys.stderr)
    return 0 if known else 1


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


def _text(line: str, found: Explanation, as_json: bool, alone: bool) -> str:
    """Return what is printed for a known line. `alone`: it is the only line, so it is not repeated."""
    if as_json:
        return json.dumps({"line": line, **found._asdict()})
    text = f"{found.means} Next: {found.next[0]}"
    return text if alone else f"{plain(as_logged(line).expandtabs())}\n    {text}"
